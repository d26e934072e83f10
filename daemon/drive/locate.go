package drive

import (
	"context"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// Locate implements api.OpDriveLocate.
func (t *Trees) Locate(_ context.Context, r api.DriveLocateRequest) (place api.DrivePlace, err error) {
	err = t.readTree(r.DriveTree, func(tree visibleTree) error {
		var dir id.Path
		if r.Entry != "" {
			x, p, err := revisions.Locate(tree.entries, r.Entry, tree.commit.Revision)
			if err != nil {
				return err
			}
			dir = p
			place.Deleted = x.State == entry.Deleted
		}
		place.Path = api.RawPath(Respell(tree.entries, entry.Root, Below(dir, r.Path)))
		return nil
	})
	return place, err
}

// Below returns the path that rel has when it starts at dir. Either may be empty.
func Below(dir id.Path, rel api.RawPath) id.Path {
	if rel == "" {
		return dir
	}
	return dir.Join(string(rel))
}

// ChildInAnySpelling is like tree.Child, but if no entry has exactly that name, it also tries its composed and its
// decomposed form. The two look the same, and macOS often sends the second.
func ChildInAnySpelling(tree rules.Tree, at entry.Location) (entry.ID, bool) {
	if child, ok := tree.Child(at); ok || !utf8.ValidString(at.Name) {
		return child, ok
	}
	for _, form := range []norm.Form{norm.NFC, norm.NFD} {
		other := entry.Location{Parent: at.Parent, Name: form.String(at.Name)}
		if other == at {
			continue
		}
		if child, ok := tree.Child(other); ok {
			return child, true
		}
	}
	return entry.Root, false
}

// Respell returns the path p below dir with the names that its entries have, as far as they exist.
func Respell(tree rules.Tree, dir entry.ID, p id.Path) id.Path {
	isASCII := !strings.ContainsFunc(string(p), func(r rune) bool { return r >= utf8.RuneSelf })
	if isASCII || p.Check() != nil {
		return p
	}
	names := strings.Split(string(p), "/")
	for i, name := range names {
		child, ok := ChildInAnySpelling(tree, entry.Location{Parent: dir, Name: name})
		if !ok {
			break
		}
		names[i] = tree.Head(child).Name
		dir = child
	}
	return id.Path(strings.Join(names, "/"))
}

// RespellChange applies Respell to the paths of a change, which start at root. A rename may still give an entry
// the other spelling of its own name.
func RespellChange(tree rules.Tree, root entry.ID, c api.DriveChange) api.DriveChange {
	asked := id.Path(c.Path)
	c.From = api.RawPath(Respell(tree, root, id.Path(c.From)))
	c.Path = api.RawPath(Respell(tree, root, asked))
	if c.Action == api.DriveRename && c.Path == c.From && c.Path != "" {
		c.Path = api.RawPath(id.Path(c.From).Dir().Join(asked.Base()))
	}
	return c
}

// EditedPath returns where the file is now whose version a save is based on, or "" if the save has no such base. A
// deleted file comes back through the save, but its directory does not, so that fails with api.ErrEntryGone.
func EditedPath(tree *history.Tree, c api.DriveChange) (id.Path, error) {
	if c.Action != api.DriveSave || c.Base == nil || c.Exclusive {
		return "", nil
	}
	entryID, version, err := ParseIDs(*c.Base)
	if err != nil || entryID == entry.Root {
		return "", err
	}
	file := heirOf(tree, entry.Version{ID: entryID, Version: version})
	if file.Kind != entry.File {
		return "", nil
	}
	if file.Parent != entry.Root && !tree.Head(file.Parent).IsLive() {
		return "", api.ErrEntryGone()
	}
	return tree.Path(file.ID), nil
}

// locate returns this machine's change with the paths that it has now. A mount's stay as they are: its kernel has
// resolved them, and tells spellings apart.
func (via route) locate(c api.DriveChange) (api.DriveChange, error) {
	isResolved := c.FromMount && c.In == ""
	if via.untrusted || isResolved { // Package access has located a share's change.
		return c, nil
	}
	err := via.readTree(func(v *meta.View, tree *history.Tree) error {
		if err := via.checkNotRepeat(v); err != nil {
			return err
		}
		edited, err := EditedPath(tree, c)
		if err != nil || edited != "" {
			c.Path = api.RawPath(edited)
			return err
		}
		if c.In != "" {
			dir, p, err := revisions.Locate(tree, c.In, ^id.Revision(0))
			if err != nil || !dir.IsLive() {
				return api.ErrEntryGone()
			}
			c.Path = api.RawPath(Below(p, c.Path))
		}
		c = RespellChange(tree, entry.Root, c)
		return nil
	})
	c.In = ""
	return c, err
}
