package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// faultDisk is a loop-mounted filesystem that backs some of a node's directories. It can be
// shut down, filled, frozen or unmounted.
type faultDisk struct {
	image   string
	dir     string            // mount point of the whole filesystem
	binds   map[string]string // source directory of each bind mount, keyed by target
	order   []string
	mounted bool
}

// newDisk creates a disk for n and bind-mounts a directory from it at each of the given empty
// directories.
func (f *faultRunner) newDisk(n *harness.Node, name, kind, size string, inodes int, targets ...string) *faultDisk {
	requirePrograms(f.t, "mkfs."+kind)
	base := filepath.Join(filepath.Dir(n.Home), name)
	image := base + ".img"
	mustRun(f.t, "truncate", "-s", size, image)
	if kind == "xfs" {
		mustRun(f.t, "mkfs.xfs", "-q", image)
	} else {
		mustRun(f.t, "mkfs.ext4", "-q", "-m", "0", "-N", fmt.Sprint(inodes), image)
	}
	d := attachDisk(f.t, image, base, targets...)
	f.disks = append(f.disks, d)
	syscall.Sync() // The setup must survive a simulated power loss.
	return d
}

// attachDisk mounts an image at dir until the test ends, and bind-mounts a new directory from it at each target.
func attachDisk(t *testing.T, image, dir string, targets ...string) *faultDisk {
	d := &faultDisk{image: image, dir: dir, binds: map[string]string{}, order: targets}
	must(t, os.MkdirAll(d.dir, 0o755))
	t.Cleanup(d.detach)
	must(t, d.mount())
	for i, p := range targets {
		d.binds[p] = filepath.Join(d.dir, fmt.Sprint(i))
		must(t, os.MkdirAll(d.binds[p], 0o700))
		must(t, os.MkdirAll(p, 0o700))
		must(t, syscall.Mount(d.binds[p], p, "", syscall.MS_BIND, ""))
	}
	return d
}

func (d *faultDisk) mount() error {
	if out, err := exec.Command("mount", "-o", "loop", d.image, d.dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount %s: %w: %s", d.image, err, out)
	}
	d.mounted = true
	for p, in := range d.binds {
		if err := syscall.Mount(in, p, "", syscall.MS_BIND, ""); err != nil {
			return err
		}
	}
	return nil
}

// unmount unmounts the disk once it is idle and waits until its loop device is released.
// Another mount namespace can keep the filesystem alive, in which case it would still be shut
// down when it is mounted again.
func (d *faultDisk) unmount(ctx context.Context) error {
	for _, dir := range append(slices.Clone(d.order), d.dir) {
		if err := harness.Until(ctx, "unmount "+dir, func() error { return syscall.Unmount(dir, 0) }); err != nil {
			return err
		}
	}
	d.mounted = false
	return harness.Until(ctx, "the release of "+d.image, func() error {
		devices, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
		for _, dev := range devices {
			if file, err := os.ReadFile(dev); err == nil && strings.TrimSpace(string(file)) == d.image {
				return errors.New(dev + " is still attached")
			}
		}
		return err
	})
}

// halfFree reports whether more than half of the disk's blocks and inodes are free.
func (d *faultDisk) halfFree() bool {
	var st syscall.Statfs_t
	return syscall.Statfs(d.dir, &st) == nil && st.Bavail > st.Blocks/2 && st.Ffree > st.Files/2
}

// detach unmounts the disk during cleanup, whatever its state.
func (d *faultDisk) detach() {
	_ = d.freeze(false)
	for _, dir := range append(slices.Clone(d.order), d.dir) {
		_ = syscall.Unmount(dir, syscall.MNT_DETACH)
	}
}

// shutdown stops the filesystem immediately to simulate a power loss. If flush is set, it
// writes the filesystem journal first.
func (d *faultDisk) shutdown(flush bool) error {
	f, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	defer f.Close()
	const goingDown = 0x8004587d // XFS_IOC_GOINGDOWN and EXT4_IOC_SHUTDOWN
	how := uint32(2)             // Do not flush the journal.
	if flush {
		how = 1
	}
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), goingDown, uintptr(unsafe.Pointer(&how))); errno != 0 {
		return fmt.Errorf("shut %s down: %w", d.dir, errno)
	}
	return nil
}

