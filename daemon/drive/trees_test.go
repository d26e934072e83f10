package drive_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/folder/guestgate"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/test/pathedit"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// treesFixture is a Trees on a member that does not sync the folder and has no leader.
type treesFixture struct {
	*historytest.Fixture
	trees *drive.Trees
	db    *countingDB
}

// countingDB counts the views and forks that are open.
type countingDB struct {
	db   *kv.DB
	open atomic.Int64
}

func (c *countingDB) Acquire() (*kv.DB, func()) {
	c.open.Add(1)
	return c.db, func() { c.open.Add(-1) }
}

type leaderless struct{ history.Quorum }

func (leaderless) Leader() id.Node { return id.Node{} }

func newTreesFixture(t testing.TB, guest *guestgate.Policy) *treesFixture {
	db, err := kv.Open("meta", kv.Options{InMemory: true, NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	counter := &countingDB{db: db}
	h := historytest.NewIn(t, counter)
	service := history.New(history.Options{Machine: h.Machine, Local: h.Local, Members: h.Members, Folders: h.Folders, Quorum: leaderless{}})
	t.Cleanup(service.Close)
	trees := drive.NewTrees(drive.TreesOptions{
		Self: h.Self, Machine: h.Machine, Local: h.Local, Guest: guest, Folder: h.Folders.ByName, OpenRevision: service.OpenRevision,
	})
	t.Cleanup(trees.Close)
	return &treesFixture{Fixture: h, trees: trees, db: counter}
}

// queue plans a save on the current tree, and queues it.
func (fx *treesFixture) queue(edit func(*pathedit.Editor)) command.CommitCmd {
	fx.T.Helper()
	last, err := fx.Local.LastSequence(fx.Folder)
	if err != nil {
		fx.T.Fatal(err)
	}
	cmd := command.CommitCmd{Folder: fx.Folder, Origin: command.OriginEdit}
	err = fx.trees.Current(fx.Folder, func(v *meta.View) error {
		lane, err := v.Lane(fx.Self, fx.Folder)
		last = max(last, lane.Last)
		e := pathedit.New(v.In(fx.Folder).Entries(), fmt.Sprint("queued", last))
		edit(e)
		cmd.Changes = e.Changes()
		return err
	})
	if err != nil {
		fx.T.Fatal(err)
	}
	fx.Enqueue(last+1, cmd)
	fx.trees.QueueGrew(fx.Folder)
	return cmd
}

func putText(p id.Path, text string) func(*pathedit.Editor) {
	content := entry.Content{Size: int64(len(text)), Hash: id.Sum([]byte(text))}
	return func(e *pathedit.Editor) { e.Put(p, entry.Entry{Kind: entry.File, Content: content}) }
}

func revisionNumber(n uint64) api.Rev { return api.Rev{Kind: api.RevNumber, Number: n} }

func (fx *treesFixture) stat(rev api.Rev, p api.RawPath) (api.DriveEntry, error) {
	return fx.trees.Stat(fx.T.Context(), api.DriveStatRequest{DriveTree: api.DriveTree{Folder: "docs", Rev: rev}, Path: p})
}

// expectNames lists a directory in pages of two.
func (fx *treesFixture) expectNames(rev api.Rev, p api.RawPath, want string) {
	fx.T.Helper()
	var names []string
	r := api.DriveListRequest{DriveTree: api.DriveTree{Folder: "docs", Rev: rev}, Path: p, Limit: 2}
	for more := true; more; {
		page, err := fx.trees.List(fx.T.Context(), r)
		if err != nil {
			fx.T.Fatal(err)
		}
		for _, e := range page.Entries {
			names = append(names, string(e.Name))
			r.After = e.Name
		}
		more = page.More
	}
	if got := strings.Join(names, " "); got != want {
		fx.T.Errorf("%q at %+v has %q, want %q", p, rev, got, want)
	}
}

func (fx *treesFixture) expectRefusal(rev api.Rev, p api.RawPath, want reason.Code) {
	fx.T.Helper()
	_, err := fx.stat(rev, p)
	var failure *reason.Error
	if !errors.As(err, &failure) || failure.Reason.Code != want {
		fx.T.Errorf("stat %q at %+v: got %v, want %s", p, rev, err, want)
	}
}

func TestTreesReadEveryRetainedRevision(t *testing.T) {
	t.Parallel()
	fx := newTreesFixture(t, nil)
	fx.expectNames(api.Rev{}, "", "")
	fx.Commit("dir d", "put d/a 1", "put d/a.txt 1", "put d/b 1", "put d/c 1", "put d/e 1")
	first := fx.Now
	fx.Commit("put d/a 22")
	fx.Commit("mv d moved", "del moved/b")
	fx.Prune(2, 2)

	fx.expectNames(api.Rev{}, "moved", "a a.txt c e")
	fx.expectNames(revisionNumber(1), "d", "a a.txt b c e")
	old, err := fx.stat(api.Rev{Kind: api.RevTime, Time: first}, "d/a")
	if err != nil || old.Size != 1 || old.Revision != 1 {
		t.Errorf("by time: %+v, %v", old, err)
	}
	now, err := fx.stat(api.Rev{}, "moved/a")
	if err != nil || now.Size != 2 || now.ID != old.ID || now.Version == old.Version {
		t.Errorf("now: %+v, %v", now, err)
	}

	for _, p := range []api.RawPath{"d", "moved/b", "moved/../moved", "/moved", ".lockstep"} {
		fx.expectRefusal(api.Rev{}, p, reason.DriveNotFound.Code())
	}
	fx.expectRefusal(api.Rev{}, "moved/a/x", reason.DriveNotDirectory.Code())
	tooEarly := api.Rev{Kind: api.RevTime, Time: first.Add(-time.Hour)}
	for _, rev := range []api.Rev{revisionNumber(0), revisionNumber(2), revisionNumber(4), tooEarly, {Kind: api.RevTag, Text: "none"}} {
		fx.expectRefusal(rev, "", reason.DriveNotFound.Code())
	}
}

func TestTreesHideWhatAGuestWithholds(t *testing.T) {
	t.Parallel()
	fx := newTreesFixture(t, &guestgate.Policy{})
	fx.Commit("dir .git", "put .git/config 1", "dir bare", "put bare/HEAD 1", "dir bare/objects", "dir bare/refs", "put plain 1")
	fx.Edit(func(e *pathedit.Editor) {
		e.Put("link", entry.Entry{Kind: entry.Symlink, Content: entry.Content{Target: "/etc"}})
	})
	for _, rev := range []api.Rev{{}, revisionNumber(2)} {
		fx.expectNames(rev, "", "plain")
		for _, p := range []api.RawPath{"link", ".git", ".git/config", "bare/refs"} {
			fx.expectRefusal(rev, p, reason.DriveNotFound.Code())
		}
	}
}

func TestTreesShowQueuedSavesUntilTheyAreCommitted(t *testing.T) {
	t.Parallel()
	fx := newTreesFixture(t, nil)
	fx.Commit("put old 1")
	first := fx.queue(putText("a", "1"))
	fx.expectNames(api.Rev{}, "", "a old")
	second := fx.queue(func(e *pathedit.Editor) { e.Move("a", "b") })
	fx.expectNames(api.Rev{}, "", "b old")
	fx.expectNames(revisionNumber(1), "", "old")

	root, err := fx.stat(api.Rev{Kind: api.RevHead}, "")
	if err != nil || !api.IsQueued(root.Revision) {
		t.Fatalf("the head is %+v, %v", root, err)
	}
	fx.expectNames(revisionNumber(root.Revision), "", "b old")

	fx.Do(first)
	fx.expectNames(api.Rev{}, "", "b old")
	fx.Do(second)
	fx.Commit("del b")
	fx.expectNames(api.Rev{}, "", "old")
}

func TestTreesKeepAForkWhileTheLogConfirmsIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fx := newTreesFixture(t, nil)
		first := fx.queue(putText("a", "1"))
		fx.queue(putText("b", "1"))
		fx.expectNames(api.Rev{}, "", "a b")

		// A save that had to be replayed again would now be missing.
		b := fx.Local.NewBatch()
		b.Dequeue(fx.Folder, 1)
		if err := b.Commit(false); err != nil {
			t.Fatal(err)
		}
		fx.queue(putText("c", "1"))
		fx.expectNames(api.Rev{}, "", "a b c")

		expectOpen := func(want int64) {
			t.Helper()
			synctest.Wait()
			if open := fx.db.open.Load(); open != want {
				t.Errorf("%d views or forks are open, want %d", open, want)
			}
		}
		fx.Do(first)
		expectOpen(1)
		fx.expectNames(api.Rev{}, "", "a b c")
		time.Sleep(time.Minute)
		expectOpen(0)

		fx.expectNames(api.Rev{}, "", "a b c")
		fx.Commit("put other 1") // This takes the number of the second save.
		expectOpen(0)
		fx.expectNames(api.Rev{}, "", "a c other")
	})
}

