package ui

import (
	"context"
	"fmt"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/search"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

// list returns one page of a directory. History answers if the caller may see it, because only it knows authors,
// deleted files and checkpoints. Otherwise the drive does, and the page has no revision.
func (c caller) list(ctx context.Context, r api.ListRequest) (api.ListPage, error) {
	target, isDeleted, err := c.locateLast(ctx, r.Target, r.Rev)
	if err != nil {
		return api.ListPage{}, err
	}
	if isDeleted && !r.Deleted {
		return api.ListPage{}, api.ErrEntryGone()
	}
	r.Target = target
	isCurrent := fileVersion{r.Target, r.Rev}.isCurrent() && !r.Deleted && !r.Recursive
	if !c.lacksHistory || !isCurrent {
		return api.OpList.Call(ctx, c.Node, r)
	}
	tree := api.DriveTree{Folder: r.Target.Folder}
	page := api.ListPage{Folder: r.Target.Folder}
	page.Path, page.PathB64 = api.EncodePath(string(r.Target.Rel))
	self, err := api.OpDriveStat.Call(ctx, c.Node, api.DriveStatRequest{DriveTree: tree, Path: r.Target.Rel})
	if err != nil {
		return page, err
	}
	if self.Kind != api.DriveDirectory { // As in history, a file lists itself.
		page.List = []api.ListEntry{listEntryOf(string(r.Target.Rel), self)}
		return page, nil
	}
	if r.Target.Rel != "" {
		page.Directory = self.ID
	}
	found, err := api.OpDriveList.Call(ctx, c.Node, api.DriveListRequest{
		DriveTree: tree, Path: r.Target.Rel, After: api.RawPath(r.Cursor), Limit: r.Limit,
	})
	if err != nil {
		return page, err
	}
	query, err := search.Compile(r.Search)
	if err != nil {
		return page, err
	}
	for _, e := range found.Entries {
		if query.Matches(string(e.Name)) {
			page.List = append(page.List, listEntryOf(path.Join(string(r.Target.Rel), string(e.Name)), e))
		}
		if found.More {
			page.Next = string(e.Name)
		}
	}
	return page, nil
}

func listEntryOf(p string, e api.DriveEntry) api.ListEntry {
	var listed api.ListEntry
	listed.PathState = api.PathState{ID: e.ID, Kind: string(e.Kind), Size: e.Size, Mode: fmt.Sprintf("%04o", e.Mode)}
	listed.Path, listed.PathB64 = api.EncodePath(p)
	if !e.ModTime.IsZero() {
		listed.MTime = new(e.ModTime)
	}
	if e.Kind == api.DriveFile {
		listed.Content = e.Hash.String()
	}
	return listed
}

// listRest calls visit for the entries of page, which is the answer to r, and for those of all later pages.
func (c caller) listRest(
	ctx context.Context, r api.ListRequest, page api.ListPage, visit func(api.ListEntry) error,
) (err error) {
	for {
		for _, e := range page.List {
			if err := visit(e); err != nil {
				return err
			}
		}
		if err := ctx.Err(); err != nil || page.Next == "" {
			return err
		}
		r.Cursor = page.Next
		if page, err = c.list(ctx, r); err != nil {
			return err
		}
	}
}

// listedEntry is an entry with what is needed to sort it. It takes less than half the memory of an api.ListEntry.
type listedEntry struct {
	ID, Path, Content string
	Size              int64
	MTime             *time.Time
	// rest has the other fields. It is shared with entries that agree in them.
	rest *api.ListEntry

	key            string // see naturalKey
	isDir, isImage bool
	// taken is nil until a request has read the date on which the photo was taken.
	taken atomic.Pointer[time.Time]
}

// The approximate bytes in memory, apart from paths and extended attributes.
const listedEntryBytes, restBytes = 250, 500

func (e *listedEntry) whole() api.ListEntry {
	whole := *e.rest
	whole.ID = e.ID
	whole.Path = e.Path
	whole.Content = e.Content
	whole.Size = e.Size
	whole.MTime = e.MTime
	return whole
}

// restKey determines the rest of an entry, since the author and the time follow from the revision.
type restKey struct {
	kind, mode, user, group, xattrs, target, targetB64, pathB64 string

	revision            uint64
	deleted             [2]uint64
	purged, provisional bool
}

func restKeyOf(e api.ListEntry) restKey {
	key := restKey{
		kind: e.Kind, mode: e.Mode, user: e.User, group: e.Group, xattrs: string(e.Xattrs),
		target: e.Target, targetB64: e.TargetB64, pathB64: e.PathB64,
		revision: e.Revision, purged: e.Purged, provisional: e.Provisional,
	}
	if e.Deleted != nil {
		key.deleted = [2]uint64{e.Deleted.Revision, e.Deleted.LastRevision}
	}
	return key
}

// readListing continues after first, which is the answer to r, until it has all entries or maxListingBytes.
func readListing(ctx context.Context, r api.ListRequest, first api.ListPage) (*listing, error) {
	l := &listing{owner: callerOf(ctx).Owner, request: r, lastHidden: first.LastHidden}
	shared := map[restKey]*api.ListEntry{}
	size := 0
	err := callerOf(ctx).listRest(ctx, r, first, func(e api.ListEntry) error {
		if size > maxListingBytes {
			l.truncated = true
			return errEnough
		}
		key := restKeyOf(e)
		rest := shared[key]
		if rest == nil {
			rest = new(e)
			shared[key] = rest
			size += restBytes + len(e.PathB64) + 2*len(e.Target) + 2*len(e.Xattrs)
		}
		hasImageName := thumbnail.IsMedia(e.Path)
		listed := &listedEntry{
			ID: e.ID, Path: e.Path, Content: e.Content, Size: e.Size, MTime: e.MTime, rest: rest,
			key:   naturalKey(strings.TrimPrefix(e.Path, first.Path)),
			isDir: e.Kind == "directory", isImage: hasImageName && e.Kind == "file" && !e.Purged,
		}
		l.entries = append(l.entries, listed)
		size += listedEntryBytes + len(listed.Path) + len(listed.key)
		return nil
	})
	return l, ignoreEnough(err)
}