// freeze blocks or unblocks all writes to the disk.
func (d *faultDisk) freeze(on bool) error {
	f, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	defer f.Close()
	const freeze, thaw = 0xc0045877, 0xc0045878 // FIFREEZE, FITHAW
	what := uintptr(thaw)
	if on {
		what = freeze
	}
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), what, 0); errno != 0 {
		return fmt.Errorf("freeze %s (%v): %w", d.dir, on, errno)
	}
	return nil
}

// recordPowerLoss updates the journal with the contents that survived a power loss on n. Call
// it before restarting n.
func (f *faultRunner) recordPowerLoss(n *harness.Node) error {
	tree, err := harness.Snapshot(n.Tree)
	if err != nil {
		return err
	}
	have := map[[32]byte]bool{}
	for _, e := range tree {
		have[e.Sum] = true
	}
	f.journal.recordPowerLoss(n.Name, have)
	return nil
}

func shutdownKinds() []faultKind {
	var out []faultKind
	for _, kind := range []string{"ext4", "xfs"} {
		out = append(out, faultKind{name: "shutdown of " + kind, want: 100, setup: func(ctx context.Context, f *faultRunner) func(context.Context) error {
			return setupShutdowns(ctx, f, kind)
		}})
	}
	return out
}

// setupShutdowns cuts power to the disk that holds a node's folder and home directory, under
// write load. The node is the only voter, so no peer can replace lost log entries and the
// learner would detect the loss.
func setupShutdowns(ctx context.Context, f *faultRunner, kind string) func(context.Context) error {
	var d *faultDisk
	f.startCluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			d = f.newDisk(n, "disk", kind, "500M", 30_000, n.Home, n.Tree)
		}
	})
	f.share(ctx)
	a := f.c.Nodes[0]
	return func(ctx context.Context) error {
		stopWriters, stopPeers := f.startWriters(false, a), f.startWriters(true, f.c.Nodes[1:]...)
		defer stopWriters()
		defer stopPeers()
		after := time.Duration(f.rnd.IntN(1500)) * time.Millisecond
		flush := f.rnd.IntN(4) == 0
		f.current.What = fmt.Sprintf("after %s", after.Round(100*time.Millisecond))
		time.Sleep(after) // Randomize when the fault occurs.
		if err := f.powerCycle(ctx, a, d, flush, stopWriters); err != nil {
			return err
		}
		if err := f.checkStatus(ctx, a, "the previous daemon was interrupted by a power loss"); err != nil {
			return err
		}
		stopPeers()
		return f.finishRound(ctx)
	}
}

// powerCycle simulates a power loss on n and restarts it. It calls stopWriters before
// unmounting the disk.
func (f *faultRunner) powerCycle(ctx context.Context, n *harness.Node, d *faultDisk, flush bool, stopWriters func()) error {
	f.journal.down(n.Name)
	if err := d.shutdown(flush); err != nil {
		return err
	}
	if err := n.Kill(); err != nil {
		return err
	}
	stopWriters()
	if err := errors.Join(d.unmount(ctx), d.mount(), f.recordPowerLoss(n)); err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	f.started(n)
	return nil
}

func freezeKinds() []faultKind {
	return []faultKind{
		{name: "frozen disk of the leader", want: 50, setup: setupFreezes},
		{name: "unmounted folder", want: 50, setup: setupUnmounts},
	}
}

// failoverTimeout is how long the other nodes may take to replace a hung leader.
const failoverTimeout = 20 * time.Second

