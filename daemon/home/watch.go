package home

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/lockstep-sync/lockstep/internal/ctxutil"
)

// watchInterval is how often a Watch looks at the home directory.
const watchInterval = 2 * time.Second

// ErrLost means that the home directory of a running daemon, or a store in it, is no longer the one that it opened.
var ErrLost = errors.New("was deleted, moved or replaced")

// A Watch notices when a home directory is lost under its daemon. The stores would not notice. They go on writing to
// the files that they have open, so the daemon would confirm saves that vanish when it exits.
type Watch struct {
	home Dir
	// lock stays open, so that no new file can be given its inode number.
	lock *os.File
}

// Watch returns a Watch, which must be closed. The caller must hold the lock.
func (h Dir) Watch() (*Watch, error) {
	lock, err := os.Open(h.LockFile())
	if err != nil {
		return nil, fmt.Errorf("watch home directory: %w", err)
	}
	return &Watch{home: h, lock: lock}, nil
}

// Close ends the watch.
func (w *Watch) Close() error { return w.lock.Close() }

// Check returns an error that wraps ErrLost if the home directory is not the one that was locked, or lacks one of the
// given paths. It ignores other failures, which may pass, and which the stores report.
func (w *Watch) Check(paths ...string) error {
	for _, path := range paths {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			return w.lost()
		}
	}
	present, err := os.Stat(w.home.LockFile())
	if errors.Is(err, fs.ErrNotExist) {
		return w.lost()
	}
	locked, lockedErr := w.lock.Stat()
	if err == nil && lockedErr == nil && !os.SameFile(locked, present) {
		return w.lost()
	}
	return nil
}

func (w *Watch) lost() error {
	return fmt.Errorf("stopped because the home directory %s, or a part of it, %w; the files in your folders are "+
		"untouched, but this machine's history may be lost; put the directory back, "+
		"or else join your other machines again or recover from a backup", w.home, ErrLost)
}

// AwaitLoss returns an error as soon as Check does for the stores, which must be open. It returns nil when ctx is done.
func (w *Watch) AwaitLoss(ctx context.Context) error {
	h := w.home
	for ctxutil.Sleep(ctx, watchInterval) == nil {
		if err := w.Check(h.RaftDir(), h.MetaDir(), h.LocalDir(), h.PacksDir()); err != nil {
			return err
		}
	}
	return nil
}
