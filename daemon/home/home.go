package home

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/lockstep-sync/lockstep/daemon/config"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
)

// home is the directory that holds everything a node owns.
type Dir string

func (h Dir) Path(name string) string { return filepath.Join(string(h), name) }

func (h Dir) IdentityDir() string   { return h.Path("identity") }
func (h Dir) ConfigFile() string    { return h.Path("node.json") }
func (h Dir) LockFile() string      { return control.LockPath(string(h)) }
func (h Dir) MetaDir() string       { return h.Path("meta") }
func (h Dir) RaftDir() string       { return h.Path("raft") }
func (h Dir) LocalDir() string      { return h.Path("local") }
func (h Dir) PacksDir() string      { return h.Path("packs") }
func (h Dir) ClonesDir() string     { return h.Path("clones") }
func (h Dir) MappingsFile() string  { return h.Path("folders.json") }
func (h Dir) QuarantineDir() string { return h.Path("damaged") }
func (h Dir) SettingsFile() string  { return config.Path(string(h)) }

// backups holds what backups under way need; restoring what a restore of one has so far.
func (h Dir) ScratchDir() string { return h.Path("backing-up") }
func (h Dir) RestoreDir() string { return h.Path("restoring") }

// create makes an empty home, or says that one is there.
func (h Dir) Create() error {
	if err := os.MkdirAll(string(h), 0o700); err != nil {
		return fmt.Errorf("make the home: %w; choose another with --home", err)
	}
	if _, err := os.Lstat(h.ConfigFile()); err == nil {
		return fmt.Errorf("a node is in %s already; run `lockstep daemon`, or choose another home with --home", h)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("look into the home: %w", err)
	}
	if err := h.own(); err != nil {
		return err
	}
	// A home that was there already may be open to others.
	if err := os.Chmod(string(h), 0o700); err != nil {
		return fmt.Errorf("close the home to others: %w", err)
	}
	return nil
}

// own refuses a directory that holds something else than a node's: closing it to
// others, and filling it, would be done to whatever it is, /tmp say.
func (h Dir) own() error {
	names, err := os.ReadDir(string(h))
	if err != nil {
		return fmt.Errorf("look into the home: %w", err)
	}
	for _, n := range names {
		switch h.Path(n.Name()) {
		case h.IdentityDir(), h.ConfigFile(), h.LockFile(), h.MetaDir(), h.RaftDir(), h.LocalDir(), h.PacksDir(), h.ClonesDir(), h.MappingsFile(), h.QuarantineDir(), h.SettingsFile(), h.Path("lost+found"):
		case h.RestoreDir():
			return fmt.Errorf("%s holds a part of what was restored from a backup: run that `lockstep restore-backup` again, or remove the directory", h)
		default:
			if atomicfile.IsTemp(n.Name()) {
				continue // of an attempt that was cut short
			}
			return fmt.Errorf("%s holds other things (%q): choose an empty or a new directory with --home", h, n.Name())
		}
	}
	return nil
}

func (h Dir) NextIdentityDir() string { return h.Path(nextName) }

var ErrLocked = errors.New("another daemon runs on this home")

// Lock takes the advisory lock that allows one daemon per home directory. It
// returns ErrLocked if another process holds it. The operating system releases
// the lock when the process exits.
func (h Dir) Lock() (release func(), err error) {
	l := flock.New(h.LockFile(), flock.SetFlag(os.O_RDWR|os.O_CREATE), flock.SetPermissions(0o600))
	locked, err := l.TryLock()
	if err != nil {
		return nil, fmt.Errorf("lock home directory: %w", err)
	}
	if !locked {
		return nil, fmt.Errorf("%w: %s; stop it first, or choose another directory with --home", ErrLocked, h)
	}
	return func() { _ = l.Unlock() }, nil
}

// lockIfThere locks the home, if there is one to lock.
func (h Dir) LockExisting() (func(), error) {
	if _, err := h.LoadConfig(); errors.Is(err, ErrNoNode) {
		return nil, err
	}
	return h.Lock()
}

// drop removes a directory of the home, by way of one that each start empties: half of a store counts as damaged.
func (h Dir) RemoveStore(dir string) error {
	if err := os.MkdirAll(h.ScratchDir(), 0o700); err != nil {
		return err
	}
	to := filepath.Join(h.ScratchDir(), filepath.Base(dir))
	if err := os.Rename(dir, to); err != nil {
		return err
	}
	return os.RemoveAll(to)
}

// clearBackups removes what a backup has left that a kill has interrupted: its links keep
// disk space. A restore that was done as the process ended is done.
func (h Dir) ClearScratch() error {
	if err := os.RemoveAll(h.ScratchDir()); err != nil {
		return fmt.Errorf("remove what a backup left: %w", err)
	}
	return h.ClearRestore()
}

// clearRestore removes what a restore has left that was cut short. Without its directory
// nothing here is of one; with node.json it was done.
func (h Dir) ClearRestore() error {
	if _, err := os.Lstat(h.RestoreDir()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, err := os.Lstat(h.ConfigFile()); errors.Is(err, fs.ErrNotExist) {
		branches, _ := filepath.Glob(h.Path(BranchPrefix) + "*") // the pattern is good
		for _, p := range append(branches, h.IdentityDir(), h.NextIdentityDir(), h.Path(aloneName), h.MetaDir(), h.LocalDir(), h.PacksDir()) {
			if err := os.RemoveAll(p); err != nil {
				return fmt.Errorf("remove what an earlier restore left: %w", err)
			}
		}
	}
	if err := os.RemoveAll(h.RestoreDir()); err != nil {
		return fmt.Errorf("remove what an earlier restore left: %w", err)
	}
	return atomicfile.SyncDir(string(h))
}
