package home

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/gofrs/flock"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/wire"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/atomicfile"
	"github.com/lockstep-sync/lockstep/internal/private"
)

// Addresses opens the address book of a node that is not running. An unreadable book counts as
// empty, because addresses are only hints.
func (h Dir) Addresses() *addrbook.Book {
	book, _ := addrbook.Open(h.AddressBookFile())
	return book
}

// Create creates the directory and makes it private to the user. It fails if the directory
// already contains a node or unrelated files.
func (h Dir) Create() error {
	if err := os.MkdirAll(string(h), 0o700); err != nil {
		return api.Failf("create home directory: %w", err).
			WithActions(action.TerminalAdvice("choose an empty or new directory with --home"))
	}
	if _, err := os.Lstat(h.ConfigFile()); err == nil {
		if err := h.CheckFormat(); err != nil {
			return err
		}
		return api.Failf("%s is already set up", h).
			WithActions(action.TerminalAdvice("run `lockstep service daemon`, or choose another directory with --home"))
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read home directory: %w", err)
	}
	if err := checkUnused(h); err != nil {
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
func checkUnused(h Dir) error {
	entries, err := os.ReadDir(string(h))
	if err != nil {
		return fmt.Errorf("read home directory: %w", err)
	}
	if slices.ContainsFunc(entries, h.isPreviousHome) {
		return nil // Its node has left a cluster.
	}
	related := []string{
		h.IdentityDir(), h.ConfigFile(), h.SettingsFile(), h.LockFile(), h.AddressBookFile(),
		h.MetaDir(), h.RaftDir(), h.LocalDir(), h.PacksDir(), h.ClonesDir(), h.ReadCacheDir(), h.QuarantineDir(),
		h.Path(MappingsFile), h.Path(UptimeFile), h.Path(AlertsFile), h.Path(NotifiedFile), h.Path(UITokenFile),
		h.Path(ShownFile), h.Path(SSHKeyFile), h.Path(JoinedFile), h.Path(UICertificateFile),
		h.Path(BackupsFile), h.Path(AnnexDir), h.Path(LogDir), h.ScratchDir(), h.Path("lost+found"), h.Path(PauseFile),
		h.Path(SharesDir), h.Path(RemovedSharesDir), h.Path(MountsDir), h.Path(RelayDir), h.Path(UploadsDir),
		h.DownloadDir(), h.Path(StoppedFile), h.Path(TitleFile),
	}
	for _, entry := range entries {
		path := h.Path(entry.Name())
		switch {
		case slices.Contains(related, path):
		case wire.IsSocketFile(entry.Name()): // of a daemon that waits to be set up
		case atomicfile.IsTemp(entry.Name()): // left by an interrupted attempt
		case path == h.RestoreDir():
			return api.Failf("%s contains a partly restored backup", h).
				WithActions(action.TerminalAdvice("run `lockstep backup recover` again, or remove the directory"))
		default:
			return api.Failf("%s is not empty (it contains %q)", h, entry.Name()).
				WithActions(action.TerminalAdvice("choose an empty or new directory with --home"))
		}
	}
	return nil
}

// isPreviousHome reports whether an entry of h is the home directory of an earlier node.
func (h Dir) isPreviousHome(entry fs.DirEntry) bool {
	if !strings.HasPrefix(entry.Name(), PreviousPrefix) {
		return false
	}
	_, err := Dir(h.Path(entry.Name())).LoadConfig()
	return err == nil
}

// ErrLocked means that another process holds the lock.
var ErrLocked = errors.New("another daemon is using this home directory")

// Lock takes the advisory lock that allows one daemon per home directory. It
// returns ErrLocked if another process holds it. The operating system releases
// the lock when the process exits.
//
// Whatever changes a home takes the lock first, so this is also where a home of an earlier release is raised to
// level.Floor.
func (h Dir) Lock() (release func(), err error) {
	l := flock.New(h.LockFile(), flock.SetFlag(os.O_RDWR|os.O_CREATE), flock.SetPermissions(0o600))
	locked, err := l.TryLock()
	if err != nil {
		return nil, fmt.Errorf("lock home directory: %w", err)
	}
	if !locked {
		return nil, api.Failf("%w: %s", ErrLocked, h).
			WithActions(action.TerminalAdvice("stop it first, or choose another directory with --home"))
	}
	if err := h.raiseToFloor(); err != nil {
		return nil, errors.Join(err, l.Unlock())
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

// LockExisting is like Lock, but first checks for ErrNoNode and calls CheckFormat.
func (h Dir) LockExisting() (func(), error) {
	if _, err := h.LoadConfig(); errors.Is(err, ErrNoNode) {
		return nil, err
	}
	if err := h.CheckFormat(); err != nil {
		return nil, err
	}
	return h.Lock()
}
