package tentative_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/tentative"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/foldertest"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// limit is the number of changes that fit into the queue.
const limit = 4

// fixture is a machine without a leader, in virtual time. The other member is called laptop.
type fixture struct {
	*foldertest.Folder
	t         *testing.T
	history   *historytest.Fixture
	laptop    id.Node
	box       *outbox.Outbox
	tree      *tentative.Tree
	hasLeader bool
}

func run(t *testing.T, test func(*fixture)) {
	foldertest.Run(t, func(t *testing.T, folder *foldertest.Folder) {
		f := &fixture{Folder: folder, t: t, history: folder.History(), box: folder.NewOutbox()}
		f.laptop = f.history.AddMember("laptop")
		f.tree = tentative.New(tentative.Options{
			Workspace: f.Workspace, Outbox: f.box, Pulls: schedule.New(), Limit: limit,
			HasLeader: func() bool { return f.hasLeader },
		})
		defer f.tree.Close()
		test(f)
	})
}

// commit adds a revision by the laptop to history. The lines are those of historytest.Fixture.Commit.
func (f *fixture) commit(lines ...string) { f.history.DoAs(f.laptop, f.history.PlanLines(lines...)) }

// theirs returns a save that the laptop has based on the head.
func (f *fixture) theirs(lines ...string) command.CommitCmd {
	return historytest.SignedBy("laptop", f.history.PlanLines(lines...))
}

// save queues a save of this machine, and returns the first entry that it changes.
func (f *fixture) save(lines ...string) entry.ID {
	cmd := f.history.PlanLines(lines...)
	_, err := f.box.Add(f.Workspace.Local.NewBatch(), cmd)
	f.Must(err)
	return cmd.Changes[0].ID
}

func (f *fixture) tryCarry(saves ...command.CommitCmd) (int, error) {
	head := f.Workspace.Machine.View()
	defer head.Close()
	return f.tree.Carry(head, saves)
}

func (f *fixture) carry(saves ...command.CommitCmd) {
	f.t.Helper()
	_, err := f.tryCarry(saves...)
	f.Must(err)
}

// update does what the folder's loop does after a change, once any pause between two forks is over.
func (f *fixture) update() {
	f.t.Helper()
	time.Sleep(time.Second)
	head := f.Workspace.Machine.View()
	defer head.Close()
	_, err := f.box.Collect(head)
	f.Must(err)
	f.Must(f.tree.Update(head))
}

func (f *fixture) status() tentative.Status { return f.tree.Status(schedule.Status{}) }

// wantInstallable checks that the planner may install an entry from the fork, and that it has the given content.
func (f *fixture) wantInstallable(e entry.ID, text string) {
	f.t.Helper()
	remote := f.tree.Remote()
	if remote == nil {
		f.t.Fatal("there is no fork")
	}
	if remote.Head(e).Hash != id.Sum([]byte(text)) {
		f.t.Errorf("%q does not have the content %q in the fork", remote.Path(e), text)
	}
	if f.tree.Queued(e) != reconcile.QueuedNothing || f.tree.Pending(e) {
		f.t.Errorf("%q waits", remote.Path(e))
	}
}

func (f *fixture) wantHeld(e entry.ID) {
	f.t.Helper()
	if f.tree.Queued(e) != reconcile.QueuedAll || !f.tree.Pending(e) {
		f.t.Errorf("entry %v does not wait", e)
	}
}

// wantWaiting checks the only path that the status lists as waiting.
func (f *fixture) wantWaiting(path id.Path, code reason.Code) {
	f.t.Helper()
	waiting := f.status().Waiting
	if len(waiting) != 1 {
		f.t.Fatalf("%+v wait, want only %q", waiting, path)
	}
	if waiting[0].Path != path || !waiting[0].Reason.Is(code) {
		f.t.Errorf("%q waits because of %s, want %q because of %s", waiting[0].Path, waiting[0].Reason.Code, path, code)
	}
}

// entryOf returns the entry to which a save gives a name.
func entryOf(save command.CommitCmd, name string) entry.ID {
	i := slices.IndexFunc(save.Changes, func(c entry.Change) bool { return c.New.Name == name })
	return save.Changes[i].ID
}

func TestOwnSavesNeedNoFork(t *testing.T) {
	run(t, func(f *fixture) {
		mine := f.save("put a one")
		f.update()
		if f.tree.Remote() != nil {
			f.t.Error("a machine that has met no other has a fork")
		}
		f.wantHeld(mine)
	})
}

func TestForkIsHeadPlusQueue(t *testing.T) {
	run(t, func(f *fixture) {
		before := f.save("put before one")
		carried := f.theirs("put theirs two")
		f.carry(carried)
		after := f.save("put after three")
		f.wantHeld(after) // The fork lacks it so far.
		f.update()

		f.wantInstallable(before, "one")
		f.wantInstallable(entryOf(carried, "theirs"), "two")
		f.wantInstallable(after, "three")
		if head := f.Head(); head != "" {
			f.t.Errorf("the fork has changed history to %q", head)
		}
		status := f.status()
		if status.OwnSaves != 2 || status.CarriedSaves != 1 || !slices.Equal(status.Authors, []id.Node{f.laptop}) {
			f.t.Errorf("got %+v, want two own saves and one by the laptop", status)
		}
	})
}

