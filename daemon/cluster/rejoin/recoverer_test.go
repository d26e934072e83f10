package rejoin

import (
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestRecovererIsAskedAloneForAWhile(t *testing.T) {
	t.Parallel()
	a, b := join.Member{ID: id.Node{1}}, join.Member{ID: id.Node{2}}
	both := []join.Member{a, b}
	start := time.Now()
	var r recoverer
	if got := r.narrow(both, start); len(got) != 2 {
		t.Errorf("without a recoverer, %v are asked", got)
	}
	if !r.choose(b.ID, start) {
		t.Fatal("the first member was not chosen")
	}

	later := start.Add(recoveryWait / 2)
	if r.choose(a.ID, later) || r.choose(b.ID, later) {
		t.Error("a second failure changed the recoverer or its time")
	}
	if got := r.narrow(both, later); len(got) != 1 || got[0].ID != b.ID {
		t.Errorf("during the recovery, %v are asked", got)
	}
	if got := r.narrow([]join.Member{a}, later); len(got) != 1 || got[0].ID != a.ID {
		t.Errorf("after an invite from another member, %v are asked", got)
	}
	if got := r.narrow(both, start.Add(recoveryWait)); len(got) != 2 {
		t.Errorf("after the wait, %v are asked", got)
	}
}
