package workspace

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// RemoveCaches empties a directory that has nothing but the caches of file managers and NAS systems, so that it can be
// removed. It reports whether it did.
func RemoveCaches(f vfs.FS, dir id.Path) bool {
	names, err := f.ReadDir(dir)
	if slices.ContainsFunc(names, func(name string) bool { return !ignore.IsCache(dir.Join(name)) }) {
		return false
	}
	emptied := err == nil
	for _, name := range names {
		if !removeCache(f, dir.Join(name)) {
			emptied = false
		}
	}
	return emptied
}

// removeCache removes a file or a tree, and reports whether it did. It follows no symlink and enters no mount.
func removeCache(f vfs.FS, p id.Path) bool {
	st, err := f.Lstat(p)
	if err != nil {
		return false
	}
	if st.Kind != vfs.Dir {
		return f.Unlink(p) == nil
	}
	return RemoveCaches(f, p) && f.Rmdir(p) == nil
}
