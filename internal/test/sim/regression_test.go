package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// These cases are reduced from failing seeds. A single writer must never cause a conflict.
func TestSingleWriterHasNoConflicts(t *testing.T) {
	t.Parallel()
	for _, k := range []struct {
		name   string
		action func(u *user) error
	}{
		{"directory created in place of a swapped file", func(u *user) error {
			return errors.Join(u.exchange("b", "c"), u.rename("c", "aside"), u.save("c/b/d", "three"))
		}},
	} {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, 2, func(w *world) {
				u := newUser(w.machines[0])
				w.users = append(w.users, u)
				w.must(errors.Join(u.write("b", "one"), u.write("c", "two")))
				w.converge()
				time.Sleep(time.Minute)
				w.must(k.action(u))
				w.converge()
			})
		})
	}
}

// A delayed duplicate of an earlier session's opening message must not end the current session.
func TestLateMessage(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		m := w.machines[1]
		u := newUser(m)
		w.must(u.write("a", "one"))
		w.converge()
		v := m.running().machine.View()
		previous, err := v.Lane(m.id, id.Folder{})
		w.must(errors.Join(err, v.Close()))
		m.crash(memfs.Kill, 1)
		m.start()
		w.must(u.write("a", "two"))
		w.converge() // this commit proves that the new session has started
		proc := m.running()
		body, err := command.Encode(command.Session{})
		w.must(err)
		out, err := m.running().Propose(context.Background(), meta.Envelope{Node: m.id, Session: previous.Session}, body)
		w.must(err)
		w.logf("outcome of the late message: %+v", out)
		w.must(u.write("a", "three"))
		w.converge()
		if m.running() != proc {
			w.failf("the late message forced the node to restart")
		}
	})
}

// A delayed proposal from an earlier session must be refused. Otherwise it would be confused
// with the current session's proposal of the same sequence number.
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
		w.converge()
		previous := lane().Session
		m.crash(memfs.Kill, 1)
		m.start()
		w.must(u.write("a", "two"))
		w.converge() // this commit proves that the new session has started
		body, err := command.Encode(command.CommitCmd{Folder: w.folder, Origin: command.OriginEdit, Changes: []entry.Change{
			{ID: entry.ID{1}, Version: entry.VersionID{1}, New: entry.Entry{Kind: entry.Dir, Location: entry.Location{Name: "late"}}},
		}})
		w.must(err)
		out, err := m.running().Propose(context.Background(), meta.Envelope{Node: m.id, Session: previous, Lane: w.folder, Sequence: lane().Last + 1}, body)
		w.must(err)
		w.logf("outcome of the late proposal: %+v", out)
		w.must(u.write("a", "three"))
		w.converge()
		if got := w.tree(w.head()); len(got) != 1 {
			w.failf("history has\n%s", render(got))
		}
	})
}

// The leader resends entries when a follower's responses are lost. Replication must resume even
// if the follower has since compacted those entries into a snapshot.
func TestSnapshotWhileAnswersAreLost(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Scale[uint64](2, 4) { // a single run misses the bug about one time in twenty
		simulate(t, seed+1, 2, func(w *world) {
			leader, m := w.machines[0], w.machines[1]
			u := newUser(leader)
			w.users = append(w.users, u)
			w.must(u.write("a", "one"))
			w.converge()
			w.setLinkDown(m, leader, true)
			for i := range 10 {
				w.must(u.write("a", fmt.Sprint("unanswered ", i)))
				time.Sleep(10 * time.Second)
			}
			w.cutAfterBatch.Store(true)
			w.healNetwork()
			w.eventually("the follower has caught up", func() error {
				if has, want := m.running().machine.AppliedIndex(), leader.running().machine.AppliedIndex(); has < want {
					return fmt.Errorf("%s has applied %d of %d entries", m.name, has, want)
				}
				return nil
			})
			w.must(m.running().raft.Snapshot(context.Background()))
			w.healNetwork()
			w.must(u.write("a", "two"))
			w.converge()
		})
	}
}

// A full disk delays a peer's move of a file. When its old directory is then renamed, the file
// must not reappear there.
func TestDelayedMoveThenDirectoryRename(t *testing.T) {
	t.Parallel()
	for _, to := range []id.Path{"c", "new"} {
		simulate(t, 1, 2, func(w *world) {
			u := newUser(w.machines[0])
			w.users = append(w.users, u)
			w.must(errors.Join(u.write("b/a/b", "one"), u.write("c", "two")))
			w.converge()
			time.Sleep(time.Minute)
			disk := w.machines[1].disk
			disk.Fail(memfs.OpWrite, "", 0, syscall.ENOSPC)
			w.must(errors.Join(u.rename("b/a/b", to), u.write("d", "three")))
			time.Sleep(time.Second)
			disk.ClearFaults()
			w.must(u.rename("b", "a"))
			time.Sleep(time.Second)
			w.converge()
		})
	}
}

