package access

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// driveOperations has a session's handlers for the drive.
type driveOperations struct{ session *Session }

// errPageFull ends a listing.
var errPageFull = errors.New("the page is full")

// open returns an Access that reads one state of a folder.
func (o driveOperations) open(tree api.DriveTree) (*Access, error) {
	a, err := o.session.Access(tree.Folder)
	if err != nil {
		return nil, err
	}
	if tree.Rev.Kind == "" {
		return a, nil
	}
	if !o.session.isDevice() {
		return nil, errNoHistory
	}
	err = a.look(func(s *sight) error {
		folder, _, err := s.view.Folder(s.share.Folder)
		if err != nil {
			return err
		}
		resolver := revisions.Resolver{NodeName: id.Node.String} // Names appear only in errors, which are replaced.
		found, err := resolver.Resolve(s.view, folder, "", tree.Rev)
		a.revision = found.Revision
		return err
	})
	return a, err
}

func (o driveOperations) stat(ctx context.Context, r api.DriveStatRequest) (api.DriveEntry, error) {
	a, err := o.open(r.DriveTree)
	if err != nil {
		return api.DriveEntry{}, err
	}
	e, err := a.Stat(ctx, id.Path(r.Path))
	if isNotFound(err) && a.revision != 0 {
		e, err = a.statHidden(id.Path(r.Path))
	}
	e.Revision = uint64(a.revision)
	return e, err
}

// statHidden describes a file that a's revision has put only in history: one that was set aside, or that has lost a
// conflict. No listing of the drive has such a file, but the log gives its path.
func (a *Access) statHidden(p id.Path) (e api.DriveEntry, err error) {
	err = a.look(func(s *sight) error {
		x, _, err := s.view.In(s.share.Folder).At(p, a.revision)
		if err != nil {
			return err
		}
		if x.Revision != a.revision || x.Lost.Kind != entry.File {
			return pathError(reason.DriveNotFound, p)
		}
		e, err = s.findReadable(api.DriveEntry{ID: x.ID.String(), Version: x.VersionID.String()})
		return err
	})
	return e, err
}

func (o driveOperations) list(ctx context.Context, r api.DriveListRequest) (api.DrivePage, error) {
	a, err := o.open(r.DriveTree)
	if err != nil {
		return api.DrivePage{}, err
	}
	limit := limitTo(r.Limit, api.MaxListLimit)
	page := api.DrivePage{Entries: []api.DriveEntry{}}
	err = a.ListAfter(ctx, id.Path(r.Path), string(r.After), func(e api.DriveEntry) error {
		if len(page.Entries) == limit {
			page.More = true
			return errPageFull
		}
		page.Entries = append(page.Entries, e)
		return nil
	})
	if errors.Is(err, errPageFull) {
		return page, nil
	}
	return page, err
}

// limitTo returns a requested limit, or most if that is missing or too high.
func limitTo(requested, most int) int {
	if requested <= 0 {
		return most
	}
	return min(requested, most)
}

func (o driveOperations) read(ctx context.Context, r api.DriveReadRequest, start func(api.CatInfo) io.Writer) error {
	a, err := o.session.Access(r.Folder)
	if err != nil {
		return err
	}
	if r.Offset < 0 || r.Length < 0 {
		return errInvalid
	}
	var file api.DriveEntry
	err = a.look(func(s *sight) (err error) {
		file, err = s.findReadable(r.File)
		return err
	})
	if err != nil {
		return err
	}
	offset := min(r.Offset, file.Size)
	length := min(r.Length, file.Size-offset)
	content := a.download(ctx, file)
	content.offset = offset
	content.size = offset + length
	if err := content.fill(); err != nil { // The caller can still answer with an error.
		return err
	}
	_, err = io.Copy(callerWriter{start(api.CatInfo{Size: length})}, content)
	return err
}

// callerWriter marks the errors of a writer as the caller's own.
type callerWriter struct{ w io.Writer }

func (c callerWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	if err != nil {
		return n, callerError{err}
	}
	return n, nil
}

// findReadable returns the version that named stands for, if the share may read it.
func (s *sight) findReadable(named api.DriveEntry) (api.DriveEntry, error) {
	if s.share.UploadOnly {
		return api.DriveEntry{}, errNoDownload
	}
	x, ok := s.findVersion(named)
	if ok && !s.share.Kind.SeesHistory() {
		now := s.current(x.ID)
		ok = s.sees(now) && now.SameContent(x.Entry)
	}
	switch {
	case !ok, x.Kind != entry.File:
		return api.DriveEntry{}, pathError(reason.DriveNotFound, "")
	case x.Purged:
		return api.DriveEntry{}, pathError(reason.DrivePurged, "")
	}
	return drive.EntryOf(x.Version), nil
}

