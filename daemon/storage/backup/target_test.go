package backup

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// A guest recognizes a recovered machine only if the snapshot has its share's salt.
func TestNewSaltIsWorthASnapshot(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	st, err := store.Open(t.TempDir(), store.Options{Log: slog.New(slog.DiscardHandler)})
	must(err)
	defer st.Close()
	machine, err := meta.NewStateMachine(st, nil)
	must(err)

	env := meta.Envelope{Node: id.Node{1}, Session: id.Session{1}}
	apply := func(sequence id.Sequence, cmd command.Command) summary {
		t.Helper()
		body, err := command.Encode(cmd)
		must(err)
		env.Sequence = sequence
		entries, err := meta.LogEntries(env, body, time.Now())
		must(err)
		index := machine.AppliedIndex() + 1
		must(machine.Apply(index, entries[0]))
		if out, _ := machine.Result(index); out.Kind != meta.Accepted {
			t.Fatalf("%+v: %+v", cmd, out)
		}
		v := machine.View()
		defer v.Close()
		s, err := summarize(v)
		must(err)
		return s
	}
	folder, share, invitation := id.Folder{1}, command.ShareID{1}, id.Digest{1}
	apply(0, command.ClusterCmd{ID: id.Cluster{1}, First: command.NodeRecord{ID: env.Node, Name: "a"}})
	apply(0, command.Session{})
	apply(1, command.FolderCmd{Op: command.FolderCreate, ID: folder, Name: "docs"})
	apply(2, command.ShareCmd{Op: command.ShareAdd, ID: share, Folder: folder, Name: "friend", Invitation: invitation})
	before := apply(3, command.ShareCmd{Op: command.ShareAccept, Invitation: invitation, Guest: id.Node{2}})
	if apply(4, command.ShareCmd{Op: command.ShareSalt, ID: share, Salt: id.Digest{7}}) == before {
		t.Error("the salt does not change the summary")
	}
}

// correctedClock is a clock that was set forward an hour after it had seen everything.
type correctedClock struct{ now time.Time }

func (c correctedClock) Bounds() (earliest, latest time.Time) { return c.now, c.now }

func (c correctedClock) Ages(_ string, keys []string) []time.Duration {
	return slices.Repeat([]time.Duration{time.Hour}, len(keys))
}

func TestSnapshotsAgeFromWhenTheyWereSeen(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 3, 10, 10, 0, 0, 0, time.UTC)
	opts := &Options{Clock: correctedClock{now}, EraseDelay: 7 * 24 * time.Hour}
	writer := target{backup: &backup{opts: opts}, opts: opts}
	o := writer.planCollection(id.Digest{})
	if o.FirstSeen == nil {
		t.Fatal("the collection trusts the dates of snapshots")
	}
	if got := o.FirstSeen([]string{"snapshot"}); !got[0].Equal(now.Add(-time.Hour)) {
		t.Errorf("the snapshot was first seen at %s, want an hour before %s", got[0], now)
	}
}