// A program renames a file to a backup name and later rewrites it together with another file.
// Both writes must be in one commit, whatever the delay.
func TestWrittenTogetherAfterABackup(t *testing.T) {
	t.Parallel()
	for _, after := range []time.Duration{100 * time.Millisecond, 600 * time.Millisecond, 970 * time.Millisecond, time.Second} {
		simulate(t, 1, 2, func(w *world) {
			u := newUser(w.machines[0])
			w.users = append(w.users, u)
			w.must(u.write("a", "one"))
			w.converge()
			time.Sleep(time.Minute)
			w.must(u.rename("a", "aside"))
			time.Sleep(after)
			w.must(errors.Join(u.write("a", "two"), u.write("b", "three")))
			u.groups = append(u.groups, group{"a": "two", "b": "three"})
			w.converge()
		})
	}
}

// A file that is displaced by a peer's version and then torn by a power loss must not be
// committed, either as an edit or as a conflict copy.
func TestTornWhileDisplaced(t *testing.T) {
	t.Parallel()
	for seed := range testutil.Scale[uint64](2, 8) {
		for _, mode := range []memfs.CrashMode{memfs.PowerLoss, memfs.PartialPowerLoss} {
			simulate(t, seed+1, 2, func(w *world) {
				a, m := newUser(w.machines[0]), w.machines[1]
				b := newUser(m)
				w.must(b.write("d", "one"))
				w.converge()
				time.Sleep(time.Minute)
				w.must(b.write("d", "two, and longer"))
				time.Sleep(200 * time.Millisecond)
				m.faulty = true
				m.disk.Fail(memfs.OpSync, "d", 0, syscall.EIO) // the failed fsync loses the dirty data
				w.must(a.write("d", "three"))
				time.Sleep(time.Second)
				m.disk.ClearFaults()
				m.crash(memfs.Kill, seed)
				m.faulty = false
				m.start()
				time.Sleep(2 * time.Second)
				before := w.tree(w.head())
				m.crash(mode, seed)
				m.start()
				w.converge()
				time.Sleep(5 * time.Minute) // longer than displaced files are kept
				w.converge()
				if after := w.tree(w.head()); !maps.Equal(before, after) {
					w.failf("a power loss changed the head to\n%swant\n%s", render(after), render(before))
				}
			})
		}
	}
}

// A snapshot can arrive after the leader has timed out and sent another. The stale snapshot
// must not roll the follower back.
func TestLateSnapshot(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 3, func(w *world) {
		a, b, c := w.machines[0], w.machines[1], w.machines[2]
		u := newUser(a)
		w.users = append(w.users, u)
		n := 0
		write := func() {
			for range 8 {
				n++
				u.must(u.write(id.Path(fmt.Sprint("f", n)), fmt.Sprint("text ", n)))
				time.Sleep(time.Second)
			}
		}
		c.shutdown()
		write()
		w.must(errors.Join(a.running().raft.Snapshot(w.t.Context()), b.running().raft.Snapshot(w.t.Context())))
		var late func()
		w.onSnapshot = func(to *transport, r raft.RPC) {
			if late == nil {
				late = func() { to.in <- r }
			}
		}
		c.start()
		w.converge()
		if late == nil {
			w.t.Fatal("no snapshot was sent")
		}
		write()
		w.converge()
		has := c.running().machine.AppliedIndex()
		late()
		time.Sleep(500 * time.Millisecond)
		if now := c.running().machine.AppliedIndex(); now < has {
			w.t.Errorf("the follower had applied %d entries, and has gone back to %d", has, now)
		}
	})
}

// A file that replaces a directory is committed with the files that were written together with it,
// even if later events delay the directory's deletion.
func TestWrittenTogetherOverADirectory(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 1, func(w *world) {
		u := newUser(w.machines[0])
		w.users = append(w.users, u)
		w.must(u.write("a/f", "one"))
		w.converge()
		time.Sleep(time.Minute)
		w.must(errors.Join(u.remove("a"), u.write("a", "two"), u.write("b", "three")))
		u.groups = append(u.groups, group{"a": "two", "b": "three"})
		time.Sleep(15 * time.Millisecond)
		w.must(u.write("later", "four"))
		time.Sleep(time.Minute)
		w.converge()
	})
}