// findVersion returns the stored version with the IDs of named, if its entry is within the share's reach. It
// believes no other field, so knowing a hash gives a client nothing.
func (s *sight) findVersion(named api.DriveEntry) (history.Record, bool) {
	entryID, version, err := drive.ParseIDs(named)
	if err != nil || entryID == entry.Root {
		return history.Record{}, false
	}
	x, ok, err := s.share.VisibleVersions(s.tree).Find(entryID, version)
	s.tree.Fail(err)
	if !ok || !s.contains(x.ID) || !s.hasStayed(x.ID, x.Version.Version) {
		return history.Record{}, false
	}
	return x, !s.share.UploadOnly || s.owns(s.current(x.ID))
}

// hasStayed reports whether the given version of an entry, and each later one, was below the share's root when
// it was replaced. Only such a version may be the base of a save. The rules drop a save whose content the entry has
// had since the base, so a client could otherwise test a guess at what the file contained while it was outside.
func (s *sight) hasStayed(i entry.ID, since entry.VersionID) bool {
	if s.share.Root == entry.Root {
		return true
	}
	last := ^id.Revision(0) // the last revision in which x was current
	for x := range s.share.VisibleRecords(s.tree, i) {
		if !s.containedAt(x.Parent, last) {
			return false
		}
		if x.Version.Version == since {
			break
		}
		last = cmp.Or(x.Gap, x.Revision) - 1
	}
	return true
}

// containedAt reports whether the directory dir was the share's root in revision r, or was below it.
func (s *sight) containedAt(dir entry.ID, r id.Revision) bool {
	// What pruning leaves of a revision can have a cycle.
	for range id.MaxPath / 2 {
		if dir == s.share.Root || dir == entry.Root {
			break
		}
		dir = s.tree.At(dir, r).Parent
	}
	return dir == s.share.Root
}

// describeVersion is like findVersion, but returns a zero entry if there is none.
func (a *Access) describeVersion(named api.DriveEntry) (found api.DriveEntry, err error) {
	err = a.look(func(s *sight) error {
		if x, ok := s.findVersion(named); ok {
			found = drive.EntryOf(x.Version)
		}
		return nil
	})
	return found, err
}

func (o driveOperations) change(ctx context.Context, r api.DriveChange, data io.Reader) (api.DriveEntry, error) {
	a, err := o.session.Access(r.Folder)
	if err != nil {
		return api.DriveEntry{}, err
	}
	change := api.DriveChange{Action: r.Action, Path: r.Path, Exclusive: r.Exclusive, Key: r.Key, In: r.In}
	switch r.Action {
	case api.DriveSave:
		change.Size = r.Size
		change.ModTime = r.ModTime
		return a.saveFrom(ctx, r.Base, change, data)
	case api.DriveMakeDirectory:
	case api.DriveRename:
		change.From = r.From
	case api.DriveRemove:
		change.Recursive = r.Recursive
		if r.Base != nil {
			// If the base is pruned or out of reach, the client has seen no file, and none is removed.
			seen, err := a.describeVersion(*r.Base)
			if err != nil {
				return api.DriveEntry{}, err
			}
			change.Base = &seen
		}
	default:
		return api.DriveEntry{}, errForbidden
	}
	return a.Change(ctx, change, nil)
}

// saveFrom is Change for a save whose base, which may be nil, comes from the client.
func (a *Access) saveFrom(
	ctx context.Context, base *api.DriveEntry, save api.DriveChange, data io.Reader,
) (api.DriveEntry, error) {
	if base != nil {
		// If the base is pruned or out of reach, the client has seen no file. The save then replaces none.
		seen, err := a.describeVersion(*base)
		if err != nil {
			return api.DriveEntry{}, err
		}
		save.Base = &seen
	}
	saved, err := a.Change(ctx, save, data)
	if err != nil {
		return api.DriveEntry{}, err
	}
	// The content may have ended up in a conflict copy. The save has worked, even if that cannot be looked up.
	if stored, _ := a.describeVersion(saved); stored.ID != "" {
		stored.Revision = saved.Revision
		return stored, nil
	}
	return saved, nil
}
