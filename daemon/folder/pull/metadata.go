package pull

import (
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/attrs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// want returns the entry to install, with the mode bits that belong to this machine.
func (t *task) want() meta.Entry {
	e, old := meta.Flatten(t.New.Entry), t.previous().Old
	e.Mode = vfs.WithoutSetID(e.Mode)
	switch {
	case e.Kind == entry.Dir && old.Stat.Kind == vfs.Dir:
		e.Mode, e.MTime = e.Mode|old.Stat.Mode&attrs.Setgid, entry.Time{}
	case e.Kind == entry.File && old.Stat.Kind == vfs.File:
		e.Mode &^= old.Mode &^ old.Stat.Mode & 0o77 // attrs.Preserve withheld these bits.
	}
	return e
}

// needsNewInode reports whether attributes cannot be changed in place. A file's other hard links may be
// outside the folder, and a symlink cannot be leased.
func (t *task) needsNewInode(dirs vfs.DirCache) bool {
	if t.Kind != reconcile.Install || t.New.Kind == entry.Dir {
		return false
	}
	if t.Old.Diff(t.New.Attributes)&(entry.Mode|entry.ModTime) == 0 {
		return false
	}
	st, err := dirs.Lstat(t.Path)
	return err == nil && (st.Nlink > 1 || st.Kind == vfs.Symlink)
}
