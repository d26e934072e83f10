package access

import (
	"context"
	"errors"
	"net/http"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// errGone answers an ID that is unknown, deleted or out of sight. A client must not be able to tell which.
var errGone = errors.Join(
	&publicError{http.StatusNotFound, "This file or folder has been deleted, or moved to where you cannot see it."},
	api.ErrEntryGone(),
)

// locate returns the path of the entry with an ID, if the share sees it. The empty ID is that of the share's root.
func (s *sight) locate(entryID string) (id.Path, error) {
	if entryID == "" {
		return "", nil
	}
	x, inFolder, err := revisions.Locate(s.tree, entryID, ^id.Revision(0))
	root := s.tree.Path(s.root.ID)
	if err != nil || !inFolder.Within(root) {
		return "", errGone
	}
	p := inFolder.Rebase(root, "")
	if seen, err := s.find(p); err != nil || seen.ID != x.ID {
		return "", errGone
	}
	return p, nil
}

// locateChange returns a change with the paths that it has now, and without In.
func (s *sight) locateChange(c api.DriveChange) (api.DriveChange, error) {
	in := c.In
	c.In = ""
	edited, err := drive.EditedPath(s.tree, c)
	if err != nil {
		return c, errGone
	}
	if edited != "" {
		root := s.tree.Path(s.root.ID)
		if !edited.Within(root) {
			return c, errMoved
		}
		c.Path = api.RawPath(edited.Rebase(root, ""))
		return c, nil
	}
	dir, err := s.locate(in)
	if err != nil {
		return c, err
	}
	c.Path = api.RawPath(drive.Below(dir, c.Path))
	if s.access.exactNames {
		return c, nil
	}
	return drive.RespellChange(s.tree, s.root.ID, c), nil
}

func (o driveOperations) locate(_ context.Context, r api.DriveLocateRequest) (place api.DrivePlace, _ error) {
	a, err := o.open(r.DriveTree)
	if err != nil {
		return place, err
	}
	err = a.look(func(s *sight) error {
		dir, err := s.locate(r.Entry)
		if err != nil && s.share.Kind.SeesHistory() { // Such a share has the whole folder, with what was deleted.
			x, last, unknown := revisions.Locate(s.tree, r.Entry, ^id.Revision(0))
			if unknown == nil && !x.IsLive() {
				place = api.DrivePlace{Path: api.RawPath(drive.Below(last, r.Path)), Deleted: x.State == entry.Deleted}
				return nil
			}
		}
		if err != nil {
			return err
		}
		p := drive.Below(dir, r.Path)
		if !s.share.UploadOnly { // The spelling would show that someone else has a file of that name.
			p = drive.Respell(s.tree, s.root.ID, p)
		}
		place.Path = api.RawPath(p)
		return nil
	})
	return place, err
}
