// Package rescue saves, as ordinary files, the versions that a backup has and the cluster lacks. Package backup
// uses it before this cluster takes over a backup that is ahead of it.
//
// The two histories have diverged, and the backup's history may have been written by someone who stole the writer.
// So nothing is merged: the files go into a directory of their own, and replace nothing.
package rescue

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// File is a version to save.
type File struct {
	Path id.Path // below Target.Dir
	entry.Content
	entry.Attributes // zero for an older version
}

// Plan lists the content that theirs has gained since the two histories diverged. It includes versions that theirs
// has since replaced or deleted, because ransomware may have done that. It leaves out content that a current file
// of ours has, and content that ours has purged.
func Plan(ours, theirs *meta.FolderView) (files []File, _ error) {
	ourHead, err := ours.Head()
	if err != nil {
		return nil, err
	}
	theirHead, err := theirs.Head()
	if err != nil {
		return nil, err
	}
	common, err := lastCommon(ours, theirs, min(ourHead.Revision, theirHead.Revision))
	if err != nil || common == theirHead.Revision {
		return nil, err
	}
	lacking := make(map[id.Digest]meta.Content)
	err = theirs.Contents(common, theirHead.Revision, func(c meta.Content) error {
		lacking[c.Hash] = c
		return nil
	})
	if err != nil || len(lacking) == 0 {
		return nil, err
	}
	err = ours.Tree("", ourHead.Revision, func(x meta.Version) error {
		delete(lacking, x.Entry.Hash)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := dropPurged(ours, lacking); err != nil {
		return nil, err
	}

	err = theirs.Tree("", theirHead.Revision, func(x meta.Version) error {
		if _, ok := lacking[x.Entry.Hash]; ok {
			files = append(files, File{Path: x.Path, Content: x.Entry.Content, Attributes: x.Entry.Attributes})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		delete(lacking, f.Hash)
	}
	for _, c := range lacking {
		p, err := theirs.PathOf(c.Position)
		if err != nil {
			return nil, err
		}
		older := id.Path(fmt.Sprintf("Older versions/%d/%s", c.Revision, string(p)))
		files = append(files, File{Path: older, Content: c.Content})
	}
	entries := theirs.Entries()
	if entries.HasMarks() { // Machines must not get a person's protected names, but this may be the only copy.
		for i := range files {
			files[i].Path = harmlessPath(files[i].Path, entry.File)
		}
	}
	return files, entries.Err()
}

func harmlessPath(p id.Path, kind entry.Kind) id.Path {
	if p == "" {
		return ""
	}
	return harmlessPath(p.Dir(), entry.Dir).Join(meta.HarmlessName(p.Base(), kind))
}

func dropPurged(ours *meta.FolderView, contents map[id.Digest]meta.Content) error {
	purges, err := ours.Purges()
	if err != nil {
		return err
	}
	for _, p := range purges {
		if err := ours.PurgedBy(p, func(x history.Record) { delete(contents, x.Hash) }); err != nil {
			return err
		}
	}
	return nil
}

// lastCommon returns the newest revision up to r that both histories share, or 0.
func lastCommon(ours, theirs *meta.FolderView, r id.Revision) (id.Revision, error) {
	for ; r > 0; r-- {
		our, found, err := ours.Commit(r)
		if err != nil {
			return 0, err
		}
		their, _, err := theirs.Commit(r)
		if err != nil {
			return 0, err
		}
		if found && our.Hash == their.Hash {
			break
		}
	}
	return r, nil
}
