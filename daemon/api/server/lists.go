package server

import "github.com/lockstep-sync/lockstep/daemon/api"

// fillNilLists makes the lists in a result empty instead of nil, where scripts rely on them being
// encoded as [] rather than null.
func fillNilLists(result any) {
	switch r := result.(type) {
	case *[]api.Folder:
		fill(r)
	case *[]api.ClusterMember:
		fill(r)
	case *[]api.Tag:
		fill(r)
	case *[]api.Step:
		fill(r)
	case *api.Status:
		fill(&r.Cluster.Nodes)
		fill(&r.Folders)
		fill(&r.Unsubscribed)
		fill(&r.Scrub.Found)
		for i := range r.Folders {
			f := &r.Folders[i]
			fill(&f.Blocked)
			fill(&f.Held)
			fill(&f.LocalOnly)
			fill(&f.Nodes)
			fill(&f.Sources)
		}
	case *api.WaitResult:
		fill(&r.Folders)
		fill(&r.Disconnected)
		fill(&r.Warnings)
	case *api.WhyResult:
		fill(&r.Reasons)
		fill(&r.WaitingPaths)
		fill(&r.Steps)
	case *api.DoctorReport:
		fill(&r.Findings)
	case *api.NodeRemoveResult:
		fill(&r.FilesAtRisk)
		fill(&r.HistoryAtRisk)
	case *api.NodeSetResult:
		fill(&r.Addresses)
		fill(&r.Voters)
	case *api.Space:
		fill(&r.Folders)
		fill(&r.Advice)
		fill(&r.Losses)
	case *api.RetentionResult:
		fill(&r.Rules)
	case *api.GCResult:
		fill(&r.Retention)
		fill(&r.NotApplied)
		fill(&r.Abandoned)
		fill(&r.Dropped)
	case *api.VerifyResult:
		fill(&r.OnPeers)
		fill(&r.Behind)
		fill(&r.UnderReplicated)
	}
}

func fill[T any](list *[]T) {
	if *list == nil {
		*list = []T{}
	}
}
