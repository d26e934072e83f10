package revisions

import (
	"cmp"

	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
)

// OtherFolder returns the other folder of the move that c is part of, if this machine's user may hear of it. They may
// not if a person has moved the files into or out of a folder for which isPrivate is true.
func OtherFolder(v *meta.View, c meta.Commit, isPrivate func(meta.Folder) bool) (meta.Folder, bool, error) {
	f, exists, err := v.Folder(c.Move.Other)
	if err != nil || !exists || f.Removed {
		return meta.Folder{}, false, err
	}
	if !isPrivate(f) {
		return f, true, nil
	}
	isByShare, err := v.Shares().IsGuest(c.Node)
	return f, !isByShare, err
}

// FolderTitle returns the name of f as people have written it.
func FolderTitle(f meta.Folder) string { return cmp.Or(spelling.Title(f.Name, f.Directory()), f.Name) }
