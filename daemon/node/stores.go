package node

import (
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/home/quarantine"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// openStores opens or creates the metadata store in metaDir, and the other stores in the home
// directory. It returns a *quarantine.CorruptError for a store that must be quarantined.
func (n *node) openStores(metaDir string) (err error) {
	defer func() {
		if err != nil {
			err = errors.Join(err, n.closeStores())
		}
	}()
	n.metaStore, err = store.Open(metaDir, store.Options{
		Log: n.log, Fatal: n.fatal, OnCorruption: n.reportCorruption(quarantine.PartMeta),
	})
	if err != nil {
		return quarantine.Wrap(quarantine.PartMeta, err)
	}
	n.stores = append(n.stores, n.metaStore)
	n.machine, err = meta.NewStateMachine(n.metaStore, n.log)
	if err != nil {
		return err
	}
	n.machine.AfterPruneBatch = n.pruneFailpoints
	n.checkpoints, err = checkpoint.Open(checkpoint.Options{
		Home: n.home, Delay: n.settings.EraseDelay, Now: n.now, Log: n.log, Fatal: n.fatal,
	})
	if err != nil {
		return err
	}
	n.checkpoints.Protect(n.machine, n.metaStore, n.self)

	n.local, err = mappings.OpenLocal(n.home, local.Options{
		Log: n.log, Fatal: n.fatal, Damaged: n.reportCorruption(quarantine.PartLocal),
	})
	if err != nil {
		return err
	}
	n.stores = append(n.stores, n.local)

	n.chunks, err = chunks.Open(chunks.Options{
		Dir: n.home.PacksDir(), Clones: n.home.ClonesDir(), KV: n.local.KV(), Files: n.locations,
		Reserve: n.settings.Reserve, Broken: n.failed.send, Log: n.log,
		OpenFolder: func(f id.Folder) (vfs.FS, error) { return manager.OpenRoot(n.home, n.local, f) },
	})
	if err != nil {
		return err
	}
	n.stores = append(n.stores, n.chunks)
	return nil
}

// reportCorruption returns the callback with which an open store stops the node and has itself quarantined.
func (n *node) reportCorruption(part string) func(error) {
	return func(err error) { n.corrupt.send(&quarantine.CorruptError{Part: part, Err: err}) }
}

// closeStores closes the open stores in reverse dependency order.
func (n *node) closeStores() (err error) {
	for _, s := range slices.Backward(n.stores) {
		err = errors.Join(err, s.Close())
	}
	return err
}
