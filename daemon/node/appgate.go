package node

import (
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/web/appgate"
)

// newAppGate creates what keeps people's apps out while this machine may show an older state than they have seen.
func newAppGate(
	env *environment, stores *storeLayer, network *networkLayer, consensus *consensusLayer, folders *folderLayer,
	storage *storageLayer,
) *appgate.Gate {
	waitReplayed := func(ctx context.Context) error {
		// After a rejoin, this also waits for the renewal of the fingerprints; see releaseEngines.
		if err := folders.registry.WaitReady(ctx); err != nil {
			return err
		}
		return consensus.raft.WaitStartApplied(ctx)
	}
	isCompared := func(ctx context.Context) bool {
		ahead := consensus.detector.Ahead()
		for _, member := range network.members.Nodes() {
			if !consensus.detector.Allowed(member) && !slices.Contains(ahead, member) {
				return false
			}
		}
		return storage.backups.AllTried() && consensus.quorum.IsCurrent(ctx)
	}
	witnesses := func() []string {
		names := storage.backups.Ahead()
		for _, member := range consensus.detector.Ahead() {
			names = append(names, network.members.NameInHistory(member))
		}
		slices.Sort(names)
		return names
	}
	return appgate.New(appgate.Options{
		Machine: stores.machine, WaitReplayed: waitReplayed, IsCompared: isCompared, CompareTime: appgate.CompareTime,
		Witnesses: witnesses, IsSuperseded: func() bool { return storage.backups.Superseded() != "" },
		Changed: env.changes.Notify,
	})
}
