package history

import (
	"context"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/daemon/history/search"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Find handles api.OpFind.
func (l *Library) Find(ctx context.Context, r api.FindRequest) (api.FindResult, error) {
	res := api.FindResult{Items: []api.Found{}}
	query, err := search.Compile(r.Query)
	if err != nil {
		return res, err
	}
	err = l.current.eachHead(r.Folder, r.Folders, func(h *folderHead) error {
		scan := search.Scan{
			Query: query, Tree: h.tree, Head: h.revision, Past: true, Limit: r.Limit, Describe: h.describeHit,
		}
		part, err := scan.Run(ctx)
		res.Merge(part, r.Limit)
		return err
	})
	return res, err
}

// folderHead is the newest state of one folder, including its queued saves.
type folderHead struct {
	reader   *reader
	name     string
	view     *meta.View
	folder   *meta.FolderView
	tree     *history.Tree
	revision id.Revision
	saves    *saves.Finder
}

// eachHead calls fn for the folders that the fields Folder and Folders of an api.FindRequest select. They select a
// private folder only by naming it, as the requests of its person's devices do.
func (s *reader) eachHead(name string, allowed []string, fn func(*folderHead) error) error {
	folders, err := s.foldersNamed(name)
	if err != nil {
		return err
	}
	if allowed != nil {
		folders = slices.DeleteFunc(folders, func(f meta.Folder) bool { return !slices.Contains(allowed, f.Name) })
	} else if name == "" {
		folders = slices.DeleteFunc(folders, s.source.isPrivate)
	}
	var ids []id.Folder
	for _, f := range folders {
		ids = append(ids, f.ID)
	}
	v, err := s.views.For(api.Rev{}, ids...)
	if err != nil {
		return err
	}
	defer v.Close()
	for _, f := range folders {
		folder := v.In(f.ID)
		head, err := folder.Head()
		if err != nil {
			return err
		}
		tree := folder.Entries()
		err = fn(&folderHead{
			reader: s, name: f.Name, view: v, folder: folder, tree: tree, revision: head.Revision,
			saves: saves.NewFinder(v, f.ID, tree),
		})
		if err != nil {
			return fmt.Errorf("read folder %q: %w", f.Name, err)
		}
	}
	return nil
}

// foldersNamed returns one folder, or all if name is empty.
func (s *reader) foldersNamed(name string) ([]meta.Folder, error) {
	if name != "" {
		f, _, _, err := s.source.resolve(api.Target{Folder: name})
		return []meta.Folder{f}, err
	}
	v, err := s.views.For(api.Rev{})
	if err != nil {
		return nil, err
	}
	defer v.Close()
	return s.source.folders(v)
}

// describeHit accepts existing entries, and those that an undelete of their path would bring back.
func (h *folderHead) describeHit(hit search.Hit) (found api.Found, ok bool, err error) {
	lastSeen := h.revision
	if !hit.IsLive() {
		if lastSeen, err = revisions.RetainedBefore(h.folder, hit.Revision); err != nil {
			return found, false, err
		}
	}
	path := h.tree.PathOf(h.tree.At(hit.ID, lastSeen).Location, lastSeen)
	version, _, err := h.folder.At(path, h.revision)
	if err != nil || version.ID != hit.ID { // A later file at the path stands for this one.
		return found, false, err
	}
	var deleted *api.Deletion
	if !hit.IsLive() {
		d, ok, err := h.recoverable(version)
		if err != nil || !ok {
			return found, false, err
		}
		deleted = h.reader.describeDeletion(h.view, d)
		version = d.Last
	}
	if hit.Earlier != 0 {
		earlier, err := h.folder.PathOf(meta.Position{Revision: hit.Earlier, ID: hit.ID})
		if err != nil {
			return found, false, err
		}
		found.EarlierPath, found.EarlierPathB64 = api.EncodePath(string(earlier))
	}
	found.Folder = h.name
	found.ListEntry, err = h.reader.listEntry(h.view, h.folder.ID(), version, map[id.Revision]origin{})
	found.Deleted = deleted
	return found, true, err
}

// recoverable is like revisions.DeletionOf, but rejects what nobody would want back.
func (h *folderHead) recoverable(tombstone meta.Version) (revisions.Deletion, bool, error) {
	d, ok, err := revisions.DeletionOf(h.folder, tombstone)
	if err != nil || !ok {
		return d, false, err
	}
	if d.Last.Entry.Kind != entry.Dir {
		return d, !h.saves.WasTemporary(d.Last, tombstone.Revision), nil
	}
	// A purge marks only files, so a purged directory is one without any others.
	hasFile := false
	err = h.folder.List(meta.ListRange{Dir: d.Last.Path, Recursive: true}, d.Until, func(x meta.Version) error {
		hasFile = x.Entry.Kind == entry.File && !x.Purged
		if hasFile {
			return errStop
		}
		return nil
	})
	return d, hasFile, ignoreStop(err)
}
