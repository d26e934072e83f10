package rejoin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// BranchPrefix starts the name of a metadata store archived by a rejoin.
const BranchPrefix = "branch-"

// Branches returns the paths of the metadata stores archived by rejoins.
func Branches(h home.Dir) []string {
	all, _ := filepath.Glob(h.Path(BranchPrefix) + "*")
	return all
}

// archiveMeta turns the metadata store into a branch named after the new key and deletes the
// Raft state. It is idempotent: if the branch exists, the current store is an empty one from an
// interrupted attempt.
func archiveMeta(h home.Dir, next id.Node) error {
	branch := h.Path(BranchPrefix + next.Short())
	var err error
	if _, serr := os.Lstat(branch); serr == nil {
		err = os.RemoveAll(h.MetaDir())
	} else {
		err = os.Rename(h.MetaDir(), branch)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("archive old metadata: %w", err)
	}
	if err := os.RemoveAll(h.RaftDir()); err != nil {
		return fmt.Errorf("remove old Raft state: %w", err)
	}
	return atomicfile.SyncDir(string(h))
}

// removeStore deletes a store. It first moves the store to the scratch directory, because a crash would
// otherwise leave a partial store that looks corrupt.
func removeStore(h home.Dir, dir string) error {
	if err := os.MkdirAll(h.ScratchDir(), 0o700); err != nil {
		return err
	}
	to := filepath.Join(h.ScratchDir(), filepath.Base(dir))
	if err := os.Rename(dir, to); err != nil {
		return err
	}
	return os.RemoveAll(to)
}

// BranchCleaner deletes the metadata stores archived by rejoins once they are redundant.
type BranchCleaner struct {
	Home    home.Dir
	Machine *meta.Machine
	// WaitReplayed waits until Machine has applied the log.
	WaitReplayed func(context.Context) error
	Log          *slog.Logger
	// Fatal is called when a store can be neither written nor closed.
	Fatal func(error)
}

// Run waits for log replay and then deletes each branch that the current history contains. A
// diverged branch stays, because it is the only record of the versions committed on it.
func (b *BranchCleaner) Run(ctx context.Context) error {
	all := Branches(b.Home)
	if len(all) == 0 || b.WaitReplayed(ctx) != nil {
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
			if err := removeStore(b.Home, dir); err != nil {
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
	archived := m.View()
	current := b.Machine.View()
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
		c, ok, err := current.Commit(f.ID, head.Revision)
		if err != nil {
			return false, err
		}
		if !ok || c.Hash != head.Hash {
			return false, nil
		}
	}
	return true, nil
}
