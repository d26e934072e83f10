package gc

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// thinnedKey names a local note that is set while the packs hold chunks that new clones also store. It tells
// compactThin that a collection would free space.
const thinnedKey = "thinned"

// collectionDue reports whether a garbage collection could free space because of
// new clones.
func (c *Collector) collectionDue() (bool, error) {
	note, err := c.local.Note(thinnedKey)
	return err == nil && len(note) > 0, err
}

// collected records that a garbage collection has completed.
func (c *Collector) collected() error { return c.local.SetNote(thinnedKey, nil, false) }

// updateClones creates reflink clones of the stored files in the synced folders, and drops the clones whose content
// is no longer in any folder. It returns the number of packed bytes that the new clones made redundant.
//
// Dropping a clone copies its chunks into packs. Callers therefore collect garbage first, which deletes
// unreferenced clones without copying them.
func (c *Collector) updateClones(ctx context.Context) (bytes int64, err error) {
	var errs []error
	for _, e := range c.folders.Engines() {
		vfs.WithLowIOPriority(func() {
			got, err := e.Content().Clone(ctx, e.Thin())
			bytes, errs = bytes+got, append(errs, err)
		})
	}
	if bytes > 0 {
		errs = append(errs, c.local.SetNote(thinnedKey, []byte{1}, false))
	}
	now := c.wantedClones(ctx)
	before := c.chunks.Space().Written
	dropped := 0
	vfs.WithLowIOPriority(func() { dropped, err = c.chunks.Clones().Drop(ctx, now.has, nil) })
	c.cache.add(c.chunks.Space().Written - before) // The copied chunks belong to no folder, so count them as cache.
	if bytes > 0 || dropped > 0 {
		c.log.Info("updated clones", "cloned", bytes, "dropped", dropped)
	}
	return bytes, errors.Join(append(errs, err)...)
}

// wantedClones returns the contents whose clones updateClones keeps.
func (c *Collector) wantedClones(ctx context.Context) *contentSet {
	return &contentSet{list: func(fn func(chunks.File) error) error {
		return errors.Join(content.Cloneable(ctx, c.local, fn), c.eachLeftBehind(ctx, fn))
	}}
}

// eachLeftBehind calls fn with the content of each current file in the folders that this node does not sync. If the
// node synced such a folder earlier, the files are probably still on disk and share their blocks with the clones.
// Those clones take no space, so they are kept until nothing references them.
func (c *Collector) eachLeftBehind(ctx context.Context, fn func(chunks.File) error) error {
	v := c.machine.View()
	defer v.Close()
	all, err := v.Folders()
	if err != nil {
		return err
	}
	for _, f := range all {
		if f.Destroyed() || c.folders.Engine(f.ID) != nil {
			continue
		}
		head, err := v.In(f.ID).Head()
		if err != nil {
			return err
		}
		err = v.In(f.ID).Tree("", head.Revision, func(x meta.Version) error {
			if ctx.Err() != nil || x.Entry.Kind != entry.File || x.Purged {
				return context.Cause(ctx)
			}
			return fn(workspace.FileOf(x.Entry.Content))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// hasObsoleteClones reports whether updateClones would drop a clone. In doubt, it returns true.
func (c *Collector) hasObsoleteClones(ctx context.Context) bool {
	now := c.wantedClones(ctx)
	found := false
	err := c.chunks.Clones().Each(ctx, func(f chunks.File) error {
		current, err := now.has(f)
		found = found || !current
		return err
	})
	return found || err != nil
}

// evictAndUpdateClones calls updateClones. If there are clones to drop, it evicts first, because updateClones would
// copy into packs what the eviction can simply delete. It returns the result of the eviction. The caller must hold
// c.running.
func (c *Collector) evictAndUpdateClones(ctx context.Context) (stats chunks.CollectStats, err error) {
	if c.hasObsoleteClones(ctx) {
		stats, _, err = c.evict(ctx, api.GCRequest{}, false)
		if err != nil {
			return stats, err
		}
	}
	_, err = c.updateClones(ctx)
	return stats, err
}

// currentContent returns the contents whose clones share their blocks with a file.
func (c *Collector) currentContent(ctx context.Context) *contentSet {
	return &contentSet{list: func(fn func(chunks.File) error) error { return content.Cloneable(ctx, c.local, fn) }}
}

// contentSet is the set of file contents recorded as being on disk. It stores only hash
// prefixes, since a collision merely keeps a clone longer.
type contentSet struct {
	list func(func(chunks.File) error) error
	read bool
	all  []uint64
}

// has reports whether f is in the set. The set is loaded on first use, which is after the caller has listed the
// clones. Loaded earlier, it could lack the content of a clone made in between, and that clone would look obsolete.
func (o *contentSet) has(f chunks.File) (bool, error) {
	if !o.read {
		err := o.list(func(f chunks.File) error {
			o.all = append(o.all, hashPrefix(f))
			return nil
		})
		if err != nil {
			return false, err
		}
		slices.Sort(o.all)
		o.read = true
	}
	_, found := slices.BinarySearch(o.all, hashPrefix(f))
	return found, nil
}

func hashPrefix(f chunks.File) uint64 { return binary.BigEndian.Uint64(f.Content[:]) }
