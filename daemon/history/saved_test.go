package history

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// save plans to write a file of the given size at the given time.
func (fx *fixture) save(p id.Path, size int64, at time.Time) command.CommitCmd {
	cmd := fx.Plan(func(e *pathedit.Editor) {
		e.Put(p, entry.Entry{
			Kind:       entry.File,
			Content:    entry.Content{Size: size, Hash: id.Sum(fmt.Append(nil, size))},
			Attributes: entry.Attributes{Mode: 0o644},
		})
	})
	cmd.Changes[0].Saved = entry.TimeOf(at)
	return cmd
}

func TestTimeSelectsLateSaves(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	fx.Commit("dir home", "dir trip", "put home/f x", "put trip/f x")
	start := fx.Now
	hour := func(n int) time.Time { return start.Add(time.Duration(n) * time.Hour) }
	fx.Now = hour(50)
	fx.CommitNow("put home/f y") // 2
	fx.Now = hour(500)
	for n := 3; n <= 200; n++ { // These fill several blocks of the time index.
		fx.Do(fx.save("trip/f", int64(n), hour(n)))
	}
	fx.Do(fx.save("trip/f", 1, hour(900)))  // 201, from a clock that is ahead
	fx.Do(fx.save("home/f", 1, hour(-900))) // 202, from a clock that is not set
	fx.Prune(20, 21)
	for _, c := range []struct {
		path   string
		hour   int
		want   uint64
		notice string
	}{
		{"trip/f", 1, 1, ""}, {"trip/f", 10, 10, ""}, {"trip/f", 100, 100, ""}, {"trip/f", 21, 19, "pruned"},
		{"home/f", 10, 1, ""}, {"trip", 10, 10, ""}, {"home", 10, 1, ""}, {"trip", 21, 19, "pruned"},
		{"", 10, 1, "omits"}, {"", 100, 100, ""}, {"", 499, 200, ""}, {"", 500, 202, ""},
	} {
		page, err := fx.List(t.Context(), api.ListRequest{Target: docs(c.path), Rev: api.Rev{Kind: api.RevTime, Time: hour(c.hour)}})
		if err != nil || page.Revision != c.want || !strings.Contains(page.Notice, c.notice) || c.notice == "" && page.Notice != "" {
			t.Errorf("%+v: got revision %d, notice %q, error %v", c, page.Revision, page.Notice, err)
		}
	}
}

// The saves have equal times, and the first is both committed and still in the queue.
func TestLogPagesThroughLongQueue(t *testing.T) {
	t.Parallel()
	const saves = 3000
	fx := newFixture(t)
	defer fx.Close()
	b := fx.Local.NewBatch()
	for i := range saves {
		cmd := fx.save(id.Path(fmt.Sprint(i)), 1, fx.Now.Add(time.Duration(1+i/10)*time.Second))
		body, err := command.Encode(cmd)
		if err != nil {
			t.Fatal(err)
		}
		b.Enqueue(local.Item{Lane: fx.Folder, Sequence: id.Sequence(i + 1), Body: body.Marshal()})
		if i == 0 {
			fx.Do(cmd)
		}
	}
	if err := b.Commit(false); err != nil {
		t.Fatal(err)
	}
	r, next := api.LogRequest{Target: docs(""), Limit: 75, Sample: 1}, saves
	for range saves / r.Limit {
		_, err := fx.Log(t.Context(), r, func(e api.LogEntry) error {
			if next--; e.Commit.Sample[0].Path != fmt.Sprint(next) || (e.Commit.Queued != "") != (next > 0) {
				return fmt.Errorf("got %+v, want save %d", e.Commit, next)
			}
			r.Before = e.Commit.Revision
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if next != 0 {
		t.Errorf("%d saves were not listed", next)
	}
}
