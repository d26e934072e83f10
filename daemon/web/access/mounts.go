package access

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A person can rename a mount once in each mountRenameInterval, after maxMountRenames at once. Each rename is an entry
// in the log, which no limit on size covers.
const (
	mountRenameInterval = time.Minute
	maxMountRenames     = 10
)

var (
	errMountName  = forbidden("One of your other folders has this name. Choose another.")
	errMountFixed = forbidden("This folder was shared with you. You can rename it, but not move, replace or delete it.")
	errNameInUse  = forbidden("This name is in use. Choose another.")

	errRenamesTooFast = &publicError{http.StatusTooManyRequests, "You have renamed many folders. Try again later."}
)

// describeMount reads nothing, so it also works for a folder that is suspended.
func describeMount(share meta.Share) api.DriveEntry {
	return api.DriveEntry{Name: api.RawPath(share.Mount), Kind: api.DriveDirectory, Mode: rootMode, ModTime: share.Created}
}

// isReserved reports whether a location is at the top of a person's own folder, and has the name of one of their
// mounts. It ignores case, as Windows and macOS do.
func (s *sight) isReserved(at entry.Location) bool {
	if at.Parent != entry.Root {
		return false
	}
	if s.mounts == nil {
		var err error
		s.mounts, err = mountsIn(s.view, s.share)
		s.tree.Fail(err)
	}
	return slices.ContainsFunc(s.mounts, func(mount meta.Share) bool { return spelling.Same(mount.Mount, at.Name) })
}

// mountsIn returns the other folders of the person whose own folder a share is of. Without an error, the result is
// not nil.
func mountsIn(v *meta.View, share meta.Share) ([]meta.Share, error) {
	owner, hasOwner, err := ownerOf(v, share)
	if err != nil || !hasOwner {
		return []meta.Share{}, err
	}
	folders, err := v.Shares().FoldersOf(owner)
	return slices.DeleteFunc(folders, meta.Share.IsPerson), err
}

// ownerOf returns the person whose own folder a share is of, if there is one.
func ownerOf(v *meta.View, share meta.Share) (person command.ShareID, ok bool, _ error) {
	if share.IsPerson() {
		return share.ID, true, nil
	}
	folder, _, err := v.Folder(share.Folder)
	if err != nil || folder.Person() == "" {
		return person, false, err
	}
	return v.Shares().OwnerOf(share.Folder)
}

// renameMount changes the name under which all of the person's apps show a folder. It needs no right to that folder.
func (n *Namespace) renameMount(ctx context.Context, mount meta.Share, to id.Path) error {
	name := to.Base()
	switch {
	case to.Dir() != "":
		return errMountFixed
	case !spelling.IsDirectory(name), len(name) > meta.MaxLabel:
		return pathError(reason.DriveInvalidPath, to)
	case to.Check() != nil:
		return invalidPath(to)
	}
	if refusal := n.root.share.Paths().Check(to, entry.Dir); refusal.Refuses() {
		return protectedError(refusalText(refusal))
	}
	// Count the attempt before reading the whole top of the folder.
	if !n.root.memory.mountRenames.Allow() {
		return errRenamesTooFast
	}
	if err := n.root.look(func(s *sight) error { return s.checkMountName(mount, name) }); err != nil {
		return err
	}
	return n.shares.handlers.Admin().RenameMount(ctx, n.credential, mount.ID, name)
}

// checkMountName fails if the mount would hide something under a name. s is of the person's own folder.
func (s *sight) checkMountName(mount meta.Share, name string) error {
	folders, err := s.view.Shares().FoldersOf(mount.Person)
	if err != nil {
		return err
	}
	for _, other := range folders {
		if other.ID != mount.ID && spelling.Same(other.Mount, name) {
			return errMountName
		}
	}
	for child := range s.tree.Children(entry.Root) {
		if spelling.Same(s.tree.Head(child).Name, name) {
			return errNameInUse
		}
	}
	return nil
}
