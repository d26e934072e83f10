package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// fullTarget is a directory that is placed on its own disk, which is then filled.
type fullTarget struct {
	name string
	dir  func(*harness.Node) string
	// noInodes exhausts the inodes and forces the daemon to create a file. It is nil for
	// directories in which the daemon creates files all the time.
	noInodes func(context.Context, *faultRunner, *harness.Node, *faultDisk) error
	// wantStatus is text that must appear in the status after noInodes.
	wantStatus string
}

func diskFullKinds() []faultKind {
	places := []fullTarget{
		{name: "folder", dir: func(n *harness.Node) string { return n.Tree }},
		{name: "chunks", dir: func(n *harness.Node) string { return filepath.Join(n.Home, "packs") }, noInodes: forceNewPack, wantStatus: "create pack"},
		{name: "raft's data", dir: func(n *harness.Node) string { return filepath.Join(n.Home, "raft") }, noInodes: forceSnapshot, wantStatus: noSnapshot},
	}
	var out []faultKind
	for _, what := range []string{"space", "inodes"} {
		for _, p := range places {
			out = append(out, faultKind{name: fmt.Sprintf("no %s for the %s", what, p.name), want: 50, setup: func(ctx context.Context, f *faultRunner) func(context.Context) error {
				return setupDiskFull(ctx, f, what, p)
			}})
		}
	}
	return out
}

func setupDiskFull(ctx context.Context, f *faultRunner, what string, p fullTarget) func(context.Context) error {
	var d *faultDisk
	if what == "space" {
		p.noInodes, p.wantStatus = nil, ""
	}
	f.startCluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			d = f.newDisk(n, "disk", "ext4", "300M", 6000, p.dir(n))
			if p.name == "chunks" { // Otherwise new packs would go to the folder's disk, and no write would fail.
				must(f.t, os.WriteFile(filepath.Join(n.Home, "config.toml"), []byte("free_space_reserve = 0"), 0o600))
			}
		} else if p.wantStatus == noSnapshot {
			must(f.t, createFirstSnapshot(ctx, f.c.Nodes[0]))
		}
	})
	f.share(ctx)
	a := f.c.Nodes[0]
	return func(ctx context.Context) error {
		stopWriters := f.startWriters(p.name != "folder", a)
		defer stopWriters()
		stopPeers := f.startWriters(true, f.c.Nodes[1:]...)
		defer stopPeers()
		time.Sleep(time.Duration(f.rnd.IntN(300)) * time.Millisecond) // Randomize when the fault occurs.
		if p.name == "chunks" {
			// Versions overwritten while the chunk store is full cannot be saved.
			f.journal.down(a.Name)
		}
		fill := func() error { return d.fill(what) }
		if p.noInodes != nil {
			fill = func() error { return p.noInodes(ctx, f, a, d) }
		}
		if err := fill(); err != nil {
			return err
		}
		if p.name == "folder" {
			if err := f.sendBacklog(ctx, f.c.Nodes[1], a); err != nil {
				return err
			}
		}
		notice, missed := f.waitDiskFull(ctx, a, p.wantStatus)
		if missed == nil {
			wantText := []string{"a disk is full;|a disk is full:|no space left on device"} // Running out of inodes also gives ENOSPC.
			if p.wantStatus != "" {
				wantText = append(wantText, p.wantStatus)
			}
			if err := f.checkStatus(ctx, a, wantText...); err != nil {
				return err
			}
			f.current.Status = strings.TrimPrefix(notice+" / ", " / ") + f.current.Status
		} else if missed != errMissed {
			return missed
		}
		stopWriters()
		stopPeers()
		if err := os.RemoveAll(filepath.Join(d.dir, "fill")); err != nil {
			return err
		}
		// A halted folder retries with increasing backoff, so most rounds restart the daemon to
		// save time. Rounds that use forceNewPack have already waited for a retry.
		if st, err := a.Folder(ctx, folderName); !a.Running() || err != nil || st.State == api.StateHalted && (p.noInodes != nil || f.rnd.IntN(10) > 0) {
			f.journal.down(a.Name)
			if err := errors.Join(a.Kill(), a.Start(ctx)); err != nil {
				return err
			}
		}
		f.started(a)
		f.rescan(ctx, a)
		if err := f.finishRound(ctx); err != nil {
			return err
		}
		if err := f.waitSnapshotNoticeCleared(ctx, a); err != nil {
			return err
		}
		return missed
	}
}

// sendBacklog makes the effect of a full disk last. The writers may delete the few paths that are blocked, and status
// then has nothing to report. So from writes files that they leave alone, and this waits until to has failed on them.
func (f *faultRunner) sendBacklog(ctx context.Context, from, to *harness.Node) error {
	dir := fmt.Sprint("0-backlog-", time.Now().UnixNano()) // It comes first in the list of blocked paths.
	sent := 0
	isBacklog := func(b api.BlockedPath) bool { return strings.HasPrefix(b.Path, dir) }
	return harness.Until(ctx, "the backlog to be blocked", func() error {
		if !to.Running() {
			return nil
		}
		// The writers may have freed enough room for all that was sent so far.
		if arrived, _ := os.ReadDir(filepath.Join(to.Tree, dir)); len(arrived) == sent {
			for range 50 {
				writeFile(f.t, from, fmt.Sprint(dir, "/", sent), bytes.Repeat([]byte("x"), 64<<10))
				sent++
			}
		}
		st, err := to.Folder(ctx, folderName)
		hasStopped := st.State == api.StateHalted || st.Error != ""
		if err == nil && !hasStopped && !slices.ContainsFunc(st.Blocked, isBacklog) {
			return fmt.Errorf("status is %q", st.Summary)
		}
		return err
	})
}

