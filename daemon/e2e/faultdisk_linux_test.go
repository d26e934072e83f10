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
	"time"
	"unsafe"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// faultDisk is a loop-mounted filesystem that backs some of a node's directories. It can be
// shut down, filled, frozen or unmounted.
type machineDisk struct {
	f      *faults
	image  string
	kind   string            // "ext4" or "xfs"
	dir    string            // mount point of the whole filesystem
	places map[string]string // source directory of each bind mount, keyed by target
	order  []string
	there  bool
}

// newDisk creates a disk for n and bind-mounts a directory from it at each of the given empty
// directories.
func (f *faults) newMachineDisk(n *harness.Node, name, kind, size string, inodes int, places ...string) *machineDisk {
	needs(f.t, "mkfs."+kind)
	base := filepath.Join(filepath.Dir(n.Home), name)
	d := &machineDisk{f: f, image: base + ".img", kind: kind, dir: base, places: map[string]string{}, order: places}
	run(f.t, "truncate", "-s", size, d.image)
	if kind == "xfs" {
		run(f.t, "mkfs.xfs", "-q", d.image)
	} else {
		run(f.t, "mkfs.ext4", "-q", "-m", "0", "-N", fmt.Sprint(inodes), d.image)
	}
	f.disks = append(f.disks, d)
	must(f.t, os.MkdirAll(d.dir, 0o755))
	f.t.Cleanup(d.detach)
	must(f.t, d.mount())
	for i, p := range places {
		d.places[p] = filepath.Join(d.dir, fmt.Sprint(i))
		must(f.t, os.MkdirAll(d.places[p], 0o700))
		must(f.t, os.MkdirAll(p, 0o700))
		must(f.t, syscall.Mount(d.places[p], p, "", syscall.MS_BIND, ""))
	}
	syscall.Sync() // The setup must survive a simulated power loss.
	return d
}

func (d *machineDisk) mount() error {
	if out, err := exec.Command("mount", "-o", "loop", d.image, d.dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount %s: %w: %s", d.image, err, out)
	}
	d.there = true
	for p, in := range d.places {
		if err := syscall.Mount(in, p, "", syscall.MS_BIND, ""); err != nil {
			return err
		}
	}
	return nil
}

// unmount unmounts the disk once it is idle and waits until its loop device is released.
// Another mount namespace can keep the filesystem alive, in which case it would still be shut
// down when it is mounted again.
func (d *machineDisk) unmount(ctx context.Context) error {
	for _, dir := range append(slices.Clone(d.order), d.dir) {
		if err := harness.Until(ctx, "unmount "+dir, func() error { return syscall.Unmount(dir, 0) }); err != nil {
			return err
		}
	}
	d.there = false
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
func (d *machineDisk) roomy() bool {
	var st syscall.Statfs_t
	return syscall.Statfs(d.dir, &st) == nil && st.Bavail > st.Blocks/2 && st.Ffree > st.Files/2
}

// detach unmounts the disk during cleanup, whatever its state.
func (d *machineDisk) detach() {
	_ = d.freeze(false)
	for _, dir := range append(slices.Clone(d.order), d.dir) {
		_ = syscall.Unmount(dir, syscall.MNT_DETACH)
	}
}

// shutdown stops the filesystem immediately to simulate a power loss. If flush is set, it
// writes the filesystem journal first.
func (d *machineDisk) shutdown(flush bool) error {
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
func (d *machineDisk) freeze(on bool) error {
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
func (f *faults) restored(n *harness.Node) error {
	tree, err := harness.Snapshot(n.Tree)
	if err != nil {
		return err
	}
	have := map[[32]byte]bool{}
	for _, e := range tree {
		have[e.Sum] = true
	}
	f.journal.takenByCut(n.Name, have)
	return nil
}

func shutdownKinds() []faultKind {
	var out []faultKind
	for _, kind := range []string{"ext4", "xfs"} {
		out = append(out, faultKind{name: "shutdown of " + kind, want: 100, begin: func(ctx context.Context, f *faults) func(context.Context) error {
			return beginShutdowns(ctx, f, kind)
		}})
	}
	return out
}

// setupShutdowns cuts power to the disk that holds a node's folder and home directory, under
// write load. The node is the only voter, so no peer can replace lost log entries and the
// learner would detect the loss.
func beginShutdowns(ctx context.Context, f *faults, kind string) func(context.Context) error {
	var d *machineDisk
	f.cluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			d = f.newMachineDisk(n, "disk", kind, "500M", 30_000, n.Home, n.Tree)
		}
	})
	f.share(ctx)
	a := f.c.Nodes[0]
	return func(ctx context.Context) error {
		end, endOthers := f.work(false, a), f.work(true, f.c.Nodes[1:]...)
		defer end()
		defer endOthers()
		after := time.Duration(f.rnd.IntN(1500)) * time.Millisecond
		flush := f.rnd.IntN(4) == 0
		f.now.What = fmt.Sprintf("after %s", after.Round(100*time.Millisecond))
		time.Sleep(after) // Randomize when the fault occurs.
		if err := f.cutPower(ctx, a, d, flush, end); err != nil {
			return err
		}
		if err := f.first(ctx, a, "the daemon before was cut short"); err != nil {
			return err
		}
		endOthers()
		return f.rested(ctx)
	}
}

