package rewind

import (
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// newCopyFixture is like newMoveFixture for a copy. Its Service acts for whoever has made that, and only in family.
func newCopyFixture(t *testing.T) *moveFixture {
	f := &moveFixture{fixture: newFixture(t)}
	f.arrive(command.Move{ID: theMove, Step: command.MoveArrive})
	f.both = f.actingIn(family)
	f.both.delegate.share.Guest = f.Self
	return f
}

// wantShared checks the names that the shares of family see at any revision.
func (f *moveFixture) wantShared(want string) {
	f.T.Helper()
	v := meta.SharedState{StateMachine: f.Machine}.View()
	defer v.Close()
	var names []string
	for x := range v.In(family).Entries().All() {
		names = append(names, x.Name)
	}
	slices.Sort(names)
	if got := strings.Join(slices.Compact(names), " "); got != want {
		f.T.Errorf("shares see %q, want %q", got, want)
	}
}

func TestUndoOfACopyWithdrawsIt(t *testing.T) {
	const all = "d d/a d/b"
	f := newCopyFixture(t)
	res, skipped, err := f.undoInFamily(2, false)
	if err != nil || skipped != "" || !res.Withdraws || res.Tally.Actions["delete"] != 2 {
		t.Fatalf("got %+v, %v, and left alone %q", res, err, skipped)
	}
	f.want(all, "")
	f.wantShared("")

	f.both.delegate.share.Guest = id.Node{9}
	if byAnother, _, _ := f.undoInFamily(res.Revision, false); byAnother.Changes != 0 {
		t.Errorf("someone else's undo of the withdrawal gives %+v", byAnother)
	}
	f.wantShared("")

	f.both.delegate.share.Guest = f.Self
	if res, _, err = f.undoInFamily(res.Revision, false); err != nil {
		t.Fatal(err)
	}
	f.want(all, all)
	if _, _, err = f.undoInFamily(res.Revision, false); err != nil {
		t.Fatal(err)
	}
	f.wantShared("")
}

func TestUndoOfOneCopiedFileKeepsTheOthers(t *testing.T) {
	f := newCopyFixture(t)
	request := api.UndoRequest{Target: api.Target{Folder: "family", Rel: "d/a"}, Rev: new(number(2))}
	if _, err := f.both.Undo(t.Context(), request, discard); err != nil {
		t.Fatal(err)
	}
	f.want("d d/a d/b", "d d/b")
	f.wantShared("b d")
}
