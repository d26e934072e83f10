package workspace

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// RemoveCaches empties a directory that has nothing but file managers' caches, so that it can be
// removed. It reports whether it did.
func RemoveCaches(f vfs.FS, dir id.Path) bool {
	names, err := f.ReadDir(dir)
	if slices.ContainsFunc(names, func(name string) bool { return !ignore.IsCache(name) }) {
		return false
	}
	emptied := err == nil
	for _, name := range names {
		if f.Unlink(dir.Join(name)) != nil {
			emptied = false
		}
	}
	return emptied
}
