package propose

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Removal lets the tests that import package outbox use a distant leader. It must be used inside synctest.Test.
type Removal struct {
	*Proposer
	Options Options
	Folder  id.Folder

	leader *farLeader
	run    *run
}

// StartRemoval starts a proposer whose folder is removed just before one proposal arrives, and restored just before
// another, if that is not 0.
func StartRemoval(t *testing.T, removed, restored id.Sequence) Removal {
	t.Helper()
	l := &farLeader{leader: newLeader(t)}
	r := l.startFar()
	l.removeBetween(removed, restored, r)
	return Removal{Proposer: r.p, Options: r.p.opts, Folder: folder, leader: l, run: r}
}

// AppendChain appends 200 saves. finish waits for them, stops the proposer, and checks that history has them all.
func (r Removal) AppendChain(t *testing.T) (finish func()) {
	t.Helper()
	last, at := r.run.appendChain(t)
	return func() {
		t.Helper()
		r.run.drain(t)
		check(t, r.run.stop())
		r.leader.expectPath(last, at)
	}
}