// A power loss can undo a change on its author's disk after it was queued. That disk then matches the head,
// but it must get the change back without a quorum, because a neighbor installs it.
func TestQueuedChangeReturnsAfterPowerLoss(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(u *user) error{
		"edit":   func(u *user) error { return u.write("f", "newer") },
		"remove": func(u *user) error { return u.remove("f") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, 1, 5, func(w *world) {
				author, neighbor := w.machines[0], w.machines[1]
				u := newUser(author)
				w.must(u.write("f", "old"))
				w.converge()
				time.Sleep(time.Minute)
				for _, m := range w.machines[1:] {
					w.crash(m, memfs.Kill, 0)
				}
				time.Sleep(time.Minute)
				before := author.tree()
				w.must(change(u))
				want := author.tree()
				time.Sleep(1500 * time.Millisecond) // The change is queued and packed, but not fsynced.
				w.crash(author, memfs.PowerLoss, 0)
				if !maps.Equal(author.tree(), before) {
					w.failf("the power loss did not undo the change")
				}
				author.start()
				neighbor.start()
				for _, m := range []*machine{neighbor, author} {
					w.eventually(m.name+" has the change", func() error {
						if got := m.tree(); !maps.Equal(got, want) {
							return fmt.Errorf("it has\n%s", render(got))
						}
						return nil
					})
				}
			})
		})
	}
}

// Without a quorum, a queued edit is merged on disk with a change that history already has. If the file
// is then deleted, the edit brings it back without that change, and the author's disk must follow.
// The seeds vary whether the folder learns of the deletion and of the edit in one step.
func TestEditMergedTentativelyThenRevivesFile(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simulate(t, seed, 5, mergeEditAndReviveFile)
		})
	}
}

func mergeEditAndReviveFile(w *world) {
	author, messenger, other := w.machines[0], w.machines[1], w.machines[2]
	isolate := func(group ...*machine) {
		for _, a := range w.machines {
			for _, b := range w.machines {
				w.setLinkDown(a, b, slices.Contains(group, a) != slices.Contains(group, b))
			}
		}
		time.Sleep(time.Minute)
	}
	atAuthor, atOther := newUser(author), newUser(other)
	w.users = append(w.users, atAuthor, atOther)
	w.must(atAuthor.write("f", "old"))
	w.converge()
	time.Sleep(time.Minute)

	isolate(author)
	w.must(atAuthor.write("f", "newer"))
	w.must(other.disk.Plain().Chmod("f", 0o700))
	time.Sleep(time.Minute)
	isolate(author, messenger)
	if got := author.tree()["f"]; !strings.Contains(got, "700") {
		w.failf("the author has %s, want the new mode", got)
	}
	w.must(atOther.remove("f"))
	time.Sleep(time.Minute)
	w.healNetwork()
	w.converge()
}

// Without birth times, a file that is edited and renamed counts as a new one. Even if its name looks like an
// editor's backup, the removal of the old name must not lag behind, because the machine may not return.
// This is reduced from seed 20819023 of TestWithoutQuorum.
func TestEditAndRenameToBackupNameIsOneRevision(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		u := newUser(w.machines[0])
		w.users = append(w.users, u)
		w.must(u.write("plan", "one"))
		w.converge()
		time.Sleep(time.Minute)
		before := w.head().Revision
		w.must(errors.Join(u.write("plan", "three"), u.rename("plan", "plan-2")))
		time.Sleep(time.Minute)
		w.converge()
		if added := w.head().Revision - before; added != 1 {
			w.failf("the rename took %d revisions", added)
		}
	})
}

// Each write renews a file's ctime, which must not make it look like a fresh backup for ever.
func TestRenamedFileSyncsWhileItIsWritten(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 2, func(w *world) {
		u := newUser(w.machines[0])
		w.users = append(w.users, u)
		w.must(u.write("log", "one"))
		w.converge()
		w.must(u.rename("log", "log.1"))
		for i := range 200 {
			w.must(u.write("log.1", fmt.Sprint("line ", i)))
			time.Sleep(300 * time.Millisecond)
		}
		if names := slices.Sorted(maps.Keys(w.machines[1].tree())); !slices.Equal(names, []string{"log.1"}) {
			w.failf("the other machine has %q", names)
		}
		w.converge()
	})
}