// diskFullTimeout is how long to wait for a node to hit the full disk before the round counts
// as missed. It allows for a halted folder's retry delay.
const diskFullTimeout = 20 * time.Second

// waitDiskFull waits until n exits or reports a problem containing the given text. It returns
// errMissed on timeout. If the report is a node-level notice, waitDiskFull returns it.
func (f *faultRunner) waitDiskFull(ctx context.Context, n *harness.Node, text string) (notice string, err error) {
	waitCtx, cancel := context.WithTimeout(ctx, diskFullTimeout)
	defer cancel()
	err = harness.Until(waitCtx, "the daemon to hit the full disk", func() error {
		if !n.Running() {
			f.current.What = "the daemon exited"
			return nil
		}
		st, err := api.OpStatus.Call(waitCtx, n.Client(), api.StatusRequest{})
		if err != nil {
			return err
		}
		has := func(s string) bool { return strings.Contains(s, text) }
		if i := slices.IndexFunc(st.Notices, has); text != "" && i >= 0 { // Empty text would match unrelated notices.
			notice = st.Notices[i]
			return nil
		}
		var problems []string
		for _, s := range st.Folders {
			if s.State == api.StateHalted || len(s.Blocked) > 0 || s.Error != "" {
				problems = append(problems, s.Summary+s.Error)
			}
		}
		if !slices.ContainsFunc(problems, has) {
			return fmt.Errorf("status is %q", problems)
		}
		return nil
	})
	if err != nil && waitCtx.Err() != nil && ctx.Err() == nil {
		f.current.What = "no write failed"
		return "", errMissed
	}
	return notice, err
}

// waitSnapshotNoticeCleared waits until n no longer reports that it cannot take a snapshot.
func (f *faultRunner) waitSnapshotNoticeCleared(ctx context.Context, n *harness.Node) error {
	return harness.Until(ctx, "the snapshot notice to clear", func() error {
		st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
		if i := slices.IndexFunc(st.Notices, func(s string) bool { return strings.Contains(s, noSnapshot) }); i >= 0 {
			err = errors.New(st.Notices[i])
		}
		return err
	})
}

// forceNewPack makes the daemon create a pack on a disk with no free inodes. The daemon
// abandons a pack after a failed write, so the disk is also kept out of space until a pack
// error is reported.
func forceNewPack(ctx context.Context, f *faultRunner, n *harness.Node, d *faultDisk) error {
	if err := errors.Join(d.fill("inodes"), d.fill("space")); err != nil {
		return err
	}
	if _, err := f.waitDiskFull(ctx, n, ` pack "`); err != nil && err != errMissed {
		return err
	}
	files, err := filepath.Glob(filepath.Join(d.dir, "fill", "*"))
	for _, name := range files {
		err = errors.Join(err, os.Truncate(name, 0))
	}
	return err
}

// noSnapshot is the status notice shown while a Raft snapshot is due but cannot be taken.
const noSnapshot = "a snapshot cannot be written"

// createFirstSnapshot forces a single-node cluster to take a snapshot early. It deletes the
// Raft log, which makes the node snapshot its state and start a new log.
func createFirstSnapshot(ctx context.Context, n *harness.Node) error {
	if err := errors.Join(n.Stop(ctx), os.Remove(filepath.Join(n.Home, "raft/log")), n.Start(ctx)); err != nil {
		return err
	}
	return harness.Until(ctx, "the single node to recover", func() error {
		st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
		if err == nil && (st.Cluster.Halted || !st.Cluster.HasQuorum) {
			err = errors.New(st.Cluster.Notice)
		}
		return err
	})
}

// forceSnapshot makes the daemon take a snapshot on a disk with no free inodes, by corrupting
// the latest snapshot and restarting it.
func forceSnapshot(ctx context.Context, f *faultRunner, n *harness.Node, d *faultDisk) error {
	f.journal.down(n.Name)
	if err := n.Kill(); err != nil {
		return err
	}
	tables, err := filepath.Glob(filepath.Join(n.Home, "raft/snapshots/snap-*/state/*.sst"))
	if err != nil || len(tables) == 0 {
		return fmt.Errorf("no snapshot to corrupt: %v", err)
	}
	newest := slices.Max(tables) // Snapshot names sort by log index.
	if err := errors.Join(os.Truncate(newest, 1), d.fill("inodes"), n.Start(ctx)); err != nil {
		return err
	}
	f.started(n)
	return nil
}

// rescan makes n scan its folder and retry blocked paths now, which is a side effect of Wait.
func (f *faultRunner) rescan(ctx context.Context, n *harness.Node) {
	_, _ = api.OpWait.Call(ctx, n.Client(), api.WaitRequest{Folder: folderName, Timeout: 10 * time.Second}) // finishRound waits for any remaining work.
}

// fill exhausts the disk's "space" or "inodes".
func (d *faultDisk) fill(what string) error {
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
			if errors.Is(err, syscall.ENOSPC) { // Other writers and filesystem metadata also use space.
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
