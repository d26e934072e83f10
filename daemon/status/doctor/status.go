package doctor

import (
	"cmp"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// StatusFindings returns a finding for each problem in st that the checks of Run do not describe. With them, a
// machine whose status has a problem also fails its diagnosis, unless it is only paused or has open conflicts.
func StatusFindings(st api.Status) (out []api.Finding) {
	for _, p := range st.Problems {
		if isDescribed(st, p) {
			continue
		}
		x := problem("%s", render.Message(p))
		x.Check = "status"
		x.Fix = cmp.Or(render.Hint(p), render.FixSeeStatus)
		if p.Is(reason.ConflictsOpen) { // Both versions are kept.
			x.Level = api.LevelNote
		}
		out = append(out, x)
	}
	return out
}

// isDescribed reports whether another finding says what the problem p of st does.
func isDescribed(st api.Status, p *reason.Reason) bool {
	if st.Cluster.Halted { // No check has run, and the halt explains those of the folders.
		return p.Is(reason.FolderProblem)
	}
	if relay := st.Node.Relay.Problem(); relay != nil && p.Code == relay.Code {
		return true
	}
	if site := st.Node.Public; site != nil && site.Problem != nil && p.Code == site.Problem.Code {
		return true
	}
	return p.Is(
		reason.Paused, reason.Halted, reason.BackupProblem, reason.ClusterSuperseded, reason.NodeRemoved, reason.NoQuorum,
		reason.FollowingRecovery, reason.ExchangeFull, reason.UpgradeThisNode, reason.UpgradeOtherNodes,
	)
}