func TestIndexListsRetainedRevisionsAndDays(t *testing.T) {
	t.Parallel()
	fx := newTreesFixture(t, nil)
	start := fx.Now
	for i, day := range []int{0, 0, 1, 4, 4, 4, 9} {
		fx.Now = start.AddDate(0, 0, day)
		fx.CommitNow(fmt.Sprint("put a ", i))
	}
	fx.Prune(3, 3)
	fx.Prune(6, 6)
	for _, c := range []struct {
		zone  string
		after uint64
		want  []uint64
	}{
		{"", 0, []uint64{1, 2, 4, 5, 7}},
		{"", 5, []uint64{7}},
		{"", 99, nil},
		{"UTC", 0, []uint64{2, 5, 7}},
		{"UTC", 5, []uint64{7}},
	} {
		page, err := fx.trees.Index(t.Context(), api.DriveIndexRequest{Folder: "docs", Zone: c.zone, After: c.after})
		var got []uint64
		for _, r := range page.Revisions {
			got = append(got, r.Number)
		}
		if err != nil || page.More || !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}

func TestWatchReportsCommittedAndQueuedChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fx := newTreesFixture(t, nil)
		fx.Commit("dir d", "put d/a 1")
		ctx, cancel := context.WithCancel(t.Context())
		events := make(chan api.DriveEvent, 10)
		done := make(chan error)
		go func() {
			done <- fx.trees.Watch(ctx, api.DriveWatchRequest{Folder: "docs"}, func(e api.DriveEvent) error {
				events <- e
				return nil
			})
		}()
		expect := func(want string) {
			t.Helper()
			time.Sleep(time.Second)
			var got string
			for len(events) > 0 {
				got += fmt.Sprint(<-events)
			}
			if got != want {
				t.Errorf("got events %q, want %q", got, want)
			}
		}
		expect("{[] true}")
		fx.Commit("mv d/a b")
		expect("{[b d/a] false}")
		fx.AddGuest("unrelated")
		expect("")
		first := fx.queue(putText("d/new", "1"))
		expect("{[d/new] false}")
		fx.queue(func(e *pathedit.Editor) { e.Remove("b") })
		expect("{[b] false}")
		fx.Do(first)
		expect("{[d/new] false}")
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// BenchmarkQueueAndStat is the work for one file that is unpacked into a mount while there is no leader.
func BenchmarkQueueAndStat(b *testing.B) {
	fx := newTreesFixture(b, nil)
	for i := 0; b.Loop(); i++ {
		name := fmt.Sprint("file", i)
		fx.queue(putText(id.Path(name), name))
		if _, err := fx.stat(api.Rev{}, api.RawPath(name)); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkListLargeDirectory lists 100,000 files.
func BenchmarkListLargeDirectory(b *testing.B) {
	fx := newTreesFixture(b, nil)
	for part := range 10 {
		fx.Edit(func(e *pathedit.Editor) {
			for i := range 10_000 {
				putText(id.Path(fmt.Sprint(part, "-", i)), "text")(e)
			}
		})
	}
	for b.Loop() {
		r := api.DriveListRequest{DriveTree: api.DriveTree{Folder: "docs"}}
		for more := true; more; {
			page, err := fx.trees.List(b.Context(), r)
			if err != nil {
				b.Fatal(err)
			}
			r.After = page.Entries[len(page.Entries)-1].Name
			more = page.More
		}
	}
}

func FuzzParseIDs(f *testing.F) {
	f.Add(entry.ID{0xab}.String())
	f.Add("ab")
	f.Fuzz(func(t *testing.T, text string) {
		parsed, _, err := drive.ParseIDs(api.DriveEntry{ID: text})
		if err == nil && text != "" && !strings.EqualFold(parsed.String(), text) {
			t.Errorf("%q was read as %s", text, parsed)
		}
	})
}
