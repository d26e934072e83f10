package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// fullPlace is what is alone on the disk that gets full.
type fullPlace struct {
	name string
	dir  func(*harness.Node) string
	// noInodes takes the disk's inodes and has the daemon need one, which it rarely does there; nil: it does all the time.
	noInodes func(context.Context, *faults, *harness.Node, *machineDisk) error
	// says is what only a status after noInodes has.
	says string
}

func fullKinds() []faultKind {
	places := []fullPlace{
		{name: "folder", dir: func(n *harness.Node) string { return n.Tree }},
		{name: "chunks", dir: func(n *harness.Node) string { return filepath.Join(n.Home, "packs") }, noInodes: needPack, says: "make pack"},
		{name: "raft's data", dir: func(n *harness.Node) string { return filepath.Join(n.Home, "raft") }, noInodes: needSnapshot, says: noSnapshot},
	}
	var out []faultKind
	for _, what := range []string{"space", "inodes"} {
		for _, p := range places {
			out = append(out, faultKind{name: fmt.Sprintf("no %s for the %s", what, p.name), want: 50, begin: func(ctx context.Context, f *faults) func(context.Context) error {
				return beginFull(ctx, f, what, p)
			}})
		}
	}
	return out
}

func beginFull(ctx context.Context, f *faults, what string, p fullPlace) func(context.Context) error {
	var d *machineDisk
	if what == "space" {
		p.noInodes, p.says = nil, ""
	}
	f.cluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			d = f.newMachineDisk(n, "disk", "ext4", "300M", 6000, p.dir(n))
		} else if p.says == noSnapshot {
			must(f.t, firstSnapshot(ctx, f.c.Nodes[0]))
		}
	})
	f.share(ctx)
	a := f.c.Nodes[0]
	return func(ctx context.Context) error {
		end := f.work(p.name != "folder", a)
		defer end()
		endOthers := f.work(true, f.c.Nodes[1:]...)
		defer endOthers()
		time.Sleep(time.Duration(f.rnd.IntN(300)) * time.Millisecond) // the random moment
		if p.name == "chunks" {
			// There is no room to keep what a user writes over meanwhile.
			f.journal.down(a.Name)
		}
		fill := func() error { return d.fill(what) }
		if p.noInodes != nil {
			fill = func() error { return p.noInodes(ctx, f, a, d) }
		}
		if err := fill(); err != nil {
			return err
		}
		notice, missed := f.saysFull(ctx, a, p.says)
		if missed == nil {
			says := []string{"a disk is full;|a disk here is full:|no space left on device"} // a disk without inodes has none either, says the system
			if p.says != "" {
				says = append(says, p.says)
			}
			if err := f.first(ctx, a, says...); err != nil {
				return err
			}
			f.now.Status = strings.TrimPrefix(notice+" / ", " / ") + f.now.Status
		} else if missed != errMissed {
			return missed
		}
		end()
		endOthers()
		if err := os.RemoveAll(filepath.Join(d.dir, "fill")); err != nil {
			return err
		}
		// It goes on by itself, later and later the more often a disk is full. Few users wait; needPack has done so.
		if st, err := a.Folder(ctx, folderName); !a.Running() || err != nil || st.State == control.StateHalted && (p.noInodes != nil || f.rnd.IntN(10) > 0) {
			f.journal.down(a.Name)
			if err := errors.Join(a.Kill(), a.Start(ctx)); err != nil {
				return err
			}
		}
		f.up(a)
		f.look(ctx, a)
		if err := f.rested(ctx); err != nil {
			return err
		}
		if err := f.saysNothing(ctx, a); err != nil {
			return err
		}
		return missed
	}
}

// fullTime is how long a node may need nothing of a full disk before the fault counts as missed: a folder that
// has halted is tried again after some seconds.
const fullTime = 20 * time.Second

// saysFull waits until a node says that a disk is full, in certain words, or ends for it. It returns errMissed if it does
// not. notice is where it says so of the node, not of the folder.
func (f *faults) saysFull(ctx context.Context, n *harness.Node, words string) (notice string, err error) {
	one, cancel := context.WithTimeout(ctx, fullTime)
	defer cancel()
	err = harness.Until(one, "the disk to be needed", func() error {
		if !n.Running() {
			f.now.What = "the daemon ended"
			return nil
		}
		st, err := n.Client().Status(one, control.StatusRequest{})
		if err != nil {
			return err
		}
		has := func(s string) bool { return strings.Contains(s, words) }
		if i := slices.IndexFunc(st.Notices, has); words != "" && i >= 0 { // without words they may be of anything
			notice = st.Notices[i]
			return nil
		}
		var said []string
		for _, s := range st.Folders {
			if s.State == control.StateHalted || len(s.Blocked) > 0 || s.Error != "" {
				said = append(said, s.Summary+s.Error)
			}
		}
		if !slices.ContainsFunc(said, has) {
			return fmt.Errorf("it says %q", said)
		}
		return nil
	})
	if err != nil && one.Err() != nil && ctx.Err() == nil {
		f.now.What = "nothing was needed"
		return "", errMissed
	}
	return notice, err
}

