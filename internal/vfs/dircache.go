package vfs

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// A DirCache speeds up operations on sorted paths by keeping the most recent parent directory
// open, where the platform allows. If the user moves that directory, operations may continue in
// it for up to 50 ms.
//
// A DirCache is not safe for concurrent use and must be closed before its FS.
type DirCache interface {
	Lstat(p id.Path) (Stat, error)
	Open(p id.Path) (Handle, error)
	Create(p id.Path, mode uint32) (Handle, error)
	// Close releases the directory.
	Close() error
}

// NewDirCache returns an empty DirCache for f.
func NewDirCache(f FS) DirCache {
	if r, ok := f.(interface{ dirCache() DirCache }); ok {
		return r.dirCache()
	}
	return uncached{f}
}

// uncached implements DirCache and DirPool by calling the FS directly.
type uncached struct{ FS }

// Close does not close the underlying FS.
func (uncached) Close() error { return nil }

// A DirPool speeds up modifications of many files in a few directories by keeping those
// directories open, where the platform allows.
//
// If the user moves an open directory, Lstat, Open and Unlink may operate in its new location.
// Rename detects the move as FS.Rename does. A missing entry always causes the path to be
// resolved again.
//
// A DirPool is not safe for concurrent use and must be closed before its FS.
type DirPool interface {
	Lstat(p id.Path) (Stat, error)
	Open(p id.Path) (Handle, error)
	Rename(from, to id.Path, m RenameMode) error
	Unlink(p id.Path) error
	// Close releases the directories.
	Close() error
}

// NewDirPool returns an empty DirPool for f.
func NewDirPool(f FS) DirPool {
	if r, ok := f.(interface{ dirPool() DirPool }); ok {
		return r.dirPool()
	}
	return uncached{f}
}

// EveryName reports whether ok is true for all names in dir, which it visits in any order. Where the
// platform allows, it reads no further than the first name that fails.
func EveryName(f FS, dir id.Path, ok func(name string) bool) (bool, error) {
	if r, streams := f.(interface {
		everyName(id.Path, func(string) bool) (bool, error)
	}); streams {
		return r.everyName(dir, ok)
	}
	names, err := f.ReadDir(dir)
	return err == nil && !slices.ContainsFunc(names, func(name string) bool { return !ok(name) }), err
}

func (a adaptedFS) everyName(dir id.Path, ok func(string) bool) (bool, error) {
	return EveryName(a.FS, dir, ok)
}
