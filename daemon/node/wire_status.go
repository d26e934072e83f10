package node

import "github.com/lockstep-sync/lockstep/daemon/status"

// statusComponents are the components that report on the node. Together they
// serve the Status, Why, Nodes, Events, Wait and Doctor requests.
type statusComponents struct {
	*status.Reporter
	*status.ClusterReporter
	*status.Observer
	*status.Waiter
	*status.Diagnostics
}

func (n *Node) newStatus(disk *status.DiskErrors) statusComponents {
	process := status.Process{Started: n.started, Listen: n.trans.ListenAddr().String(), Address: n.address, PreviousExit: n.lastEnd}
	notices := &status.Notices{
		Home: n.home, Local: n.local, Machine: n.machine, Raft: n.raft, Folders: n.folders,
		DiskErrors: disk, Repair: n.repairer.Notice,
	}
	members := &status.ClusterReporter{
		ID: n.cfg.Cluster, Raft: n.raft, Members: n.members, Peers: n.peers, Quorum: n.quorum,
		Interruptions: status.NewInterruptions(), Notice: notices.Cluster,
	}
	reporter := &status.Reporter{
		Process: process, Cluster: members, Machine: n.machine, Folders: n.folders,
		Changes: n.changes, Scrub: n.scrubber.Status, Notices: notices.Storage,
	}
	return statusComponents{
		Reporter:        reporter,
		ClusterReporter: members,
		Observer:        status.NewObserver(reporter, n.log),
		Waiter:          status.NewWaiter(reporter),
		Diagnostics:     &status.Diagnostics{Home: n.home, Process: process, Cluster: members, Machine: n.machine, Folders: n.folders},
	}
}
