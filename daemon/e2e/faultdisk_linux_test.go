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

// machineDisk is a filesystem in a file, of which directories of a node are a part. It can be
// shut down as by a power cut, filled, frozen and taken away.
type machineDisk struct {
	f      *faults
	image  string
	kind   string            // "ext4" or "xfs"
	dir    string            // where all of it is mounted
	places map[string]string // directories of it, by where else they are mounted
	order  []string
	there  bool
}

// newMachineDisk makes a disk for a node. Its directories are mounted at places, which are empty.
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
	syscall.Sync() // what is made here is older than every fault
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

// unmount takes the disk away, as umount does: not while it is used. Somebody's mount namespace may
// keep it in use after that, and a disk that was shut down would still be so when it is mounted again.
func (d *machineDisk) unmount(ctx context.Context) error {
	for _, dir := range append(slices.Clone(d.order), d.dir) {
		if err := harness.Until(ctx, "unmount "+dir, func() error { return syscall.Unmount(dir, 0) }); err != nil {
			return err
		}
	}
	d.there = false
	return harness.Until(ctx, "nobody to use "+d.image, func() error {
		devices, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
		for _, dev := range devices {
			if file, err := os.ReadFile(dev); err == nil && strings.TrimSpace(string(file)) == d.image {
				return errors.New(dev + " is its")
			}
		}
		return err
	})
}

// roomy reports whether the disk is free by half: what some rounds leave behind fills it.
func (d *machineDisk) roomy() bool {
	var st syscall.Statfs_t
	return syscall.Statfs(d.dir, &st) == nil && st.Bavail > st.Blocks/2 && st.Ffree > st.Files/2
}

// detach is for the end of a test, whatever state the disk is in.
func (d *machineDisk) detach() {
	_ = d.freeze(false)
	for _, dir := range append(slices.Clone(d.order), d.dir) {
		_ = syscall.Unmount(dir, syscall.MNT_DETACH)
	}
}

// shutdown stops the filesystem at once, as a power cut does. Its journal is written before, or not.
func (d *machineDisk) shutdown(flush bool) error {
	f, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	defer f.Close()
	const goingDown = 0x8004587d // XFS_IOC_GOINGDOWN and EXT4_IOC_SHUTDOWN
	how := uint32(2)             // without the journal
	if flush {
		how = 1
	}
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), goingDown, uintptr(unsafe.Pointer(&how))); errno != 0 {
		return fmt.Errorf("shut %s down: %w", d.dir, errno)
	}
	return nil
}

// freeze has every write to the disk wait, or lets them go on.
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

// restored takes note of what a power cut took from a node's tree before anybody else can have it.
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

// beginShutdowns: all that one of two nodes has, its folder and its home, is on a disk that loses
// what was not synced, at a random moment of everybody's work. It is the only voter: what its log
// lost nobody else could give back, and the other node would know of it.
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
		time.Sleep(after) // the random moment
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

// cutPower takes a node's power away, and gives it back. end ends its writers.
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

// anotherLeads is how long the others may take to find a leader whose disk works.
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
		time.Sleep(time.Duration(f.rnd.IntN(500)) * time.Millisecond) // the random moment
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
		f.now.What = fmt.Sprintf("another led after %.0f s", time.Since(begin).Seconds())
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

// another waits until another node leads than the one that hangs, and all but that say so.
func (f *faults) another(ctx context.Context, leader *harness.Node) error {
	one, cancel := context.WithTimeout(ctx, anotherLeads)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(f.c.Nodes), func(n *harness.Node) bool { return n == leader })
	return harness.Until(one, "another leader than "+leader.Name, func() error {
		for _, n := range others {
			ask, stop := context.WithTimeout(one, time.Second)
			st, err := n.Client().Status(ask, control.StatusRequest{})
			stop()
			if err != nil {
				return err
			}
			if st.Cluster.Leader == "" || st.Cluster.Leader == leader.Name || !st.Cluster.HasQuorum {
				return fmt.Errorf("%s says that %q leads", n.Name, st.Cluster.Leader)
			}
		}
		return f.first(one, others[0])
	})
}

// backUp starts a node whose disk hung, if it ends for that: it does where its log says, from a length
// on, that a write took too long. It may answer for some seconds more.
func (f *faults) backUp(ctx context.Context, n *harness.Node, from int) (ended bool, err error) {
	said, err := os.ReadFile(n.LogPath())
	if err != nil {
		return false, err
	}
	if strings.Contains(string(said[from:]), "raft log cannot be written") {
		if err := harness.Until(ctx, n.Name+" to end", func() error {
			if n.Running() {
				return errors.New("it runs")
			}
			return nil
		}); err != nil {
			return false, err
		}
		f.now.What += "; it had ended"
		if err := errors.Join(n.Kill(), n.Start(ctx)); err != nil { // collects it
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
		time.Sleep(time.Duration(f.rnd.IntN(1000)) * time.Millisecond) // the random moment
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
