package node

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/web/appgate"
)

// newAppGate creates what keeps people's apps from deleting files that this machine has forgotten.
func newAppGate(
	env *environment, stores *storeLayer, consensus *consensusLayer, folders *folderLayer, storage *storageLayer,
) *appgate.Gate {
	waitReplayed := func(ctx context.Context) error {
		if err := folders.registry.WaitReady(ctx); err != nil {
			return err
		}
		return consensus.raft.WaitStartApplied(ctx)
	}
	return appgate.New(appgate.Options{
		Home: env.home, Machine: stores.machine, Local: stores.local, WaitReplayed: waitReplayed,
		IsSuperseded: func() bool { return storage.backups.Superseded() != "" },
		Raise:        consensus.alerts.Raise, Changed: env.changes.Notify,
	})
}
