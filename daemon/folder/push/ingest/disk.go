package ingest

import (
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/placeholder"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// minLifetime is how long a version must have existed to be committed after it is gone. Shorter-lived
// files are usually temporary.
const minLifetime = time.Second

// disk is the local tree of one plan. It implements reconcile.Local, and examines each path once.
type disk struct {
	in    *Ingester
	fs    vfs.FS
	dirs  vfs.DirCache
	stats map[id.Path]vfs.Stat
	// linksSeen has the times at which the stats of symlinks were taken.
	linksSeen map[id.Path]time.Time
	// superseded has the files that appear as they were read, although they have changed since.
	superseded map[id.Path]bool
	// statErrs and linkErrs have the failures of Lstat and Readlink. See failure.
	statErrs, linkErrs map[id.Path]error
}

// newDisk returns a disk whose dirs the caller must close.
func newDisk(in *Ingester, f vfs.FS) *disk {
	return &disk{
		in:         in,
		fs:         f,
		dirs:       vfs.NewDirCache(f),
		stats:      map[id.Path]vfs.Stat{},
		linksSeen:  map[id.Path]time.Time{},
		superseded: map[id.Path]bool{},
		statErrs:   map[id.Path]error{},
		linkErrs:   map[id.Path]error{},
	}
}

func (d *disk) reading(p id.Path) *reading {
	if it := d.in.items[p]; it != nil && it.state != inRound && it.reading != nil && it.reading.err == nil {
		return it.reading
	}
	return nil
}

// Stat implements reconcile.Local.
func (d *disk) Stat(p id.Path) vfs.Stat {
	st, ok := d.stats[p]
	if !ok {
		st = d.examine(p)
		if d.hasOnlyPlaceholder(p, st) { // Like an unreadable file, it counts as neither edited nor deleted.
			d.statErrs[p] = placeholder.Err
			st = vfs.Stat{Kind: vfs.Other}
		}
		d.stats[p] = st
		if st.Kind == vfs.Symlink {
			d.linksSeen[p] = time.Now()
		}
	}
	return st
}

// hasOnlyPlaceholder reports whether another sync program has put a placeholder at p, or beside it in its stead.
func (d *disk) hasOnlyPlaceholder(p id.Path, st vfs.Stat) bool {
	if st.Kind == vfs.Absent {
		return placeholder.Replaces(d.dirs, p)
	}
	return placeholder.Is(d.fs, p, st)
}

// examine returns the stat with which p appears in the plan.
func (d *disk) examine(p id.Path) vfs.Stat {
	if sqlite.Owner(d.fs, p) != "" {
		return vfs.Stat{} // See isSidecar.
	}
	r := d.reading(p)
	if r != nil && d.isCurrent(r) {
		return r.stat
	}
	st, err := workspace.Lstat(d.dirs, p)
	if err != nil {
		d.statErrs[p] = err
		return vfs.Stat{Kind: vfs.Other}
	}
	if r != nil && !r.stat.Same(st) && d.isWorthKeeping(r, st) {
		d.superseded[p] = true
		return r.stat
	}
	return st
}

// isCurrent reports whether a file that has just been read needs no further stat. It was at rest, and
// only the user can have changed it, which the watcher would report.
func (d *disk) isCurrent(r *reading) bool {
	it := d.in.items[r.Path]
	return r.file == 0 && it.state == ready && d.in.isInBatch(it) && r.installs == d.in.installs &&
		r.Seen.Sub(time.Unix(0, r.stat.CTime)) >= minLifetime
}

// isWorthKeeping reports whether a version that was read is committed although the path is now st.
func (d *disk) isWorthKeeping(r *reading, st vfs.Stat) bool {
	if r.file != 0 || r.round == nil || d.in.items[r.Path].state != ready {
		return false
	}
	pullerRan := r.installs != d.in.installs
	if st.Kind == vfs.File && st.Ino == r.stat.Ino && st.Ino != 0 {
		// It was modified in place. If the puller did that, the record is newer than the reading.
		ws := d.in.ws
		row, _, err := ws.Local.Get(ws.ID, r.Path)
		if err != nil || row.Stat.Same(st) {
			return false
		}
		return !pullerRan || row.Stat.CTime < r.stat.CTime
	}
	// It was replaced or removed.
	if pullerRan {
		return false
	}
	return r.Overdue || time.Since(r.Settled) >= minLifetime
}

// Content implements reconcile.Local.
func (d *disk) Content(p id.Path) (entry.Content, reconcile.Storage, bool) {
	st := d.Stat(p)
	if st.Kind == vfs.Symlink {
		target, ok, err := d.in.ws.Readlink(d.fs, p, st, d.linksSeen[p])
		if err != nil {
			d.linkErrs[p] = err
		}
		return entry.Content{Target: target}, reconcile.Storage{}, ok
	}
	r := d.reading(p)
	if r == nil || !r.stat.Same(st) {
		return entry.Content{}, reconcile.Storage{}, false
	}
	opts := &d.in.opts
	// Without its lease, content may have been collected and must not be proposed. See rereadAdmitted.
	if r.round == nil && !opts.ReceiveOnly && !IsRefusal(d.in.items[p].cause) {
		return entry.Content{}, reconcile.Storage{}, false
	}
	if opts.Corrupt != nil {
		if committed, ok := opts.Corrupt(p, st, r.content.Hash); ok {
			return committed, reconcile.Storage{}, true
		}
	}
	return r.content, reconcile.Storage{File: r.file, Unpacked: r.file != 0 && !r.cloned, Overlay: r.overlay}, true
}

// failure returns the error that keeps p from being planned, given why the plan makes it wait. A symlink
// whose stat matches its record is planned without its target.
func (d *disk) failure(p id.Path, wait reconcile.Reason) error {
	if wait == reconcile.Unread && d.linkErrs[p] != nil {
		return d.linkErrs[p]
	}
	return d.statErrs[p]
}

// Born implements reconcile.Local.
func (d *disk) Born(p id.Path) int64 { return vfs.BirthTime(d.fs, p) }

// List implements reconcile.Local. It remembers nothing, because a plan may list a large tree.
func (d *disk) List(dir id.Path) (map[string]vfs.Stat, bool) {
	names, err := d.fs.ReadDir(dir)
	if err != nil {
		return nil, false
	}
	stats := make(map[string]vfs.Stat, len(names))
	for _, name := range names {
		if stats[name], err = workspace.Lstat(d.dirs, dir.Join(name)); err != nil {
			return nil, false
		}
	}
	return stats, true
}

// Ignored implements reconcile.Local.
func (d *disk) Ignored(p id.Path) bool { return d.in.watch.Ignores(d.fs, p, d.Stat(p)) }

// IgnoredBy implements reconcile.Local.
func (d *disk) IgnoredBy(p id.Path) (ruleFile id.Path, ok bool) {
	match := d.in.watch.RuleOnDisk(d.fs, p, d.Stat(p).Kind == vfs.Dir)
	if !match.Ignored() || match.Rule.Unusable() {
		return "", false
	}
	if match.Rule.BuiltIn() || match.Local {
		return "", true
	}
	return match.File(), true
}

// isStable reports whether every directory is still where it was seen. Otherwise a missing path may
// only have moved with its directory.
func (d *disk) isStable() bool {
	for p, st := range d.stats {
		if st.Kind == vfs.Dir {
			if now, err := d.fs.Lstat(p); err != nil || now.Kind != vfs.Dir || now.Ino != st.Ino {
				return false
			}
		}
	}
	return true
}
