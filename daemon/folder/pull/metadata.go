package pull

import (
	"cmp"
	"os"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// want returns the entry to install, with the mode bits that belong to this machine.
func (t *task) want() entry.Entry {
	e, old := t.New.Entry.WithoutLocation(), t.previous().Old
	if t.job.ws.LocalPermissions {
		return withLocalMode(e, old.Stat)
	}
	e.Mode = vfs.WithoutSetID(e.Mode)
	hadFile := old.Stat.Kind == vfs.File || old.Aside.Path != ""
	if t.job.ws.Guest {
		e.Mode = t.guestMode(e.Mode)
	}
	switch {
	case e.Kind == entry.Dir && old.Stat.Kind == vfs.Dir:
		e.Mode |= old.Stat.Mode & attrs.Setgid
		e.ModTime = entry.Time{}
	case e.Kind == entry.File && hadFile && !t.job.ws.Guest:
		onDisk := cmp.Or(old.Stat.Mode, old.Aside.Mode)
		withheld := (old.Mode &^ onDisk) & 0o77 // See attrs.Preserve.
		e.Mode &^= withheld
	}
	return e
}

// withLocalMode returns e with the mode of the entry that it updates, which has the stat onDisk. If there is none,
// it has the mode that a program would ask for, which materialize.Item.LocalMode then narrows.
func withLocalMode(e entry.Entry, onDisk vfs.Stat) entry.Entry {
	const ownerExecute = 0o100
	switch {
	case e.Kind == entry.Symlink:
	case e.Kind == entry.Dir && onDisk.Kind == vfs.Dir:
		e.Mode = onDisk.Mode
		e.ModTime = entry.Time{}
	case e.Kind == entry.File && onDisk.Kind == vfs.File:
		e.Mode = vfs.WithoutSetID(onDisk.Mode)
	case e.Kind == entry.Dir || e.Mode&ownerExecute != 0:
		e.Mode = 0o777
	default:
		e.Mode = 0o666
	}
	return e
}

// belongsToOther reports whether only another user can set the mode and time of an entry.
func belongsToOther(f vfs.FS, st vfs.Stat) bool {
	if uid := os.Geteuid(); uid <= 0 || int(st.UID) == uid {
		return false
	}
	// Some mounts show the daemon's own entries with another owner.
	own, err := f.Lstat(id.Path(id.ReservedName).Join("tmp"))
	return err == nil && own.UID != st.UID
}

// mayHaveExtraXattrs reports whether t was the first to apply extended attributes to an existing
// entry. Those that it had before remain, and have yet to be proposed.
func (t *task) mayHaveExtraXattrs() bool {
	return t.Kind == reconcile.Install && (t.Old.Unapplied&^t.New.Unapplied)&attrs.Xattrs != 0
}

// canChangeInPlace reports whether an entry can get new attributes without a new inode. A file's other
// hard links may be outside the folder, and a symlink cannot be leased.
func canChangeInPlace(f vfs.FS, st vfs.Stat) bool {
	return st.Nlink <= 1 && st.Kind != vfs.Symlink && !belongsToOther(f, st)
}

// markReplacements finds the tasks whose attributes cannot be changed in place.
func (j *Job) markReplacements(f vfs.FS) {
	applied := entry.Mode | entry.ModTime
	if j.ws.LocalPermissions {
		applied = entry.ModTime
	}
	for _, t := range j.tasks {
		if !t.pending() || t.Kind != reconcile.Install || t.New.Kind == entry.Dir || t.writes() {
			continue
		}
		if t.Old.Diff(t.New.Attributes)&applied != 0 || t.attrsToApply() != 0 {
			st, err := f.Lstat(t.Path)
			t.replace = err == nil && !canChangeInPlace(f, st)
		}
	}
}

// attrsToApply returns the synced owners and extended attributes that t sets or removes.
func (t *task) attrsToApply() attrs.Scope {
	if t.Kind != reconcile.Install {
		return 0
	}
	present := workspace.ValuesOf(t.previous().Old.Entry).Scope() | workspace.ValuesOf(t.New.Entry).Scope()
	return t.job.ws.AppliedAttrs() & present
}

// adjuster returns the materialize.Item.Adjust for attrsToApply, or nil if there are none.
func (t *task) adjuster() func(vfs.Inode) {
	if t.attrsToApply() == 0 {
		return nil
	}
	ws, old := t.job.ws, t.previous().Old.Entry
	return func(n vfs.Inode) { t.New.Unapplied = ws.ApplyAttrs(n, t.Path, old, t.New.Entry) }
}
