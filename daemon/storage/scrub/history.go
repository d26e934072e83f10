package scrub

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// reasonCorruptHistory is the rejoin reason after a failed hash chain check.
const reasonCorruptHistory = "the local history failed its hash check"

// checkHistory recomputes a folder's hash chain.
func (v *verification) checkHistory(ctx context.Context, f meta.Folder) (err error) {
	view := v.scrubber.machine.View()
	defer func() { err = errors.Join(err, view.Close()) }()
	note := ""
	return view.In(f.ID).CheckChain(1, func(c meta.ChainCheck) error {
		v.res.Revisions++
		if c.HeaderOnly {
			v.res.HeadersOnly++
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if c.Fault == "" {
			return nil
		}
		if note == "" {
			note = v.repairHistory(ctx)
		}
		p := api.VerifyProblem{Part: api.PartHistory, Folder: f.Name, Revision: uint64(c.Revision), Message: c.Fault, Note: note}
		if !v.repair {
			p.Actions = []action.Action{action.Repair().If("to repair it")}
		}
		return v.report(p)
	})
}

// repairHistory schedules a rejoin if that is requested and safe. It returns a note for the
// user.
func (v *verification) repairHistory(ctx context.Context) (note string) {
	const manualFix = "; if the problem persists, stop the daemon, move HOME/meta elsewhere and restart to rebuild it from the other members"
	if !v.repair {
		return "a repair fetches the history from the other members, which need a quorum without this machine" + manualFix
	}
	if !v.rejoin {
		if blocker := v.scrubber.rejoinBlocker(ctx); blocker != "" {
			return blocker + manualFix
		}
		v.rejoin = true
	}
	return "after this check the machine will rejoin and fetch the history from the other members; " +
		"its files and queued changes are preserved, and the old history is kept in a checkpoint. Verify again when it has rejoined"
}

// rejoinBlocker returns the reason why the node must not rejoin now, or "". A rejoin discards the node's Raft
// state, so the other voters must form a quorum on their own. Otherwise the cluster would lose its quorum, and
// possibly committed entries.
func (s *Scrubber) rejoinBlocker(ctx context.Context) string {
	var last cluster.RejoinRecord
	if _, err := s.local.ReadNote(cluster.RejoinNote, &last); err != nil && !errors.Is(err, local.ErrBadNote) {
		return "cannot determine whether the history was already fetched again"
	}
	if last.Why == reasonCorruptHistory && time.Since(last.At) < cluster.RejoinNoticePeriod {
		return "the history was already fetched again within the last day, so either the other members have the same corruption or this machine's memory is faulty"
	}
	voters := s.quorum.Voters()
	others := slices.DeleteFunc(slices.Clone(voters), func(v id.Node) bool { return v == s.self })
	if 2*len(s.quorum.Poll(ctx, others)) <= len(voters) {
		return "cannot fetch the history again because the online members have no quorum without this machine"
	}
	return ""
}
