package home

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/private"
)

// Dir is the path of a node's home directory.
type Dir string

// Path returns the path of an entry in the home directory.
func (h Dir) Path(name string) string { return filepath.Join(string(h), name) }

// IdentityDir holds the node's private key.
func (h Dir) IdentityDir() string { return h.Path("identity") }

// ConfigFile is node.json; see Config.
func (h Dir) ConfigFile() string { return h.Path("node.json") }

// LockFile is locked by the daemon and records how its last run ended.
func (h Dir) LockFile() string { return api.LockPath(string(h)) }

// MetaDir holds the replicated metadata.
func (h Dir) MetaDir() string { return h.Path("meta") }

// RaftDir holds the Raft log and snapshots.
func (h Dir) RaftDir() string { return h.Path("raft") }

// LocalDir holds the local store: the file index and the proposal queue.
func (h Dir) LocalDir() string { return h.Path("local") }

// PacksDir holds the chunk packs.
func (h Dir) PacksDir() string { return h.Path("packs") }

// ClonesDir holds copy-on-write clones of synced files.
func (h Dir) ClonesDir() string { return h.Path("clones") }

// MappingsFile is folders.json, a backup of the folder roots and settings.
func (h Dir) MappingsFile() string { return h.Path("folders.json") }

// UptimeFile is uptime.json, which records how much of the time this node is available.
func (h Dir) UptimeFile() string { return h.Path("uptime.json") }

// NotifiedFile is notified.json, which records what was reported to notify_command.
func (h Dir) NotifiedFile() string { return h.Path("notified.json") }

// UITokenFile holds the secret that gives access to the web UI.
func (h Dir) UITokenFile() string { return h.Path("ui-token") }

// AddressBookFile is addresses.json, which caches the members' network addresses.
func (h Dir) AddressBookFile() string { return h.Path("addresses.json") }

// Addresses opens the address book of a node that is not running. An unreadable book counts as
// empty, because addresses are only hints.
func (h Dir) Addresses() *addrbook.Book {
	book, _ := addrbook.Open(h.AddressBookFile())
	return book
}

// IntroductionFile lists the members that the node learned from an invite, until it has the log.
func (h Dir) IntroductionFile() string { return h.Path("introduced.json") }

// QuarantineDir holds stores that were found to be corrupt.
func (h Dir) QuarantineDir() string { return h.Path("damaged") }

// SettingsFile is config.toml, which the user edits.
func (h Dir) SettingsFile() string { return config.Path(string(h)) }

// LogDir holds the logs of a daemon that runs in the background.
func (h Dir) LogDir() string { return h.Path("logs") }

// LogFile is the current log in LogDir.
func (h Dir) LogFile() string { return filepath.Join(h.LogDir(), "daemon.log") }

// CrashLogFile receives the fatal errors and stack traces of a detached daemon.
func (h Dir) CrashLogFile() string { return filepath.Join(h.LogDir(), "crash.log") }

// ScratchDir holds backups in progress and stores being deleted. It is emptied at startup.
func (h Dir) ScratchDir() string { return h.Path("backing-up") }

// RestoreDir holds a backup while it is being restored.
func (h Dir) RestoreDir() string { return h.Path("restoring") }

// Create creates the directory and makes it private to the user. It fails if the directory
// already contains a node or unrelated files.
func (h Dir) Create() error {
	if err := os.MkdirAll(string(h), 0o700); err != nil {
		return fmt.Errorf("create home directory: %w; choose another one with --home", err)
	}
	if _, err := os.Lstat(h.ConfigFile()); err == nil {
		if _, err := h.LoadConfig(); errors.Is(err, ErrOldFormat) {
			return err
		}
		return fmt.Errorf("%s already contains a node; run `lockstep daemon`, or choose another directory with --home", h)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read home directory: %w", err)
	}
	if err := h.checkUnused(); err != nil {
		return err
	}
	// MkdirAll does not change the mode of an existing directory.
	if err := private.Restrict(string(h)); err != nil {
		return fmt.Errorf("make home directory private: %w", err)
	}
	return nil
}

// checkUnused rejects a directory that contains unrelated files, so that Create never changes
// the permissions of a directory such as /tmp.
func (h Dir) checkUnused() error {
	names, err := os.ReadDir(string(h))
	if err != nil {
		return fmt.Errorf("read home directory: %w", err)
	}
	for _, n := range names {
		switch h.Path(n.Name()) {
		case h.IdentityDir(), h.ConfigFile(), h.LockFile(), h.MetaDir(), h.RaftDir(), h.LocalDir(), h.PacksDir(), h.ClonesDir(), h.MappingsFile(), h.AddressBookFile(), h.UptimeFile(), h.NotifiedFile(), h.UITokenFile(), h.RemotesFile(), h.QuarantineDir(), h.SettingsFile(), h.LogDir(), h.Path("lost+found"):
		case h.RestoreDir():
			return fmt.Errorf("%s contains a partly restored backup; run `lockstep restore-backup` or `lockstep remote recover` again, or remove the directory", h)
		default:
			if atomicfile.IsTemp(n.Name()) {
				continue // left by an interrupted attempt
			}
			return fmt.Errorf("%s is not empty (it contains %q); choose an empty or new directory with --home", h, n.Name())
		}
	}
	return nil
}

// NextIdentityDir holds the new key during a rejoin.
func (h Dir) NextIdentityDir() string { return h.Path(nextIdentityName) }

// ErrLocked means that another process holds the lock.
var ErrLocked = errors.New("another daemon is using this home directory")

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

// Locked reports whether the lock is held. If it is free, Locked holds it for a moment.
func (h Dir) Locked() (bool, error) {
	l := flock.New(h.LockFile(), flock.SetFlag(os.O_RDONLY))
	free, err := l.TryRLock()
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("check the home directory's lock: %w", err)
	}
	return !free, l.Unlock()
}

// LockExisting is like Lock, but first checks for ErrNoNode and ErrOldFormat.
func (h Dir) LockExisting() (func(), error) {
	if _, err := h.LoadConfig(); errors.Is(err, ErrNoNode) || errors.Is(err, ErrOldFormat) {
		return nil, err
	}
	return h.Lock()
}

// RemoveStore deletes a store. It first moves the store to ScratchDir, because a crash would
// otherwise leave a partial store that looks corrupt.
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

// ClearScratch removes the leftovers of interrupted backups and restores.
func (h Dir) ClearScratch() error {
	if err := os.RemoveAll(h.ScratchDir()); err != nil {
		return fmt.Errorf("remove temporary backup files: %w", err)
	}
	return h.ClearRestore()
}

// ClearRestore removes RestoreDir. If the restore was interrupted before it wrote
// node.json, the parts it had already installed are removed too.
func (h Dir) ClearRestore() error {
	if _, err := os.Lstat(h.RestoreDir()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, err := os.Lstat(h.ConfigFile()); errors.Is(err, fs.ErrNotExist) {

		for _, p := range append(h.Branches(), h.IdentityDir(), h.NextIdentityDir(), h.Path(recoveringName), h.MetaDir(), h.LocalDir(), h.PacksDir(),
			h.RemotesFile(), h.RemotesDir(), h.PendingFoldersFile(), h.BucketRecoveryFile()) {
			if err := os.RemoveAll(p); err != nil {
				return fmt.Errorf("clean up earlier restore: %w", err)
			}
		}
	}
	if err := os.RemoveAll(h.RestoreDir()); err != nil {
		return fmt.Errorf("clean up earlier restore: %w", err)
	}
	return atomicfile.SyncDir(string(h))
}
