// Package recovery keeps accidents from being synced as if they were the user's changes.
//
// The planner assumes that the synced tree describes a state that both the disk and the history once
// had. A power loss, a copy or backup of the folder, or a replaced history breaks that assumption.
// Before the folder starts, this package rewrites the rows to say what the disk really has, and the
// planner then does the repair. While the folder runs, it fsyncs the user's changes in the background,
// which limits what a power loss can affect.
package recovery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Changes are fsynced once the folder has been idle for flushIdle, or else every flushInterval.
const (
	flushIdle     = 2 * time.Second
	flushInterval = 20 * time.Second
)

const tmpDir = id.Path(id.ReservedName + "/tmp")

// Guard protects a folder against power losses. Call Start, Run and Stop in that order. The other
// methods are safe for concurrent use.
type Guard struct {
	ws      *workspace.Workspace
	booted  time.Time
	flushed uint64 // the last epoch that this run has ended
	// retired is the mark of ws.Installs from before tmpDir was last synced.
	retired uint64

	mu    sync.Mutex
	state local.DiskState
}

// NewGuard returns a Guard for a folder. booted is vfs.BootTime.
func NewGuard(ws *workspace.Workspace, booted time.Time) *Guard {
	return &Guard{ws: ws, booted: booted}
}

// Start corrects the rows if the disk may have lost writes since the last run. boot is the root's
// vfs.BootID. Nothing else may write rows meanwhile. An interrupted call can be repeated.
func (g *Guard) Start(ctx context.Context, boot string) error {
	state, known, err := g.ws.Local.DiskState(g.ws.ID)
	if err != nil {
		return err
	}
	b := g.ws.Local.NewBatch()
	sameBoot := boot != "" && boot == state.Boot
	if known && !state.Clean && !sameBoot {
		before, _, _ := strings.Cut(state.Boot, "/")
		now, _, _ := strings.Cut(boot, "/")
		onlyRemounted := before == now && now != ""
		powerReturned := g.booted
		// A disk whose mount is unknown may have been unplugged long after the system started.
		if onlyRemounted || boot == "" || before == "" {
			powerReturned = time.Time{}
		}
		if err := checkDisk(ctx, g.ws, &state, b, powerReturned); err != nil {
			b.Discard()
			return fmt.Errorf("check %q for damage from a power loss: %w", g.ws.Root, err)
		}
		// Unwritten data can stay in the page cache across a remount, but not across a reboot.
		state.SyncFailed = state.SyncFailed && onlyRemounted
	}
	state.Boot = boot
	state.Clean = false
	g.ws.Local.MarkDirty(g.ws.ID)
	return g.save(b, func(s *local.DiskState) { *s = state })
}

// save durably commits b together with a change to the state.
func (g *Guard) save(b *local.Batch, change func(*local.DiskState)) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.state)
	b.SetDiskState(g.ws.ID, g.state)
	return b.Commit(true)
}

// Run fsyncs recorded changes until ctx ends or the local store fails.
func (g *Guard) Run(ctx context.Context, do workspace.Do) error {
	var last time.Time
	for {
		dirtied := g.ws.Local.LastDirtied(g.ws.ID)
		switch {
		case dirtied.IsZero():
			if g.ws.Local.AwaitDirty(ctx, g.ws.ID) != nil {
				return nil
			}
			last = time.Now()
		case time.Since(dirtied) >= flushIdle || time.Since(last) >= flushInterval:
			var epoch uint64
			var dirty local.Dirty
			var err error
			doErr := do(ctx, func() error {
				epoch, dirty, err = g.ws.Local.EndEpoch(g.ws.ID)
				return nil
			})
			if err != nil {
				return err
			}
			if doErr != nil {
				return nil // The folder is stopping.
			}
			if err := g.flush(ctx, epoch, dirty, false); err != nil {
				return err
			}
			g.ws.Log.Debug("flushed indexed files to disk", "epoch", epoch)
			last = time.Now()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(flushIdle):
		}
	}
}

// Stop records a clean shutdown, unless that could mean waiting for a large copy to reach the disk.
// Call it when nothing writes rows any more.
func (g *Guard) Stop() {
	epoch, dirty, err := g.ws.Local.EndEpoch(g.ws.ID)
	if err == nil && !dirty.All {
		err = g.flush(context.Background(), epoch, dirty, true)
	}
	if err != nil {
		g.ws.Log.Warn("failed to record a clean shutdown", "error", err)
	}
}

