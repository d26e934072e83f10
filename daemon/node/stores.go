package node

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/home/quarantine"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/storage/liveset"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// storeLayer is the lowest layer: what the node keeps on disk. A stopped node opens this layer alone, to read history.
type storeLayer struct {
	metaStore   *store.Store
	machine     *meta.StateMachine
	checkpoints *checkpoint.Store
	local       *local.DB
	chunks      *chunks.Store
	// locations lets the chunk store read content from synced files. The folder layer registers its folders here.
	locations *manager.Locations

	opened []io.Closer // in dependency order
}

// openStores opens or creates the metadata store in metaDir, and the other stores in the home
// directory. It returns a *quarantine.CorruptError for a store that must be quarantined.
func openStores(env *environment, metaDir string) (_ *storeLayer, err error) {
	l := &storeLayer{locations: &manager.Locations{}}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.close())
		}
	}()
	l.metaStore, err = store.Open(metaDir, store.Options{
		Log: env.log, Fatal: env.fatal, OnCorruption: env.reportCorruption(quarantine.PartMeta),
	})
	if err != nil {
		return nil, quarantine.Wrap(quarantine.PartMeta, err)
	}
	l.opened = append(l.opened, l.metaStore)
	l.machine, err = meta.NewStateMachine(l.metaStore, env.log)
	if err != nil {
		return nil, err
	}
	l.machine.AfterPruneBatch = l.pruneFailpoints
	l.checkpoints, err = checkpoint.Open(checkpoint.Options{
		Home: env.home, Delay: env.settings.EraseDelay, Now: env.now, Log: env.log, Fatal: env.fatal,
	})
	if err != nil {
		return nil, err
	}
	l.checkpoints.Protect(l.machine, l.metaStore, env.self)

	l.local, err = mappings.OpenLocal(env.home, local.Options{
		Log: env.log, Fatal: env.fatal, Damaged: env.reportCorruption(quarantine.PartLocal),
	})
	if err != nil {
		return nil, err
	}
	l.opened = append(l.opened, l.local)

	l.chunks, err = chunks.Open(chunks.Options{
		Dir: env.home.PacksDir(), Clones: env.home.ClonesDir(), KV: l.local.KV(), Files: l.locations,
		Reserve: env.settings.Reserve, Broken: env.failed.send, Log: env.log,
		OpenFolder: func(f id.Folder) (vfs.FS, error) { return manager.OpenRoot(env.home, l.local, f) },
	})
	if err != nil {
		return nil, err
	}
	l.opened = append(l.opened, l.chunks)
	return l, nil
}

// close closes the open stores in reverse dependency order.
func (l *storeLayer) close() (err error) {
	for _, s := range slices.Backward(l.opened) {
		err = errors.Join(err, s.Close())
	}
	return err
}

// pruneFailpoints runs between the batches of a prune. It lets crash tests flush a half-applied
// prune to disk before they kill the daemon.
func (l *storeLayer) pruneFailpoints() error {
	if failpoint.Hit("prune/flush") != nil {
		if err := l.metaStore.Flush(); err != nil {
			return err
		}
	}
	return failpoint.Hit("prune/written")
}

// checkpointSizes returns the function that measures what each checkpoint keeps from being freed on the node self.
func (l *storeLayer) checkpointSizes(self id.Node) func(context.Context) (map[string]int64, error) {
	return func(ctx context.Context) (map[string]int64, error) {
		return liveset.HeldBack(ctx, l.checkpoints, l.chunks, l.machine, self)
	}
}
