package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// A diskLayout names the filesystems of a machine.
type diskLayout struct {
	home   string
	folder string // empty if the folder is on the home's disk
}

func (l diskLayout) String() string {
	if l.folder == "" {
		return l.home
	}
	return l.home + "+" + l.folder
}

// newImageStore mounts a filesystem for disk images below dir, and returns its path. It is XFS, where
// a clone copies an image in one instant, and it is in memory, because the images are flushed all the time.
func newImageStore(t *testing.T, dir string) string {
	memory := filepath.Join(dir, "memory")
	must(t, os.Mkdir(memory, 0o700))
	if err := syscall.Mount("none", memory, "tmpfs", 0, "size=6g"); err != nil {
		t.Skipf("cannot mount filesystems: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(memory, syscall.MNT_DETACH) })
	image := filepath.Join(memory, "images.img")
	mustRun(t, "truncate", "-s", "6G", image)
	mustRun(t, "mkfs.xfs", "-q", image)
	return attachDisk(t, image, filepath.Join(dir, "images")).dir
}

// A poweredMachine is a node whose disks can lose power, or go back to a snapshot.
type poweredMachine struct {
	*harness.Node
	disks       []*faultDisk
	hasSnapshot bool

	// mu is held while the test uses the folder, and during a fault. What the ledger says about a machine is
	// recorded under it, so that nothing from before a fault is recorded after it. It guards the fields below.
	mu                sync.Mutex
	faults, rollbacks int // so far; a rollback is also a fault
	// unacknowledged has the last version of each file that was saved here since wait last succeeded.
	unacknowledged map[string]*savedVersion
}

// newPoweredMachine puts a node that has not been initialized on new disks, whose images are in store.
func newPoweredMachine(t *testing.T, n *harness.Node, store string, layout diskLayout) *poweredMachine {
	m := &poweredMachine{Node: n, unacknowledged: map[string]*savedVersion{}}
	addDisk := func(name, filesystem string, targets ...string) {
		image := filepath.Join(store, n.Name+"-"+name)
		mustRun(t, "truncate", "-s", "4G", image)
		mustRun(t, "mkfs."+filesystem, "-q", image)
		m.disks = append(m.disks, attachDisk(t, image, filepath.Join(filepath.Dir(n.Home), name), targets...))
	}
	if layout.folder == "" {
		addDisk("system", layout.home, n.Home, n.Tree)
	} else {
		addDisk("system", layout.home, n.Home)
		addDisk("data", layout.folder, n.Tree)
	}
	t.Cleanup(func() { _ = n.Kill() }) // before the disks go
	return m
}

// freeze stops the daemon in the middle of whatever it is doing.
func (m *poweredMachine) freeze(ctx context.Context) error {
	if !m.Running() {
		return fmt.Errorf("the daemon of %s has exited", m.Name)
	}
	if err := syscall.Kill(m.PID(), syscall.SIGSTOP); err != nil {
		return err
	}
	return harness.Until(ctx, "the daemon of "+m.Name+" to stop", func() error {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", m.PID()))
		for _, thread := range threads {
			status, readErr := os.ReadFile(thread)
			if readErr == nil && !strings.Contains(string(status), "(stopped)") {
				return errors.New("a thread is still running")
			}
		}
		return err
	})
}

func (m *poweredMachine) thaw() error { return syscall.Kill(m.PID(), syscall.SIGCONT) }

// flush writes all of the page cache to the disks.
func (m *poweredMachine) flush() error {
	for _, d := range m.disks {
		dir, err := os.Open(d.dir)
		if err != nil {
			return err
		}
		if err := errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close()); err != nil {
			return fmt.Errorf("flush %q: %w", d.dir, err)
		}
	}
	return nil
}

// flushSome does what other programs may do at any time. It syncs some of the folder's directories, which
// commits the journal of ext4 and XFS, and makes Btrfs keep a part of the recent renames.
func (m *poweredMachine) flushSome(rnd *rand.Rand) error {
	candidates := []string{"", ".lockstep/kept", commonDir, phoneDir, m.Name + "/left", m.Name + "/right"}
	for range rnd.IntN(3) {
		dir, err := os.Open(treePath(m.Node, candidates[rnd.IntN(len(candidates))]))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := errors.Join(dir.Sync(), dir.Close()); err != nil {
			return err
		}
	}
	return nil
}

// saveImages copies the disks as they are, without what is only in the page cache. The daemon must be frozen.
func (m *poweredMachine) saveImages(name string) error {
	for _, d := range m.disks {
		if err := cloneFile(d.image, d.image+"."+name); err != nil {
			return fmt.Errorf("copy the disk %q: %w", d.image, err)
		}
	}
	return nil
}

func cloneFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.Create(to)
	if err != nil {
		return err
	}
	return errors.Join(unix.IoctlFileClone(int(target.Fd()), int(source.Fd())), target.Close())
}

// returnTo kills the daemon, and replaces the disks with the copies that saveImages made under name.
func (m *poweredMachine) returnTo(ctx context.Context, name string) error {
	if err := m.Kill(); err != nil {
		return err
	}
	for _, d := range m.disks {
		if err := d.unmount(ctx); err != nil {
			return err
		}
		if err := os.Rename(d.image+"."+name, d.image); err != nil {
			return err
		}
		if err := d.mount(); err != nil {
			return err
		}
	}
	return nil
}

// contents returns the hashes of the files in the folder. The caller must hold m.mu.
func (m *poweredMachine) contents() (map[[32]byte]bool, error) {
	sums := map[[32]byte]bool{}
	for range 2 { // One walk can miss a file that the daemon is giving a conflict name.
		tree, err := harness.Snapshot(m.Tree)
		if err != nil {
			return nil, fmt.Errorf("read the folder of %s: %w", m.Name, err)
		}
		for _, e := range tree {
			sums[e.Sum] = true
		}
	}
	return sums, nil
}
