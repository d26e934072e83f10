package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// wrongHistory is why a node re-joins whose metadata is not what its hashes say.
const wrongHistory = "its history was not what its hashes say"

// history computes the hash chain of a folder anew.
func (v *verification) history(ctx context.Context, f meta.Folder) (err error) {
	view := v.n.machine.View()
	defer func() { err = errors.Join(err, view.Close()) }()
	note := ""
	return view.CheckChain(f.ID, 1, func(c meta.ChainCheck) error {
		v.res.Revisions++
		if c.Partly {
			v.res.HeadersOnly++
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if c.Fault == "" {
			return nil
		}
		if note == "" {
			note = v.mendHistory(ctx)
		}
		return v.problem(control.VerifyProblem{Part: control.PartHistory, Folder: f.Name, Revision: uint64(c.Revision), Message: c.Fault, Note: note})
	})
}

// mendHistory has the history taken anew, if it may be, and says what becomes of it.
func (v *verification) mendHistory(ctx context.Context) (note string) {
	const byHand = "; if this stays, stop the daemon, move HOME/meta away and start it: it is made anew from the others"
	if !v.repair {
		return "`lockstep verify --repair` takes it anew from the other members, if they have a quorum without this one" + byHand
	}
	if !v.anew {
		if why := v.n.whyNotAnew(ctx); why != "" {
			return why + byHand
		}
		v.anew = true
	}
	return "once the rest is read, this node takes its history anew from the other members, as a new member; its files and unsent changes stay, and what it had is set aside in its home. " +
		"Verify again once `lockstep status` says that it re-joined"
}

// whyNotAnew says why this node may not take its history anew, "" if it may. The others must be able to commit
// without it: one that goes while they cannot takes the quorum along, and what only it has of the log.
func (n *Node) whyNotAnew(ctx context.Context) string {
	var last cluster.RejoinRecord
	if _, err := home.ReadNote(n.local, cluster.RejoinNote, &last); err != nil && !errors.Is(err, home.ErrBadNote) {
		return "it is not known whether it was taken anew already"
	}
	if last.Why == wrongHistory && time.Since(last.At) < cluster.RejoinNoticePeriod {
		return "it was taken anew within the last day: the others have it so too, or this machine's memory changes bytes"
	}
	voters := n.quorum.Voters()
	others := slices.DeleteFunc(slices.Clone(voters), func(v id.Node) bool { return v == n.self })
	if 2*len(n.quorum.Poll(ctx, others)) <= len(voters) {
		return "it is not taken anew from the other members, for those that are online have no quorum without this one"
	}
	return ""
}