func setupFreezes(ctx context.Context, f *faultRunner) func(context.Context) error {
	disks := map[*harness.Node]*faultDisk{}
	f.startCluster(ctx, 3, func(n *harness.Node) {
		disks[n] = f.newDisk(n, "disk", "ext4", "1G", 60_000, n.Home, n.Tree)
	})
	f.share(ctx)
	return func(ctx context.Context) error {
		var leader *harness.Node
		if err := harness.Until(ctx, "a leader", func() error {
			if leader = f.c.Leader(ctx); leader == nil {
				return errors.New("no leader")
			}
			return nil
		}); err != nil {
			return err
		}
		others := slices.DeleteFunc(slices.Clone(f.c.Nodes), func(n *harness.Node) bool { return n == leader })
		stopWriters := f.startWriters(true, others...)
		defer stopWriters()
		time.Sleep(time.Duration(f.rnd.IntN(500)) * time.Millisecond) // Randomize when the fault occurs.
		f.journal.down(leader.Name)
		log, err := os.ReadFile(leader.LogPath())
		if err != nil {
			return err
		}
		if err := disks[leader].freeze(true); err != nil {
			return err
		}
		start := time.Now()
		if err := errors.Join(f.waitFailover(ctx, leader), disks[leader].freeze(false)); err != nil {
			return err
		}
		f.current.What = fmt.Sprintf("failover after %.0f s", time.Since(start).Seconds())
		stopWriters()
		exited, err := f.restartIfFailed(ctx, leader, len(log))
		if err == nil && exited {
			err = f.checkStatus(ctx, leader, "the previous daemon stopped with an error")
		}
		if err != nil {
			return err
		}
		return f.finishRound(ctx)
	}
}

// waitFailover waits until all other nodes report a leader other than the hung one.
func (f *faultRunner) waitFailover(ctx context.Context, leader *harness.Node) error {
	waitCtx, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(f.c.Nodes), func(n *harness.Node) bool { return n == leader })
	return harness.Until(waitCtx, "a leader other than "+leader.Name, func() error {
		for _, n := range others {
			callCtx, stop := context.WithTimeout(waitCtx, time.Second)
			st, err := api.OpStatus.Call(callCtx, n.Client(), api.StatusRequest{})
			stop()
			if err != nil {
				return err
			}
			if st.Cluster.Leader == "" || st.Cluster.Leader == leader.Name || !st.Cluster.HasQuorum {
				return fmt.Errorf("%s reports leader %q", n.Name, st.Cluster.Leader)
			}
		}
		return f.checkStatus(waitCtx, others[0])
	})
}

// restartIfFailed restarts n if its log, from the given offset, shows that a Raft write timed
// out. Such a daemon exits, but may keep answering for a few seconds.
func (f *faultRunner) restartIfFailed(ctx context.Context, n *harness.Node, from int) (exited bool, err error) {
	log, err := os.ReadFile(n.LogPath())
	if err != nil {
		return false, err
	}
	if strings.Contains(string(log[from:]), "raft log cannot be written") {
		if err := waitExit(ctx, n); err != nil {
			return false, err
		}
		f.current.What += "; the old leader exited"
		if err := errors.Join(n.Kill(), n.Start(ctx)); err != nil { // Kill reaps the exited process.
			return true, err
		}
		exited = true
	}
	f.started(n)
	return exited, nil
}

func setupUnmounts(ctx context.Context, f *faultRunner) func(context.Context) error {
	var d *faultDisk
	f.startCluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			d = f.newDisk(n, "disk", "ext4", "300M", 30_000, n.Tree)
		}
	})
	f.share(ctx)
	a := f.c.Nodes[0]
	return func(ctx context.Context) error {
		stopWriters, stopPeers := f.startWriters(true, a), f.startWriters(true, f.c.Nodes[1:]...)
		defer stopWriters()
		defer stopPeers()
		time.Sleep(time.Duration(f.rnd.IntN(1000)) * time.Millisecond) // Randomize when the fault occurs.
		stopWriters()
		f.journal.down(a.Name)
		if err := d.unmount(ctx); err != nil {
			return err
		}
		if err := harness.Until(ctx, "the folder to halt", func() error {
			st, err := a.Folder(ctx, folderName)
			if err == nil && st.State != "halted" {
				err = fmt.Errorf("state %s", st.State)
			}
			return err
		}); err != nil {
			return err
		}
		if err := errors.Join(f.checkStatus(ctx, a, "not mounted"), d.mount()); err != nil {
			return err
		}
		f.started(a)
		stopPeers()
		return f.finishRound(ctx)
	}
}
