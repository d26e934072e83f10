package revisions

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Discarded returns the conflict copies of the file p that resolutions have deleted, unless the file got their content.
// p may also be the path of such a copy.
//
// They have the form of versions that were set aside: Lost has the content, and From is the path of the file. Path and
// Revision say where and when the copy had that content.
func Discarded(folder *meta.FolderView, p id.Path) (versions []meta.Version, _ error) {
	head, err := folder.Head()
	if err != nil {
		return nil, err
	}
	named, _, err := folder.At(p, head.Revision)
	if err != nil {
		return nil, err
	}
	tree := folder.Entries()
	err = folder.Conflicts(func(x meta.Conflict) error {
		isOfFile := x.ID == named.ID || x.Path == p
		concernsPath := isOfFile || x.CopyPath == p
		if !concernsPath || x.State != meta.ConflictResolved || tree.Head(x.CopyID).IsLive() {
			return nil
		}
		sides, err := folder.Sides(x)
		if err != nil {
			return err
		}
		lost := sides.Other
		wasKept := tree.At(sides.Current.ID, x.ResolvedAt).SameContent(lost.Entry)
		wasRenamed := tree.At(x.CopyID, x.ResolvedAt).IsLive()
		if lost.Entry.Kind != entry.File || wasKept || wasRenamed {
			return nil
		}
		isRetained, _, _, err := folder.Retained(lost.Revision)
		if err != nil || !isRetained {
			return err
		}
		lost.Lost = lost.Entry
		lost.Entry = entry.Entry{}
		lost.SetAside = true
		lost.To = ""
		switch {
		case isOfFile:
			lost.From = p
		case tree.Head(x.ID).IsLive():
			lost.From = tree.Path(x.ID)
		default:
			lost.From = x.Path
		}
		versions = append(versions, lost)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return versions, tree.Err()
}
