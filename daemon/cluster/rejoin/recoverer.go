package rejoin

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// recoveryWait is how long a recoverer has to recover the cluster and admit this node.
const recoveryWait = time.Minute

var errTurnNotRecorded = errors.New("cannot record which machine is asked for admission")

// recoverer is the member whose turn it is to admit this node. If this node was the only voter, asking makes
// that member recover the cluster. Any other member that is asked meanwhile would do the same, which splits
// the cluster. Every rejoin takes turns, because a node that has lost its state cannot know who the voters are.
//
// It is stored with the pending rejoin, because the daemon may restart before it has finished.
// The zero value means that no member has had a turn.
type recoverer struct {
	Member id.Node   `json:"member"`
	Chosen time.Time `json:"chosen"`
}

func recovererFile(h home.Dir) string {
	return filepath.Join(h.Path(home.NextIdentityDir), "recoverer.json")
}

// hasTurn reports whether the member's turn is still running. Turns end because the member may merely be cut off
// from a working cluster. One that began far in the future has ended too: the clock was set back.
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

// choose durably gives member a turn, unless it has one. Call it before the request, which takes effect even if
// this process does not wait for the answer. Its errors match errTurnNotRecorded.
func (r recoverer) choose(h home.Dir, member id.Node, now time.Time) error {
	if member == r.Member && r.hasTurn(now) {
		return nil
	}
	if err := home.WriteJSON(recovererFile(h), recoverer{Member: member, Chosen: now}); err != nil {
		return fmt.Errorf("%w: %w", errTurnNotRecorded, err)
	}
	return nil
}
