//go:build linux || darwin

package mount

import (
	"context"
	"path"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// minWalk is the number of ascending lookups after which entries are fetched ahead.
const minWalk = 8

// A walk is a series of lookups in one directory, in the order of the names. Many programs read all names
// before they ask for any attributes, and by then the first pages of a large directory are gone.
type walk struct {
	last string
	// steps counts the lookups since the walk began, or since a page was fetched for it.
	steps int
}

// step records a lookup, and returns the number of entries after name to fetch. That is twice the number of
// lookups since the last page, so pages grow only while they are used.
func (w *walk) step(name string, isListed bool) int {
	if name < w.last {
		w.steps = 0
	}
	if name != w.last {
		w.steps++
	}
	w.last = name
	if isListed || w.steps < minWalk {
		return 0
	}
	ahead := min(2*w.steps, pageSize)
	w.steps = 0
	return ahead
}

// findEntry returns what the daemon has at a name in d, of which dir is a snapshot.
func (d *directory) findEntry(ctx context.Context, dir snapshot, name string) (api.DriveEntry, error) {
	v := d.node.volume
	entry, isListed := v.listed.find(d, dir.changes, name)
	if !isListed {
		var err error
		entry, err = v.stat(ctx, v.tree, path.Join(dir.path, name))
		if err != nil {
			return entry, err
		}
	}
	v.mu.Lock()
	if d.walk == nil {
		d.walk = new(walk)
	}
	ahead := d.walk.step(name, isListed)
	v.mu.Unlock()
	if ahead > 0 {
		_, _ = d.fetchPage(ctx, dir, api.RawPath(name), ahead) // Without it, the next lookups ask for themselves.
	}
	return entry, nil
}
