package api

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// UpgradeNeeded says which machines to upgrade if a running member cannot sync with this node
// because of its version. Otherwise it returns nil.
func (c ClusterStatus) UpgradeNeeded() *reason.Reason {
	var older, newer []string
	for _, m := range c.Nodes {
		switch {
		case m.Connection == nil:
		case m.Connection.Cause.Is(reason.OlderVersion):
			older = append(older, m.Name)
		case m.Connection.Cause.Is(reason.NewerVersion):
			newer = append(newer, m.Name)
		}
	}
	switch {
	case len(newer) > 0:
		return &reason.Reason{Code: reason.UpgradeThisNode, Nodes: newer}
	case len(older) > 0:
		return &reason.Reason{Code: reason.UpgradeOtherNodes, Nodes: older}
	}
	return nil
}

// UpgradeNeeded is like ClusterStatus.UpgradeNeeded for the one member, with the given name, to
// which c leads.
func (c Connection) UpgradeNeeded(name string) *reason.Reason {
	return ClusterStatus{Nodes: []ClusterMember{{Name: name, Connection: &c}}}.UpgradeNeeded()
}
