package outbox_test

import (
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestSaveStaysQueuedUntilItIsApplied(t *testing.T) {
	run(t, func(f *fixture) {
		created := f.create("a", "one")
		f.record(created)
		f.record(f.edit(created, "two"))
		done := f.box.Done()
		equal(f.t, "the number of decided changes", len(f.collect()), 0)
		equal(f.t, "the backlog", f.box.Backlog(), outbox.Backlog{Own: 2, Changes: 2})
		equal(f.t, "the number of changed entries", f.box.Len(), 1)
		equal(f.t, "what is queued of a new file", f.box.Queued(created.ID), reconcile.QueuedAll)

		f.history.ApplyQueued(1)
		equal(f.t, "the path of the decided change", f.collect()[0].Path, "a")
		equal(f.t, "what is queued of an edited file", f.box.Queued(created.ID), reconcile.QueuedUpdate)
		equal(f.t, "the number of outcomes before the last save is applied", len(done), 0)

		f.history.ApplyQueued(1)
		f.collect()
		equal(f.t, "the number of outcomes", len(done), 1)
		equal(f.t, "what is queued of a committed file", f.box.Queued(created.ID), reconcile.QueuedNothing)
		equal(f.t, "the head", f.Head(), "a=two")
		f.wantEmpty()
	})
}

func TestQueueSurvivesRestart(t *testing.T) {
	run(t, func(f *fixture) {
		f.record(f.create("a", "one"))
		f.record(f.create("b", "two"))
		equal(f.t, "HasInherited before the restart", f.box.HasInherited(), false)
		f.history.ApplyQueued(1)

		f.restart()
		equal(f.t, "HasInherited", f.box.HasInherited(), true)
		equal(f.t, "the number of decided changes", len(f.collect()), 1)
		f.wantSaves("b")
	})
}

// A home that was restored from a copy uses sequence numbers again. The outcome under such a number is that of
// another proposal, and must not make the outbox drop a save that history lacks.
func TestRefusedSaveIsQueuedAgainWithLaterOnes(t *testing.T) {
	run(t, func(f *fixture) {
		f.record(f.create("a", "one"))
		f.record(f.create("b", "two"))
		done := f.box.Done()
		f.history.DoAs(f.history.Self, f.commitOf(f.create("other", "x")))

		equal(f.t, "the number of decided changes", len(f.collect()), 0)
		time.Sleep(time.Until(f.box.Deadline()))
		f.collect()
		f.wantSaves("a", "b")
		equal(f.t, "the backlog", f.box.Backlog(), outbox.Backlog{Own: 2, Changes: 2})

		f.history.ApplyQueued(1) // This is what has replaced the original save of b.
		f.collect()
		equal(f.t, "the head before the copies are applied", f.Head(), "other=x")
		equal(f.t, "the number of outcomes before the copies are applied", len(done), 0)

		f.history.ApplyQueued(2)
		f.collect()
		equal(f.t, "the head", f.Head(), "a=one b=two other=x")
		equal(f.t, "the number of outcomes", len(done), 1)
		f.wantEmpty()
	})
}

// invalid returns a save that the state machine always refuses, because its symlink has no target.
func (f *fixture) invalid(name string) command.CommitCmd {
	c := f.create(name, "text")
	c.New.Kind = entry.Symlink
	return f.commitOf(c)
}

func TestSaveThatIsAlwaysRefusedIsKeptAndReported(t *testing.T) {
	run(t, func(f *fixture) {
		f.add(f.invalid("a"))
		var lastPause time.Duration
		for range 5 {
			equal(f.t, "the early rejection", f.box.Rejection(), nil)
			f.history.ApplyQueued(1)
			f.collect()
			pause := time.Until(f.box.Deadline())
			if pause <= lastPause {
				f.t.Fatalf("a pause of %v follows one of %v", pause, lastPause)
			}
			lastPause = pause
			time.Sleep(pause)
			f.collect()
		}
		if f.box.Rejection() == nil {
			f.t.Error("five refusals are not reported")
		}
		f.restart()
		f.wantSaves("a")
	})
}

func TestRefusedCarriedSaveIsDropped(t *testing.T) {
	run(t, func(f *fixture) {
		laptop := f.history.AddMember("laptop")
		carried := historytest.SignedBy("laptop", f.invalid("theirs"))
		f.add(carried)
		f.record(f.create("mine", "one"))
		equal(f.t, "the backlog", f.box.Backlog(), outbox.Backlog{Own: 1, Carried: 1, Changes: 2})
		equal(f.t, "the number of locally changed entries", f.box.Len(), 1)
		equal(f.t, "the author", f.box.CarriedBy(carried.Changes[0].ID), laptop)

		f.history.ApplyQueued(1)
		equal(f.t, "Refused", f.collect()[0].Refused, true)
		equal(f.t, "Has", f.box.Has(carried.ID()), false)
		f.wantSaves("mine")
	})
}

func TestSaveThatAnotherMachineCommittedNoLongerCounts(t *testing.T) {
	run(t, func(f *fixture) {
		sequence := f.add(f.commitOf(f.create("a", "one")))
		f.box.MarkInHistory(sequence)
		equal(f.t, "the backlog", f.box.Backlog(), outbox.Backlog{})
		equal(f.t, "the number of changed entries", f.box.Len(), 0)
		f.wantSaves("a") // A lane cannot skip a sequence number.

		f.history.ApplyQueued(1)
		f.collect()
		f.wantEmpty()
	})
}

func TestAppendedSaveKeepsItsPlace(t *testing.T) {
	run(t, func(f *fixture) {
		f.Must(f.proposer.Append(f.Workspace.ID, "", []entry.Change{f.create("mounted", "one")}))
		f.record(f.create("local", "two"))
		f.wantSaves("mounted", "local")
		equal(f.t, "HasAppendedAfter", f.box.HasAppendedAfter(0), true)

		f.history.ApplyQueued(2)
		equal(f.t, "the number of decided changes", len(f.collect()), 2)
		f.wantEmpty()
	})
}

func TestOwnersRefusalWithdrawsSavesAndKeepsTheirContent(t *testing.T) {
	run(t, func(f *fixture) {
		f.becomeGuest()
		created := f.create("a", "draft")
		f.record(created)
		f.record(f.edit(created, "final"))
		f.Edit("write a=newest")
		equal(f.t, "the cost", f.box.Cost(), 2*meta.GuestChangeOverhead+int64(len("draft")))

		f.history.DoInCluster(command.MirrorCmd{Folder: f.Workspace.ID, Refused: f.saves()[0].ID()})
		f.history.ApplyQueued(1)
		f.collect()

		refusals, withdrawn := f.box.TakeRefusals()
		equal(f.t, "withdrawn", withdrawn, true)
		equal(f.t, "the number of refusals", len(refusals), 1)
		equal(f.t, "the refused path", refusals[0].Path, id.Path("a"))
		equal(f.t, "whether the synced tree has the file", f.synced(created.ID).Exists(), false)
		equal(f.t, "the cost afterwards", f.box.Cost(), 0)
		equal(f.t, "the disk", f.Files(""), "a=newest")
		kept := f.Files(vfs.RevertedDir)
		for _, version := range []string{"1/a=draft", "2/a=final"} {
			if !strings.Contains(kept, version) {
				f.t.Errorf("%s is not among the versions that were copied aside: %s", version, kept)
			}
		}
		f.restart()
		f.wantSaves()
	})
}