func TestLeaderEndsTheFork(t *testing.T) {
	run(t, func(f *fixture) {
		carried := f.theirs("put a one")
		f.carry(carried)
		f.hasLeader = true
		f.update()
		if f.tree.Remote() != nil {
			f.t.Error("there is a fork although there is a leader")
		}
		f.wantHeld(entryOf(carried, "a"))

		f.history.ApplyQueued(1)
		f.update()
		if f.tree.Pending(entryOf(carried, "a")) {
			f.t.Error("a committed file waits")
		}
	})
}

func TestForkFollowsTheHead(t *testing.T) {
	run(t, func(f *fixture) {
		carried := f.theirs("put a one")
		f.carry(carried)
		late := f.history.PlanLines("put b two")
		f.history.DoAs(f.laptop, late)
		f.update()
		f.wantInstallable(entryOf(carried, "a"), "one")
		f.wantInstallable(entryOf(late, "b"), "two")
	})
}

func TestKnownSavesAreNotQueuedAgain(t *testing.T) {
	run(t, func(f *fixture) {
		committed := f.theirs("put a one")
		f.history.DoAs(f.laptop, committed)
		queued := f.theirs("put b two")
		count, err := f.tryCarry(committed, queued, queued)
		f.Must(err)
		if saves := f.status().CarriedSaves; count != 3 || saves != 1 {
			f.t.Errorf("dealt with %d saves and queued %d, want 3 and 1", count, saves)
		}
	})
}

func TestCarryStopsAtInvalidSave(t *testing.T) {
	for name, spoil := range map[string]func(command.CommitCmd) command.CommitCmd{
		"unsigned": func(c command.CommitCmd) command.CommitCmd {
			return command.CommitCmd{Folder: c.Folder, Origin: c.Origin, Changes: c.Changes}
		},
		"for another folder": func(c command.CommitCmd) command.CommitCmd {
			c.Folder = id.Folder{0xf1}
			return historytest.SignedBy("laptop", c)
		},
		"with a forbidden name": func(c command.CommitCmd) command.CommitCmd {
			c.Changes[0].New.Name = ".."
			return historytest.SignedBy("laptop", c)
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(f *fixture) {
				good := f.theirs("put a one")
				count, err := f.tryCarry(good, spoil(f.theirs("put b two")), f.theirs("put c three"))
				if count != 1 || !errors.Is(err, tentative.ErrRefused) {
					f.t.Fatalf("got %d, %v; want 1 and ErrRefused", count, err)
				}
				if saves := f.status().CarriedSaves; saves != 1 {
					f.t.Errorf("%d saves are queued, want 1", saves)
				}
				f.wantInstallable(entryOf(good, "a"), "one")
			})
		})
	}
}

func TestFullQueueTakesMoreOnceItShrinks(t *testing.T) {
	run(t, func(f *fixture) {
		extra := f.theirs("put e 5")
		count, err := f.tryCarry(f.theirs("put a 1", "put b 2"), f.theirs("put c 3", "put d 4"), extra)
		if count != 2 || !errors.Is(err, tentative.ErrQueueFull) || !f.status().Full {
			f.t.Fatalf("got %d, %v, %+v; want 2 and a full queue", count, err, f.status())
		}
		f.history.ApplyQueued(1)
		f.update()
		if f.status().Full {
			f.t.Error("the queue is still full")
		}
		f.carry(extra)
		f.wantInstallable(entryOf(extra, "e"), "5")
	})
}

func TestFileEditedOnBothSidesWaits(t *testing.T) {
	run(t, func(f *fixture) {
		f.commit("put plan old")
		plan := f.save("put plan mine")
		carried := f.theirs("put plan theirs", "put other text")
		f.carry(carried)
		f.wantHeld(plan)
		f.wantWaiting("plan", reason.EditedOnBothSides.Code())
		f.wantInstallable(entryOf(carried, "other"), "text")
	})
}

// The removed machine may have been stolen, and nobody is alerted until its save is in history.
func TestSaveOfRemovedMachineWaits(t *testing.T) {
	run(t, func(f *fixture) {
		f.commit("put plan old")
		carried := f.theirs("put plan encrypted")
		f.history.DoInCluster(command.NodeCmd{Op: command.NodeRemove, Record: command.NodeRecord{ID: f.laptop}})
		f.carry(carried)
		f.wantHeld(entryOf(carried, "plan"))
		f.wantWaiting("plan", reason.ByFormerMachine.Code())
	})
}

func TestWorkTreeWaitsOnlyIfItsBranchChanges(t *testing.T) {
	const repository = "code/.git"
	for _, c := range []struct {
		file      string
		code      reason.Code
		workWaits bool
	}{
		{"config", reason.InGitDirectory.Code(), false},
		{"HEAD", reason.InGitWorkTree.Code(), true},
	} {
		t.Run(c.file, func(t *testing.T) {
			run(t, func(f *fixture) {
				f.commit("dir code", "dir "+repository)
				carried := f.theirs("put "+repository+"/"+c.file+" new", "put code/main.go source", "put notes text")
				f.carry(carried)
				f.wantWaiting(repository, c.code)
				f.wantHeld(entryOf(carried, c.file))
				f.wantInstallable(entryOf(carried, "notes"), "text")
				if c.workWaits {
					f.wantHeld(entryOf(carried, "main.go"))
				} else {
					f.wantInstallable(entryOf(carried, "main.go"), "source")
				}
			})
		})
	}
}
