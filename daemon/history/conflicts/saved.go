package conflicts

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// saveOf returns where and when side, one of the versions in conflict x, was saved. People choose a side by that
// time, so it must not be the time of reconnecting, of starting the daemon, or of a later move.
func saveOf(folder *meta.FolderView, x meta.Conflict, side meta.Version) (by id.Node, saved time.Time, err error) {
	tree := folder.Entries()
	revision := side.Revision
	competesByContent := x.CopyID != entry.Root
	for r := range tree.Records(side.ID, side.Revision) {
		if !r.SameContent(side.Entry) {
			break
		}
		revision = r.Revision
		if !competesByContent {
			break
		}
	}
	if err := tree.Err(); err != nil {
		return by, saved, err
	}
	commit, _, err := folder.Commit(revision)
	if err != nil {
		return by, saved, err
	}
	base, _, err := folder.Commit(x.Base)
	if err != nil {
		return by, saved, err
	}
	// A daemon that was stopped or paused sees a save late, and then the file has the time. A time from before
	// the common version is not that of this save, as when an old file was copied over it.
	modified := side.Entry.ModTime.Time()
	wasSeenLate := modified.After(base.SavedAt()) && modified.Before(commit.SavedAt())
	if side.Entry.Kind == entry.File && wasSeenLate {
		return commit.Node, modified, nil
	}
	return commit.Node, commit.SavedAt(), nil
}
