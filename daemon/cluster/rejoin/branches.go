package rejoin

import (
	"context"
	"errors"
	"log/slog"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// BranchCleaner deletes the metadata stores archived by rejoins once they are redundant.
type BranchCleaner struct {
	Home    home.Dir
	Machine *meta.Machine
	Folders *manager.Manager
	Log     *slog.Logger
	// Fatal is called when a store can be neither written nor closed.
	Fatal func(error)
}

// Run waits for log replay and then deletes each branch that the current history contains. A
// diverged branch stays, because it is the only record of the versions committed on it.
func (b *BranchCleaner) Run(ctx context.Context) error {
	all := b.Home.Branches()
	if len(all) == 0 || b.Folders.WaitReplayed(ctx) != nil {
		return nil
	}
	for _, dir := range all {
		redundant, err := b.redundant(dir)
		switch {
		case err != nil:
			b.Log.Warn("cannot compare archived metadata with the current history", "dir", dir, "error", err)
		case !redundant:
			b.Log.Info("keeping archived metadata that has versions missing from the current history", "dir", dir)
		default:
			if err := b.Home.RemoveStore(dir); err != nil {
				b.Log.Warn("cannot remove archived metadata", "dir", dir, "error", err)
			}
		}
	}
	return nil
}

// redundant reports whether the current history contains every folder head of the store in dir.
func (b *BranchCleaner) redundant(dir string) (redundant bool, err error) {
	st, err := store.Open(dir, store.Options{Log: b.Log, Fatal: b.Fatal})
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	m, err := meta.NewMachine(st, b.Log)
	if err != nil {
		return false, err
	}
	archived, current := m.View(), b.Machine.View()
	defer func() { err = errors.Join(err, archived.Close(), current.Close()) }()
	records, err := archived.Folders()
	if err != nil {
		return false, err
	}
	for _, f := range records {
		head, err := archived.Head(f.ID)
		if err != nil {
			return false, err
		}
		if head.Revision == 0 {
			continue
		}
		if c, ok, err := current.Commit(f.ID, head.Revision); err != nil || !ok || c.Hash != head.Hash {
			return false, err
		}
	}
	return true, nil
}
