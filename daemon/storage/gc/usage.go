package gc

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/storage/liveset"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// maxLargest is the number of files that a report names.
	maxLargest = 10
	// maxRanked limits the files whose sizes are in memory at once. Beyond it the smaller half is
	// forgotten, so a file with very many tiny versions may be undercounted.
	maxRanked = 50_000
)

// Usage computes disk usage per folder. Each query reads the folder's whole history and all of its
// manifests. It is safe for concurrent use.
type Usage struct {
	self        id.Node
	machine     *meta.StateMachine
	chunks      *chunks.Store
	folders     *manager.Registry
	checkpoints *checkpoint.Store
	readCache   *readcache.Cache
}

// NewUsage returns a Usage.
func NewUsage(
	self id.Node, m *meta.StateMachine, c *chunks.Store, f *manager.Registry,
	checkpoints *checkpoint.Store, readCache *readcache.Cache,
) *Usage {
	return &Usage{self: self, machine: m, chunks: c, folders: f, checkpoints: checkpoints, readCache: readCache}
}

// Space reports the disk usage of the named folder. By default it covers the folders that this
// node syncs, and all others that take up space here.
func (u *Usage) Space(ctx context.Context, r api.SpaceRequest) (out api.Space, err error) {
	v := u.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	if err != nil {
		return out, err
	}
	largest := ranking{}
	for _, f := range all {
		named := r.Folder == f.Name
		wanted := named || r.Folder == ""
		if !wanted || f.Destroyed() {
			continue
		}
		ranked := largest
		if !named && u.folders.IsPrivate(f) {
			ranked = ranking{} // Count the folder's size, but name none of its files.
		}
		space, err := u.measure(ctx, v.In(f.ID), f, ranked)
		if err != nil {
			return out, err
		}
		expected := named || u.folders.Engine(f.ID) != nil
		listIfEmpty := expected && !f.Removed
		if listIfEmpty || space.Stored > 0 {
			out.Folders = append(out.Folders, space)
		}
	}
	if r.Folder != "" && len(out.Folders) == 0 {
		return out, reason.Errorf(reason.UnknownFolder(), "there is no folder %q", r.Folder)
	}
	out.Checkpoints = len(u.checkpoints.List())
	// The report is needed most when something is wrong, so a damaged checkpoint does not prevent it.
	if sizes, err := liveset.HeldBack(ctx, u.checkpoints, u.chunks, u.machine, u.self); err != nil {
		out.Warning = "cannot measure the checkpoints: " + err.Error()
	} else {
		out.HeldBack = sumHeldBack(u.checkpoints.List(), sizes)
	}
	out.Largest = largest.report()
	out.ReadCache = u.readCache.Size()
	out.Packs, err = u.chunks.PackBytes()
	return out, err
}

// measure returns the usage of f, and adds its older versions to largest. It counts the current files
// first, so that an older version is charged only for chunks that no newer one has.
func (u *Usage) measure(
	ctx context.Context, folder *meta.FolderView, f meta.Folder, largest ranking,
) (api.FolderSpace, error) {
	head, err := folder.Head()
	if err != nil {
		return api.FolderSpace{}, err
	}
	tally := u.chunks.NewTally()
	add := func(x meta.Version) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		e := storedEntry(x)
		if e.Kind != entry.File || x.Purged {
			return nil
		}
		return tally.Add(ctx, workspace.FileOf(e.Content))
	}

	var local int64
	engine := u.folders.Engine(f.ID)
	addCurrent := func(x meta.Version) error {
		if engine != nil && x.Entry.Kind == entry.File && engine.Selection().Includes(x.Path, false) {
			local += x.Entry.Size
		}
		return add(x)
	}
	var current meta.Totals // zero for a removed folder
	if !f.Removed {
		if current, err = folder.Totals(); err != nil {
			return api.FolderSpace{}, err
		}
		if err := folder.Tree("", head.Revision, addCurrent); err != nil {
			return api.FolderSpace{}, err
		}
		tally.Files = 0 // The loop below counts these files again, so do not count them twice.
	}
	storedCurrent, reflinked := tally.Stored, tally.Cloned
	// older returns the bytes that older versions take so far. Their clones count in full, because the clone of an
	// older version no longer shares its blocks with a file in the folder.
	older := func() int64 { return tally.Stored - storedCurrent + tally.Cloned - reflinked }
	err = folder.Versions("", head.Revision, 1, func(x meta.Version) error {
		before := older()
		if err := add(x); err != nil {
			return err
		}
		if stored := older() - before; stored > 0 && !f.Removed {
			largest.add(rankedFile{f.Name, x.Path}, stored)
		}
		return nil
	})
	working := int64(current.Bytes)
	return api.FolderSpace{
		Name:             f.Name,
		Removed:          f.Removed,
		Working:          working,
		History:          max(0, tally.Files-working),
		DedupSaved:       max(0, tally.Files-tally.Distinct),
		CompressionSaved: tally.Packed - tally.Stored,
		Stored:           tally.Stored,
		Local:            local,
		StoredCurrent:    storedCurrent,
		StoredOlder:      older(),
		Reflinked:        reflinked,
	}, err
}

// A ranking finds the files whose older versions take the most room.
type ranking map[rankedFile]olderVersions

type rankedFile struct {
	folder string
	path   id.Path
}

type olderVersions struct {
	count  int
	stored int64 // bytes
}

// add counts one version.
func (r ranking) add(file rankedFile, stored int64) {
	total := r[file]
	total.count++
	total.stored += stored
	r[file] = total
	if len(r) > maxRanked {
		for _, small := range r.sorted()[maxRanked/2:] {
			delete(r, small)
		}
	}
}

// sorted returns the files, largest first.
func (r ranking) sorted() []rankedFile {
	return slices.SortedFunc(maps.Keys(r), func(a, b rankedFile) int {
		return cmp.Or(cmp.Compare(r[b].stored, r[a].stored), cmp.Compare(a.folder, b.folder), cmp.Compare(a.path, b.path))
	})
}

// report returns the largest files.
func (r ranking) report() []api.FileSpace {
	files := []api.FileSpace{}
	for _, file := range r.sorted()[:min(len(r), maxLargest)] {
		space := api.FileSpace{Folder: file.folder, Versions: r[file].count, Stored: r[file].stored}
		space.Path, space.PathB64 = api.EncodePath(string(file.path))
		files = append(files, space)
	}
	return files
}
