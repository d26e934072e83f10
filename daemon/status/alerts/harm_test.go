package alerts

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// forEachAttack runs test once for each kind of mass rewrite. Revision 2 has harmed d/0 to d/34, an hour ago.
func forEachAttack(t *testing.T, test func(w *world, code reason.Code)) {
	for name, attack := range map[string]struct {
		message string
		lines   []string
		code    reason.Code
	}{
		"rewritten": {"", []string{"put d/# encrypted"}, reason.FilesRewritten.Code()},
		"replaced":  {"", []string{"put d/#.locked encrypted", "del d/#"}, reason.FilesRewritten.Code()},
		"deleted":   {api.ThroughMount, []string{"del d/#"}, reason.MountDeletedFiles.Code()},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.open()
			changes := w.plan(each(0, 35, attack.lines...))
			w.Do(command.CommitCmd{Folder: w.Folder, Origin: command.OriginEdit, Message: attack.message, Changes: changes})
			w.expectDecisions(attack.code)
			w.Now = w.Now.Add(time.Hour)
			test(w, attack.code)
		})
	}
}

// putBack rolls back the files whose numbers are in [from, to), one by one.
func (w *world) putBack(from, to int) {
	for i := from; i < to; i++ {
		w.rollback(id.Path(fmt.Sprint("d/", i)), 1)
	}
}

func TestRewriteIsUndoneOnlyWhenEveryFileIsBack(t *testing.T) {
	forEachAttack(t, func(w *world, code reason.Code) {
		w.putBack(0, 20)
		w.expectDecisions(code)
		w.putBack(20, 34)
		w.expectDecisions(code)
		w.CommitNow("put d/0 edit", "del d/1", "put d/39 edit") // Work goes on meanwhile.
		w.expectDecisions(code)
		w.putBack(34, 35)
		w.expect("undone")
		w.expectDecisions()
	})
}

func TestOrdinaryEditsDoNotReviveAnUndoneRewrite(t *testing.T) {
	forEachAttack(t, func(w *world, _ reason.Code) {
		w.rollback("", 1)
		for _, line := range append(each(0, 20, "put d/# edit"), each(20, 40, "del d/#")...) {
			w.Now = w.Now.Add(time.Hour)
			w.CommitNow(line)
			w.expectDecisions()
		}
		w.putBack(0, 1)
		w.expect("undone")
	})
}

func TestUndoneRewriteNeedsADecisionIfARollbackBringsItBack(t *testing.T) {
	forEachAttack(t, func(w *world, code reason.Code) {
		w.rollback("", 1)
		w.expect("undone")
		w.service.saveProgress(0)
		w.open()
		w.expect("undone")
		w.rollback("", 2)
		w.expect("`lockstep rollback docs@1`")
		w.expectDecisions(code)
		w.rollback("", 1)
		w.expectDecisions()
	})
}

func TestRewriteAfterAnUndoHasItsOwnAlert(t *testing.T) {
	forEachAttack(t, func(w *world, _ reason.Code) {
		w.rollback("", 1)
		w.CommitNow(each(0, 40, "put d/# encrypted")...)
		w.expect("undone", "`lockstep rollback docs@3`")
		w.expectDecisions(reason.FilesRewritten.Code())
	})
}

func TestHarmingFilesAgainUndoesNothing(t *testing.T) {
	for _, line := range []string{"put d/# again", "del d/#", "mv d/# d/#.locked"} {
		t.Run(line, func(t *testing.T) {
			w := newWorld(t)
			w.open()
			w.CommitNow(each(0, 40, "put d/# encrypted")...)
			w.Now = w.Now.Add(time.Hour)
			w.CommitNow(each(0, 15, line)...) // These are too few for an alert of their own.
			w.putBack(15, 40)
			w.expectDecisions(reason.FilesRewritten.Code())
		})
	}
}

func TestPruningARewriteUndoesNothing(t *testing.T) {
	w := newWorld(t)
	w.set(meta.OptionRetention, "last=1")
	w.open()
	w.CommitNow(each(0, 40, "put d/# encrypted")...)
	w.expect("rewrote")
	w.Now = w.Now.Add(time.Hour)
	w.CommitNow(each(0, 15, "put d/# again")...)
	w.Do(command.PruneCmd{Folder: w.Folder, Policy: "last=1", Drop: []command.RevisionRange{{First: 2, Last: 2}}})
	w.putBack(15, 40)
	w.expectDecisions(reason.FilesRewritten.Code())
	w.rollback("", 1)
	w.expectDecisions()
}

// A person's rollback takes back a rename with a new entry, which has the old name and content.
func TestCopyInTheOldPlaceUndoesARewrite(t *testing.T) {
	w := newWorld(t)
	w.open()
	w.CommitNow(append(each(1, 35, "put d/# encrypted"), "mv d/0 d/renamed")...)
	w.expectDecisions(reason.FilesRewritten.Code())
	w.Now = w.Now.Add(time.Hour)
	w.putBack(1, 35)
	w.expectDecisions(reason.FilesRewritten.Code())
	w.CommitNow("put d/0 original", "del d/renamed")
	w.expectDecisions()
}
