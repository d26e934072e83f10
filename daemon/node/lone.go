package node

import (
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// checkLoneHistory returns a *cluster.FatalError if a machine without peers has folders, but neither metadata nor a
// log. It would otherwise wait for a leader for ever, or take itself for new and begin a history without its folders.
// It must be called before Raft is opened.
func checkLoneHistory(env *environment, stores *storeLayer, network *networkLayer) error {
	isGuest := env.role.share != nil // Its folder is older than its history, which comes from the owner.
	if isGuest || stores.machine.AppliedIndex() > 0 {
		return nil
	}
	// The members are unknown if the local store is lost too. The address book then still tells of them.
	isPeer := func(m id.Node) bool { return m != env.self }
	if len(network.members.Nodes()) > 0 || slices.ContainsFunc(network.addresses.Nodes(), isPeer) {
		return nil
	}
	folders, err := stores.local.Folders()
	if err != nil || len(folders) == 0 {
		return err
	}
	if _, hasLog := raftnode.StoredVoter(raftnode.Options{Dir: env.home.RaftDir(), Self: env.self, Log: env.log}); hasLog {
		return nil
	}
	// The recovery salvages what it can, and halts if that is nothing.
	return &cluster.FatalError{Remedy: cluster.Recover, Reason: "its log and its metadata were lost"}
}