// saysNothing waits until a node's status says no more that something cannot be written.
func (f *faults) saysNothing(ctx context.Context, n *harness.Node) error {
	return harness.Until(ctx, "a status without a full disk", func() error {
		st, err := n.Client().Status(ctx, control.StatusRequest{})
		if i := slices.IndexFunc(st.Notices, func(s string) bool { return strings.Contains(s, noSnapshot) }); i >= 0 {
			err = errors.New(st.Notices[i])
		}
		return err
	})
}

// needPack has a daemon begin a pack on a disk without inodes: a pack takes no more records after a write
// to it has failed. So there is no space either, until that has happened, or the next pack is missed already.
func needPack(ctx context.Context, f *faults, n *harness.Node, d *machineDisk) error {
	if err := errors.Join(d.fill("inodes"), d.fill("space")); err != nil {
		return err
	}
	if _, err := f.saysFull(ctx, n, ` pack "`); err != nil && err != errMissed {
		return err
	}
	files, err := filepath.Glob(filepath.Join(d.dir, "fill", "*"))
	for _, name := range files {
		err = errors.Join(err, os.Truncate(name, 0))
	}
	return err
}

// noSnapshot is what status says while a snapshot is due and cannot be taken.
const noSnapshot = "no snapshot of the history can be taken"

// firstSnapshot has the only node of a cluster take a snapshot, long before its log is large enough: one whose log is
// gone makes a new one behind a snapshot of what it knows.
func firstSnapshot(ctx context.Context, n *harness.Node) error {
	if err := errors.Join(n.Stop(ctx), os.Remove(filepath.Join(n.Home, "raft/log")), n.Start(ctx)); err != nil {
		return err
	}
	return harness.Until(ctx, "a cluster of one node", func() error {
		st, err := n.Client().Status(ctx, control.StatusRequest{})
		if err == nil && (st.Cluster.Halted || !st.Cluster.HasQuorum) {
			err = errors.New(st.Cluster.Notice)
		}
		return err
	})
}

// needSnapshot has a daemon take a snapshot on a disk without inodes: the newest one turns out to be damaged
// when it starts.
func needSnapshot(ctx context.Context, f *faults, n *harness.Node, d *machineDisk) error {
	f.journal.down(n.Name)
	if err := n.Kill(); err != nil {
		return err
	}
	tables, err := filepath.Glob(filepath.Join(n.Home, "raft/snapshots/snap-*/state/*.sst"))
	if err != nil || len(tables) == 0 {
		return fmt.Errorf("no snapshot to damage: %v", err)
	}
	newest := slices.Max(tables) // their names begin with the index
	if err := errors.Join(os.Truncate(newest, 1), d.fill("inodes"), n.Start(ctx)); err != nil {
		return err
	}
	f.up(n)
	return nil
}

// look has a node look at its disk, and at what is blocked there, at once: `wait` does that.
func (f *faults) look(ctx context.Context, n *harness.Node) {
	_, _ = n.Client().Wait(ctx, control.WaitRequest{Folder: folderName, Timeout: 10 * time.Second}) // what is left f.rested waits for
}

// fill leaves no space on the disk, or no inode.
func (d *machineDisk) fill(what string) error {
	dir := filepath.Join(d.dir, "fill")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for i := 0; ; i++ {
		out, err := os.Create(filepath.Join(dir, fmt.Sprint(i)))
		if errors.Is(err, syscall.ENOSPC) {
			return nil
		} else if err != nil {
			return err
		}
		if what == "space" {
			var st syscall.Statfs_t
			if err = syscall.Statfs(d.dir, &st); err == nil && st.Bavail > 0 {
				err = syscall.Fallocate(int(out.Fd()), 0, 0, int64(st.Bavail)*st.Bsize)
			}
			full := err == nil && st.Bavail == 0 || i == 200
			if errors.Is(err, syscall.ENOSPC) { // others write too, and its own tables take some
				err = nil
			}
			if err := errors.Join(err, out.Close()); err != nil || full {
				return err
			}
			continue
		}
		if err := out.Close(); err != nil {
			return err
		}
	}
}
