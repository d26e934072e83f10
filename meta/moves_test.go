package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func (w *world) wantMoveSteps(want ...command.Move) {
	w.t.Helper()
	v := w.m.View()
	defer v.Close()
	commits, err := v.In(w.folder).MoveCommits(arriveStep.ID)
	if err != nil || len(commits) != len(want) {
		w.t.Fatalf("the move has %+v, %v; want %+v", commits, err, want)
	}
	for i, c := range commits {
		if c.Move != want[i] {
			w.t.Errorf("revision %d has %+v, want %+v", c.Revision, c.Move, want[i])
		}
	}
}

func TestRevisionsOfAMoveAreFoundAlsoAfterAbsorbing(t *testing.T) {
	w := newHousehold(t)
	restored := w.restored()
	another := arriveStep
	another.ID = command.MoveID{2}
	w.step(Share{}, arriveStep, put("a", w.head(), file("a")))
	w.step(w.sam, another, put("b", w.head(), file("b")))
	w.step(w.sam, arriveStep, put("c", w.head(), file("c")))
	w.step(Share{}, withdrawStep, del("a", w.head()))
	w.wantMoveSteps(arriveStep, arriveStep, withdrawStep)
	merged, _ := restored.absorb(w.world)
	merged.wantMoveSteps(arriveStep, arriveStep, withdrawStep)
}

func TestCarrierCannotChangeAMove(t *testing.T) {
	w := newWorld(t)
	key, _ := w.admitSigner("laptop")
	plain := w.portable(put("a", w.head(), file("a")))
	cmd := plain
	cmd.Move = arriveStep
	cmd = cmd.Signed(key)
	forged := cmd
	forged.Move = withdrawStep
	if forged.Verify() == nil || cmd.ID() == plain.ID() {
		t.Error("the move is not covered by the signature and the ID")
	}
	w.must(w.do(nodeA, cmd))
	w.wantMoveSteps(arriveStep)
}

func TestInvalidMoveIsRefused(t *testing.T) {
	w := newWorld(t)
	for _, move := range []command.Move{
		{Step: command.MoveWithdraw + 1, Other: id.Folder{1}}, {Step: command.MoveLeave}, {Step: command.MoveLeave, Other: w.folder},
	} {
		cmd := w.portable(put("a", w.head(), file("a")))
		cmd.Move = move
		if out := w.do(nodeA, cmd); out.Kind != Refused {
			t.Errorf("%+v: got %+v", move, out)
		}
	}
}
