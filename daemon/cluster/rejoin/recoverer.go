package rejoin

import (
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// recoveryWait is how long a recoverer has to recover the cluster and admit this node.
const recoveryWait = time.Minute

// recoverer is the first member that failed to admit this node without refusing it. If this node was
// the only voter, that request has made the member recover the cluster. Any other member that is asked
// meanwhile would do the same, which splits the cluster. It is safe for concurrent use.
type recoverer struct {
	mu     sync.Mutex
	member id.Node
	chosen time.Time // zero until there is a recoverer
}

// choose makes member the recoverer unless there has been one, and reports whether it did.
func (r *recoverer) choose(member id.Node, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.chosen.IsZero() {
		return false
	}
	r.member = member
	r.chosen = now
	return true
}

// narrow returns the members that may be asked now. After recoveryWait that is all of them again,
// because the recoverer may merely be cut off from a working cluster.
func (r *recoverer) narrow(members []join.Member, now time.Time) []join.Member {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.chosen.IsZero() || now.Sub(r.chosen) >= recoveryWait {
		return members
	}
	for _, m := range members {
		if m.ID == r.member {
			return []join.Member{m}
		}
	}
	return members // An invite has named other members since.
}
