package raftnode

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A node that joins after the log was compacted never applies the commit that set something aside.
func TestSnapshotCarriesWhatWasSetAside(t *testing.T) {
	runCluster(t, 2, Timings{MinTrailing: 1, TrailingBytes: 1}, func(t *testing.T, c *cluster) {
		c.real = true
		first, late := c.hosts[0], c.hosts[1]
		c.start(first)
		seqs := map[id.Folder]id.Sequence{}
		env := meta.Envelope{Node: first.id, Session: id.NewSession()}
		send := func(cmd command.Command) {
			t.Helper()
			body, err := command.Encode(cmd)
			if err != nil {
				t.Fatal(err)
			}
			out, err := c.leader().node.Propose(t.Context(), env, body)
			if err != nil || out.Kind != meta.Accepted {
				t.Fatalf("%T: %+v, %v", cmd, out, err)
			}
		}
		next := func(lane id.Folder, cmd command.Command) {
			t.Helper()
			seqs[lane]++
			env.Lane = lane
			env.Sequence = seqs[lane]
			send(cmd)
		}
		var clusterLane id.Folder
		folder, secret := id.NewFolder(), id.Sum([]byte("invite"))
		send(command.ClusterCmd{ID: id.NewCluster(), First: command.NodeRecord{ID: first.id, Name: "first", Address: "x:1"}})
		send(command.Session{})
		next(clusterLane, command.FolderCmd{Op: command.FolderCreate, ID: folder, Name: "docs"})

		dir := entry.Entry{Kind: entry.Dir, Attributes: entry.Attributes{Mode: 0o755}}
		file := entry.Entry{
			Kind: entry.File, Content: entry.Content{Size: 4, Hash: id.Sum([]byte("mine"))}, Attributes: entry.Attributes{Mode: 0o640},
		}
		next(folder, command.CommitCmd{Folder: folder, Origin: command.OriginSetAside, Changes: []entry.Change{
			{ID: entry.ID{1}, Version: entry.VersionID{1}, New: dir.At(entry.Location{Name: "d"})},
			{ID: entry.ID{2}, Version: entry.VersionID{2}, New: file.At(entry.Location{Parent: entry.ID{1}, Name: "f"})},
		}})
		asideIndex := first.real.AppliedIndex()
		next(clusterLane, command.InviteCmd{Op: command.InviteAdd, Hash: secret, Expires: time.Now().Add(time.Hour)})
		if err := first.node.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		if start, err := first.log.FirstIndex(); err != nil || start <= asideIndex {
			t.Fatalf("test setup: the log starts at %d (%v), and still has entry %d", start, err, asideIndex)
		}

		c.start(late)
		next(clusterLane, command.NodeCmd{Op: command.NodeAdmit, Invite: secret, Record: command.NodeRecord{
			ID: late.id, Name: "late", Address: "x:2", AdmittedBy: first.id,
		}})
		admitted := first.real.AppliedIndex()
		c.eventually("the late node to catch up", func() bool { return late.real.AppliedIndex() >= admitted })

		wantHead, want := readSetAside(t, first.real, folder)
		head, got := readSetAside(t, late.real, folder)
		if len(got) != 1 || got[0].From != "d/f" || got[0].Lost != file {
			t.Errorf("set aside: %+v, want only d/f as %+v", got, file)
		}
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(head, wantHead) {
			t.Errorf("the late node has %+v at %+v\nthe first has %+v at %+v", got, head, want, wantHead)
		}
	})
}

// readSetAside returns the head of a folder, and all that was set aside in it. The folder must have no current
// entries, and its stored versions must match the hashes of its revisions.
func readSetAside(t *testing.T, m *meta.StateMachine, f id.Folder) (head meta.Commit, aside []meta.Version) {
	t.Helper()
	v := m.View()
	defer v.Close()
	folder := v.In(f)
	head, err := folder.Head()
	if err != nil {
		t.Fatal(err)
	}
	listErr := folder.SetAside("", head.Revision, 1, func(x meta.Version) error {
		aside = append(aside, x)
		return nil
	})
	treeErr := folder.Tree("", head.Revision, func(x meta.Version) error {
		t.Errorf("%q is current", x.Path)
		return nil
	})
	chainErr := folder.CheckChain(head.Revision, func(c meta.ChainCheck) error {
		if c.Fault != "" {
			t.Errorf("history is damaged: %+v", c)
		}
		return nil
	})
	if err := errors.Join(listErr, treeErr, chainErr); err != nil {
		t.Fatal(err)
	}
	return head, aside
}
