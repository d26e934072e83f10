package raftnode

import (
	"errors"
	"log/slog"
	"os"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
)

// Older releases would overlook the entries in the tail.
func TestLogHasTailOnlyFromItsLevel(t *testing.T) {
	present := level.Floor
	o := Options{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler), Level: func() level.Level { return present }}
	disk, err := openLog(o, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	for ; present <= level.Desktop; present++ {
		storeErr := disk.StoreLog(&raft.Log{Index: uint64(present), Term: 1})
		files, err := os.ReadDir(o.Dir)
		if err := errors.Join(storeErr, err); err != nil {
			t.Fatal(err)
		}
		if hasTail := len(files) > 1; hasTail != (present == level.Desktop) {
			t.Errorf("at level %d, the files are %v", present, files)
		}
	}
}

// lateFollower rejects its first requests, as if their previous entry had not arrived.
type lateFollower struct {
	raft.Transport
	rejections, requests int
}

func (f *lateFollower) AppendEntries(
	_ raft.ServerID, _ raft.ServerAddress, _ *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	f.requests++
	resp.Success = f.requests > f.rejections
	return nil
}

// A nudge that is not delivered costs an entry, and so a flush on every node.
func TestNudgeThatOvertakesItsEntryIsRepeated(t *testing.T) {
	for _, c := range []struct {
		rejections, requests int
		delivered            bool
	}{{0, 1, true}, {2, 3, true}, {100, nudgeTries, false}} {
		follower := &lateFollower{rejections: c.rejections}
		n := nudger{trans: follower}
		delivered := n.deliver(id.Node{1}, &raft.AppendEntriesRequest{})
		if delivered != c.delivered || follower.requests != c.requests {
			t.Errorf("%+v: delivered is %v after %d requests", c, delivered, follower.requests)
		}
	}
}
