package rejoin

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// recoveryWait is how long a recoverer has to recover the cluster and admit this node.
const recoveryWait = time.Minute

// recoverer is the member whose turn it is to admit this node. If this node was the only voter, asking makes
// that member recover the cluster. Any other member that is asked meanwhile would do the same, which splits
// the cluster.
//
// It is stored with the pending rejoin, because restore-backup begins a rejoin that the daemon may have to finish.
// The zero value means that no member has had a turn.
type recoverer struct {
	Member id.Node   `json:"member"`
	Chosen time.Time `json:"chosen"`
}

func recovererFile(h home.Dir) string {
	return filepath.Join(h.Path(home.NextIdentityDir), "recoverer.json")
}

// hasTurn reports whether the member's turn is still running. Turns end because the member may merely be cut off
// from a working cluster. A clock that is set back does not prolong one by more than recoveryWait.
func (r recoverer) hasTurn(now time.Time) bool {
	return now.Sub(r.Chosen).Abs() < recoveryWait
}

// narrow returns the members that may be asked now.
func (r recoverer) narrow(members []join.Member, now time.Time) []join.Member {
	if !r.hasTurn(now) {
		return members
	}
	for _, m := range members {
		if m.ID == r.Member {
			return []join.Member{m}
		}
	}
	return members // An invite has named other members since.
}

// rank orders members that are equally up to date. The one that has had its turn comes last.
func (r recoverer) rank(member id.Node) int {
	if member == r.Member {
		return 1
	}
	return 0
}

// choose durably gives member a turn, unless it has one. Call it before the request, which takes effect even if
// this process does not wait for the answer.
func (r recoverer) choose(h home.Dir, member id.Node, now time.Time) error {
	if member == r.Member && r.hasTurn(now) {
		return nil
	}
	if err := home.WriteJSON(recovererFile(h), recoverer{Member: member, Chosen: now}); err != nil {
		return fmt.Errorf("record which member is asked for admission: %w", err)
	}
	return nil
}