func (g *Guard) flush(ctx context.Context, epoch uint64, dirty local.Dirty, stopping bool) error {
	f, err := g.ws.Open()
	if err != nil {
		g.ws.Local.MarkDirty(g.ws.ID)
		return nil // The watcher reports a missing root.
	}
	defer f.Close()
	if err = g.fsync(ctx, f, dirty); err != nil && errors.Is(err, ctx.Err()) {
		g.ws.Local.MarkDirty(g.ws.ID)
		return nil
	}
	b := g.ws.Local.NewBatch()
	if err != nil {
		g.ws.Log.Warn("failed to flush files to disk; they will be checked after the next reboot", "error", err)
	} else {
		b.TrimUndoLog(g.ws.ID, g.flushed, epoch)
	}
	g.flushed = epoch
	return g.save(b, func(s *local.DiskState) {
		// The system reports a write error only once, so a later success proves nothing.
		if err != nil {
			s.SyncFailed = true
		}
		if !s.SyncFailed {
			s.Durable = epoch
			s.Clean = stopping
		}
	})
}

// fsync makes the dirty entries durable. If it cannot find one, it syncs the whole filesystem.
func (g *Guard) fsync(ctx context.Context, f vfs.FS, dirty local.Dirty) error {
	rows := g.ws.Local.Tree(g.ws.ID)
	oneByOne := vfs.CapabilitiesOf(f).NoSyncAll
	if dirty.All && oneByOne {
		// The list is incomplete, and SyncAll cannot make up for that here. So find everything that was
		// recorded since the last flush, and the directories that hold its names.
		for row := range rows.All(entry.Location{}) {
			if row.Epoch > max(g.state.Durable, g.flushed) { // Only this goroutine changes them.
				dirty.Entries[row.ID] = true
				dirty.Entries[row.Parent] = true
			}
		}
	}
	paths := reconcile.SyncedPaths(rows)
	for entryID := range dirty.Entries {
		if dirty.All && !oneByOne {
			break // SyncAll covers the rest.
		}
		if dirty.All && ctx.Err() != nil {
			return ctx.Err()
		}
		var path id.Path
		row := rows.Get(entryID)
		if entryID != entry.Root {
			path = paths.Of(row.Location)
		}
		if entryID != entry.Root && row.Stat.Kind != vfs.File && row.Stat.Kind != vfs.Dir {
			continue // It is a symlink, which cannot be opened, or is not on disk.
		}
		st, err := f.Lstat(path)
		matchesRow := st.Ino == row.Stat.Ino && st.Kind == row.Stat.Kind
		switch {
		case err != nil, st.Mode&0o400 == 0, entryID != entry.Root && !matchesRow:
			// The recorded inode cannot be opened by this path. It may have moved, and must still become
			// durable.
			dirty.All = true
			continue
		case st.Kind == vfs.Dir:
			err = f.SyncDir(path)
		default:
			file, openErr := f.Open(path)
			if openErr != nil {
				dirty.All = true
				continue
			}
			err = errors.Join(workspace.Flush(file), file.Close())
		}
		if workspace.IsGone(err) || errors.Is(err, vfs.ErrChanged) {
			dirty.All = true
		} else if err != nil {
			return err
		}
	}
	if dirty.All {
		return errors.Join(f.SyncAll(), rows.Err())
	}
	return errors.Join(g.syncRetired(f), rows.Err())
}

// syncRetired keeps finished pull jobs from reappearing. That includes those of an earlier run, because the
// recovery at each start counts as an install.
func (g *Guard) syncRetired(f vfs.FS) error {
	if !g.ws.Installs.ActiveSince(g.retired) {
		return nil
	}
	mark := g.ws.Installs.Mark()
	err := f.SyncDir(tmpDir)
	if err == nil {
		g.retired = mark
	}
	if workspace.IsGone(err) {
		return nil
	}
	return err
}

// Hold returns why a file must not be proposed, or nil if it may be. A file is held if a power loss
// may have damaged it, until the user changes, allows or reverts it.
func (g *Guard) Hold(_ id.Path, st vfs.Stat) *reason.Reason {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch modified, held := g.state.Held[heldKey(st)]; {
	case !held || modified != st.MTime.UnixNano():
		return nil
	case st.Size == 0:
		return reason.EmptyAfterPowerLoss()
	}
	return reason.ZerosAfterPowerLoss()
}

// Release stops holding files. The caller must have them examined again.
func (g *Guard) Release() error {
	return g.save(g.ws.Local.NewBatch(), func(s *local.DiskState) { s.Held = nil })
}