// powerCycle simulates a power loss on n and restarts it. It calls stopWriters before
// unmounting the disk.
func (f *faults) cutPower(ctx context.Context, n *harness.Node, d *machineDisk, flush bool, end func()) error {
	f.journal.down(n.Name)
	if err := d.shutdown(flush); err != nil {
		return err
	}
	if err := n.Kill(); err != nil {
		return err
	}
	end()
	if err := errors.Join(d.unmount(ctx), d.mount(), f.restored(n)); err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	f.up(n)
	return nil
}

func freezeKinds() []faultKind {
	return []faultKind{
		{name: "frozen disk of the leader", want: 50, begin: beginFreezes},
		{name: "unmounted folder", want: 50, begin: beginUnmounts},
	}
}

// failoverTimeout is how long the other nodes may take to replace a hung leader.
const anotherLeads = 20 * time.Second

func beginFreezes(ctx context.Context, f *faults) func(context.Context) error {
	disks := map[*harness.Node]*machineDisk{}
	f.cluster(ctx, 3, func(n *harness.Node) {
		disks[n] = f.newMachineDisk(n, "disk", "ext4", "1G", 60_000, n.Home, n.Tree)
	})
	f.share(ctx)
	return func(ctx context.Context) error {
		var leader *harness.Node
		if err := harness.Until(ctx, "a leader", func() error {
			if leader = f.c.Leader(ctx); leader == nil {
				return errors.New("none")
			}
			return nil
		}); err != nil {
			return err
		}
		others := slices.DeleteFunc(slices.Clone(f.c.Nodes), func(n *harness.Node) bool { return n == leader })
		end := f.work(true, others...)
		defer end()
		time.Sleep(time.Duration(f.rnd.IntN(500)) * time.Millisecond) // Randomize when the fault occurs.
		f.journal.down(leader.Name)
		said, err := os.ReadFile(leader.LogPath())
		if err != nil {
			return err
		}
		if err := disks[leader].freeze(true); err != nil {
			return err
		}
		begin := time.Now()
		if err := errors.Join(f.another(ctx, leader), disks[leader].freeze(false)); err != nil {
			return err
		}
		f.now.What = fmt.Sprintf("failover after %.0f s", time.Since(begin).Seconds())
		end()
		ended, err := f.backUp(ctx, leader, len(said))
		if err == nil && ended {
			err = f.first(ctx, leader, "the daemon before ended by itself")
		}
		if err != nil {
			return err
		}
		return f.rested(ctx)
	}
}

// waitFailover waits until all other nodes report a leader other than the hung one.
func (f *faults) another(ctx context.Context, leader *harness.Node) error {
	one, cancel := context.WithTimeout(ctx, anotherLeads)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(f.c.Nodes), func(n *harness.Node) bool { return n == leader })
	return harness.Until(one, "a leader other than "+leader.Name, func() error {
		for _, n := range others {
			ask, stop := context.WithTimeout(one, time.Second)
			st, err := n.Client().Status(ask, control.StatusRequest{})
			stop()
			if err != nil {
				return err
			}
			if st.Cluster.Leader == "" || st.Cluster.Leader == leader.Name || !st.Cluster.HasQuorum {
				return fmt.Errorf("%s reports leader %q", n.Name, st.Cluster.Leader)
			}
		}
		return f.first(one, others[0])
	})
}

// restartIfFailed restarts n if its log, from the given offset, shows that a Raft write timed
// out. Such a daemon exits, but may keep answering for a few seconds.
func (f *faults) backUp(ctx context.Context, n *harness.Node, from int) (ended bool, err error) {
	said, err := os.ReadFile(n.LogPath())
	if err != nil {
		return false, err
	}
	if strings.Contains(string(said[from:]), "raft log cannot be written") {
		if err := harness.Until(ctx, n.Name+" to exit", func() error {
			if n.Running() {
				return errors.New("still running")
			}
			return nil
		}); err != nil {
			return false, err
		}
		f.now.What += "; the old leader exited"
		if err := errors.Join(n.Kill(), n.Start(ctx)); err != nil { // Kill reaps the exited process.
			return true, err
		}
		ended = true
	}
	f.up(n)
	return ended, nil
}

func beginUnmounts(ctx context.Context, f *faults) func(context.Context) error {
	var d *machineDisk
	f.cluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			d = f.newMachineDisk(n, "disk", "ext4", "300M", 30_000, n.Tree)
		}
	})
	f.share(ctx)
	a := f.c.Nodes[0]
	return func(ctx context.Context) error {
		end, endOthers := f.work(true, a), f.work(true, f.c.Nodes[1:]...)
		defer end()
		defer endOthers()
		time.Sleep(time.Duration(f.rnd.IntN(1000)) * time.Millisecond) // Randomize when the fault occurs.
		end()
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
		if err := errors.Join(f.first(ctx, a, "not mounted"), d.mount()); err != nil {
			return err
		}
		f.up(a)
		endOthers()
		return f.rested(ctx)
	}
}
