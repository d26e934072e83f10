package rejoin

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

// keepBothNames leaves what a power loss on Btrfs can make of a rename between directories.
func keepBothNames(t *testing.T, from, to string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(from, to); err != nil {
		t.Skipf("cannot make a hard link: %v", err)
	}
}

// A rejoin is over once its key is installed. A later one must not take that key for its new one.
func TestInstalledKeyIsNotPending(t *testing.T) {
	t.Parallel()
	h := home.Dir(t.TempDir())
	installed, err := Begin(h, "the first reason")
	if err != nil {
		t.Fatal(err)
	}
	keepBothNames(t, filepath.Join(h.Path(home.NextIdentityDir), transport.KeyFile), filepath.Join(h.IdentityDir(), transport.KeyFile))
	if c := Pending(h); c != nil {
		t.Errorf("Pending() = %v after the key was installed", c)
	}
	next, err := Begin(h, "the second reason")
	if err != nil {
		t.Fatal(err)
	}
	if next.ID() == installed.ID() {
		t.Error("the next rejoin has the key that is in use")
	}
	if c := Pending(h); c == nil || c.Reason != "the second reason" {
		t.Errorf("Pending() = %v during the next rejoin", c)
	}
}

// The machine that replaces another must not inherit its backups.
func TestMoveEntriesRemovesSecondName(t *testing.T) {
	t.Parallel()
	h, archive := home.Dir(t.TempDir()), home.Dir(t.TempDir())
	backups := h.Path(home.BackupsFile)
	if err := os.WriteFile(backups, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	keepBothNames(t, backups, archive.Path(home.BackupsFile))
	if err := moveEntries(h, archive, backups); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(backups); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the old name is still there: %v", err)
	}
	if _, err := os.Lstat(archive.Path(home.BackupsFile)); err != nil {
		t.Error(err)
	}
}
