package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// StoreForArchive stops all folders, and puts into the home the history that is only in their
// directories, as remove does. It returns the sorted names of the folders for which that failed, whose
// directories are therefore still needed. It also calls saveBases. The node must stop afterwards.
func (m *Manager) StoreForArchive(ctx context.Context) (incomplete []string) {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	for f, e := range m.folders.Engines() {
		m.engines.close(f)
		m.saveBases(e)
		if err := m.storeInHome(ctx, f, e); err != nil {
			m.log.Warn("history remains in a directory that is no longer synced", "root", e.Root(), "error", err)
			incomplete = append(incomplete, m.folders.Name(f))
		}
	}
	slices.Sort(incomplete)
	return incomplete
}

// saveBases records in a stopped folder's directory which versions it has, in case the machine joins again.
func (m *Manager) saveBases(e *folder.Engine) {
	if m.dir(e.Root()).IsReadOnly() {
		return
	}
	if err := e.SaveBases(); err != nil {
		m.log.Warn("cannot record the files' versions; after joining again, edits become conflicts", "root", e.Root(), "error", err)
	}
}

// storeInHome packs the files of a stopped folder and moves its packs. A failure does not skip the other steps.
func (m *Manager) storeInHome(ctx context.Context, f id.Folder, e *folder.Engine) error {
	unreadable, err := e.Content().Rescue(ctx)
	if unreadable > 0 {
		err = errors.Join(err, fmt.Errorf("%d files have changed or cannot be read", unreadable))
	}
	err = errors.Join(err, e.Content().RescueDisplaced(ctx))
	return errors.Join(err, m.chunks.Vacate(ctx, f))
}
