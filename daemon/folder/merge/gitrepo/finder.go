package gitrepo

import (
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Finder recognizes the Git directories on a disk, whatever their names. It remembers its answers, and
// is not safe for concurrent use.
type Finder struct {
	fs     vfs.FS
	covers map[id.Path]bool
}

// NewFinder returns a Finder for f.
func NewFinder(f vfs.FS) Finder { return Finder{f, map[id.Path]bool{}} }

// Covers reports whether dir is a Git directory or is inside one.
func (x Finder) Covers(dir id.Path) bool {
	covered, known := x.covers[dir]
	if known {
		return covered
	}
	if head := x.kind(dir.Join("HEAD")); head == entry.File || head == entry.Symlink {
		covered = x.kind(dir.Join("refs")) != entry.Absent || x.kind(dir.Join("commondir")) != entry.Absent
	}
	if !covered && dir != "" {
		covered = x.Covers(dir.Dir())
	}
	x.covers[dir] = covered
	return covered
}

func (x Finder) kind(p id.Path) entry.Kind {
	st, _ := x.fs.Lstat(p) // Git could not read it either.
	return reconcile.KindOf(st)
}
