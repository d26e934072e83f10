package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// What scenarios have found, each as short as it gets: a writer alone never makes a conflict.
func TestFoundWithOneWriter(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name string
		does func(u *user) error
	}{
		{"a directory made at once where an exchanged file was", func(u *user) error {
			return errors.Join(u.exchange("b", "c"), u.rename("c", "aside"), u.save("c/b/d", "three"))
		}},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, 2, func(w *world) {
				u := newUser(w.machines[0])
				w.users = append(w.users, u)
				w.must(errors.Join(u.write("b", "one"), u.write("c", "two")))
				w.quiet()
				time.Sleep(time.Minute)
				w.must(k.does(u))
				w.quiet()
			})
		})
	}
}

// A message with which a node began an earlier run, and that comes once more when the next one has
// begun, ends nothing: what its user writes is committed.
func TestLateMessage(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		m := w.machines[1]
		u := newUser(m)
		w.must(u.write("a", "one"))
		w.quiet()
		v := m.running().machine.View()
		was, err := v.Lane(m.id, id.Folder{})
		w.must(errors.Join(err, v.Close()))
		m.off(memfs.Kill, 1)
		m.start()
		w.must(u.write("a", "two"))
		w.quiet() // the next run has begun, else this was not committed
		runs := m.running()
		body, err := meta.EncodeCommand(meta.Session{})
		w.must(err)
		out, err := m.running().Propose(context.Background(), meta.Envelope{Node: m.id, Session: was.Session}, body)
		w.must(err)
		w.tell("the late message has its answer: %+v", out)
		w.must(u.write("a", "three"))
		w.quiet()
		if m.running() != runs {
			w.failf("the late message has ended the node, which had to begin again")
		}
	})
}

// What an earlier run of a node proposed, and what comes only when the next one has begun, is refused: that one's
// own proposal has the same place in the order, and would be taken for it.
func TestLateProposal(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		m := w.machines[1]
		u := newUser(m)
		w.users = append(w.users, u)
		lane := func() meta.Lane {
			v := m.running().machine.View()
			l, err := v.Lane(m.id, w.folder)
			w.must(errors.Join(err, v.Close()))
			return l
		}
		w.must(u.write("a", "one"))
		w.quiet()
		was := lane().Session
		m.off(memfs.Kill, 1)
		m.start()
		w.must(u.write("a", "two"))
		w.quiet() // the next run has begun, else this was not committed
		body, err := meta.EncodeCommand(meta.CommitCmd{Folder: w.folder, Origin: meta.OriginEdit, Changes: []meta.Change{
			{Op: meta.OpPut, Path: "late", Entry: meta.Entry{Kind: meta.Dir, Mode: 0o755}, Mask: meta.FieldsAll},
		}})
		w.must(err)
		out, err := m.running().Propose(context.Background(), meta.Envelope{Node: m.id, Session: was, Lane: w.folder, Sequence: lane().Last + 1}, body)
		w.must(err)
		w.tell("the late proposal has its answer: %+v", out)
		w.must(u.write("a", "three"))
		w.quiet()
		if got := w.tree(w.head()); len(got) != 1 {
			w.failf("history has\n%s", render(got))
		}
	})
}

// A member whose answers were lost is sent the same entries again. If it has taken a snapshot since, and has
// them in its log no more, it hears its leader all the same.
func TestSnapshotWhileAnswersAreLost(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) { // in one run of some twenty the leader gets through in any case
		simulate(t, seed+1, 2, func(w *world) {
			leader, m := w.machines[0], w.machines[1]
			u := newUser(leader)
			w.users = append(w.users, u)
			w.must(u.write("a", "one"))
			w.quiet()
			w.set(m, leader, true)
			for i := range 10 {
				w.must(u.write("a", fmt.Sprint("unanswered ", i)))
				time.Sleep(10 * time.Second)
			}
			w.eventually("the entries have come", func() error {
				if has, want := m.running().machine.AppliedIndex(), leader.running().machine.AppliedIndex(); has < want {
					return fmt.Errorf("%s has %d of %d", m.name, has, want)
				}
				return nil
			})
			w.must(m.running().raft.Snapshot(context.Background()))
			w.mend()
			w.must(u.write("a", "two"))
			w.quiet()
		})
	}
}

// A file that others have deleted or moved, and that a failing disk could not let go yet, does not come to
// the new name of its directory.
func TestGoneBeforeItsDirectoryIsRenamed(t *testing.T) {
	t.Parallel()
	for _, to := range []id.Path{"c", "new"} {
		simulate(t, 1, 2, func(w *world) {
			u := newUser(w.machines[0])
			w.users = append(w.users, u)
			w.must(errors.Join(u.write("b/a/b", "one"), u.write("c", "two")))
			w.quiet()
			time.Sleep(time.Minute)
			disk := w.machines[1].disk
			disk.Fail(memfs.OpWrite, "", 0, syscall.ENOSPC)
			w.must(errors.Join(u.rename("b/a/b", to), u.write("d", "three")))
			time.Sleep(time.Second)
			disk.ClearFaults()
			w.must(u.rename("b", "a"))
			time.Sleep(time.Second)
			w.quiet()
		})
	}
}

// A program that puts a file aside, under a name that a backup would have, and only then writes it anew
// with others: they are one change, however long it took.
func TestWrittenTogetherAfterABackup(t *testing.T) {
	t.Parallel()
	for _, after := range []time.Duration{100 * time.Millisecond, 600 * time.Millisecond, 970 * time.Millisecond, time.Second} {
		simulate(t, 1, 2, func(w *world) {
			u := newUser(w.machines[0])
			w.users = append(w.users, u)
			w.must(u.write("a", "one"))
			w.quiet()
			time.Sleep(time.Minute)
			w.must(u.rename("a", "aside"))
			time.Sleep(after)
			w.must(errors.Join(u.write("a", "two"), u.write("b", "three")))
			u.together = append(u.together, group{"a": "two", "b": "three"})
			w.quiet()
		})
	}
}

// What a power cut has left of a file that others' newer version had just displaced is no change of its user's:
// it comes to nobody, neither as the file nor beside it.
func TestTornWhileDisplaced(t *testing.T) {
	t.Parallel()
	for seed := range uint64(8) {
		for _, mode := range []memfs.CrashMode{memfs.PowerCut, memfs.PowerCutSome} {
			simulate(t, seed+1, 2, func(w *world) {
				a, m := newUser(w.machines[0]), w.machines[1]
				b := newUser(m)
				w.must(b.write("d", "one"))
				w.quiet()
				time.Sleep(time.Minute)
				w.must(b.write("d", "two, and longer"))
				time.Sleep(200 * time.Millisecond)
				m.hurt = true
				m.disk.Fail(memfs.OpSync, "d", 0, syscall.EIO) // the disk forgets what it could not write
				w.must(a.write("d", "three"))
				time.Sleep(time.Second)
				m.disk.ClearFaults()
				m.off(memfs.Kill, seed)
				m.hurt = false
				m.start()
				time.Sleep(2 * time.Second)
				before := w.tree(w.head())
				m.off(mode, seed)
				m.start()
				w.quiet()
				time.Sleep(5 * time.Minute) // longer than displaced files are kept
				w.quiet()
				if after := w.tree(w.head()); !maps.Equal(before, after) {
					w.failf("a power cut has made\n%sof\n%s", render(after), render(before))
				}
			})
		}
	}
}
