package revisions

import (
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// includeLateSaves advances c, the last commit up to t, to what was saved by t but committed later.
func (c *Resolved) includeLateSaves(v *meta.View, f id.Folder, t time.Time) error {
	folder := v.In(f)
	last, err := folder.Times().NewestSaved(t)
	if err != nil {
		return err
	}
	if last <= c.Revision {
		return nil
	}
	kind, err := LastKind(folder, c.Path)
	if err != nil {
		return err
	}
	if kind == entry.Dir {
		return c.advanceDir(v, f, t, last)
	}
	return c.advanceFile(v, f, t, last)
}

// advanceDir stops before the first change in the directory that was saved after t.
func (c *Resolved) advanceDir(v *meta.View, f id.Folder, t time.Time, last id.Revision) error {
	passedTooNew := false
	for r := c.Revision + 1; r <= last; r++ {
		folder := v.In(f)
		next, _, err := folder.Commit(r)
		if err != nil {
			return err
		}
		change, err := LastChange(folder, c.Path, r-1, r)
		if err != nil {
			return err
		}
		retained, _, _, err := folder.Retained(r)
		if err != nil {
			return err
		}
		tooNew := next.SavedAt().After(t)
		untouched := change.Revision == 0 && c.Path != ""
		switch {
		case untouched && retained, untouched && tooNew:
		// This revision makes no difference to the directory. An untouched one that is pruned and old enough
		// is not skipped, because history may no longer show what it changed.
		case tooNew:
			// Every later revision contains this change, so none of them can be selected.
			passedTooNew = true
		case passedTooNew:
			// This change belongs to the time t, but no revision has it without the newer one.
			c.Notice = "this omits changes that were saved by that time but synced after newer ones; " +
				"choose a single file to get them"
			return nil
		default:
			c.Commit = next
		}
	}
	return nil
}

// advanceFile selects the file's last save up to t, on any node.
func (c *Resolved) advanceFile(v *meta.View, f id.Folder, t time.Time, last id.Revision) error {
	asked := c.Path
	folder := v.In(f)
	current, _, err := folder.At(asked, c.Revision)
	if err != nil {
		return err
	}
	selected, _, err := folder.Commit(current.Revision)
	if err != nil {
		return err
	}
	var tooNew entry.Entry // the file after its last change, if that was saved after t
	// Saves that were made offline are committed late and out of order, so a save that is too new does not
	// end the search.
	for r := c.Revision + 1; r <= last; r++ {
		next, _, err := folder.Commit(r)
		if err != nil {
			return err
		}
		version, _, err := folder.At(asked, r)
		if err != nil {
			return err
		}
		retained, _, _, err := folder.Retained(r)
		if err != nil {
			return err
		}
		if next.SavedAt().After(t) {
			if version.Revision == r {
				tooNew = version.Entry
			}
			continue
		}
		path, err := findSave(v.In(next.Folder), asked, next)
		if err != nil {
			return err
		}
		switch {
		case path == "" && !retained:
			c.Notice = "saves up to that time were pruned by the retention policy; using the last retained version"
		case path == "":
			// The revision saved nothing at this path.
		case path != asked && next.SavedAt().Before(selected.SavedAt()):
			// The save went to another path, and the one already selected is more recent.
		case path == asked && tooNew.Kind != entry.Absent && version.Entry.SameContent(tooNew):
			// The content comes from the newer save. Only the attributes are old enough.
		default:
			selected = next
			*c = Resolved{Commit: next, Path: path, Notice: divertedNotice(asked, path)}
		}
	}
	return nil
}

// followSave adjusts c, which the user selected by the name that it had in the queue.
func (c *Resolved) followSave(v *meta.View) error {
	path, err := findSave(v.In(c.Commit.Folder), c.Path, c.Commit)
	if err != nil {
		return err
	}
	folder := v.In(c.Folder)
	kind, err := LastKind(folder, c.Path)
	if err != nil {
		return err
	}
	if path != "" && kind != entry.Dir {
		c.Notice = divertedNotice(c.Path, path)
		c.Path = path
	}
	if c.Notice == "" && CommittedUpTo(folder, c.Revision) == c.Revision {
		c.Notice = fmt.Sprintf("that save is now revision %d, which includes anything that other machines committed first",
			c.Revision)
	}
	return nil
}

func divertedNotice(p, actual id.Path) string {
	if p == actual {
		return ""
	}
	const text = "that version of %s is in history as %s, because another machine changed or moved the file first"
	return fmt.Sprintf(text, api.InertPath(p), api.InertPath(actual))
}

// findSave returns where c put what its author saved at p, or "" if it saved nothing there. That is
// another path if the save became a conflict copy or followed another node's move.
func findSave(folder *meta.FolderView, p id.Path, c meta.Commit) (found id.Path, err error) {
	at, _, err := folder.At(p, c.Revision)
	if err != nil {
		return p, err
	}
	if p == "" || at.Revision == c.Revision {
		return p, nil
	}
	changed, _, err := folder.Commit(at.Revision)
	if err != nil {
		return "", err
	}
	if changed.Node == c.Node && at.Revision != 0 {
		return "", nil
	}
	err = folder.Versions("", c.Revision, c.Revision, func(x meta.Version) error {
		if x.ID == at.ID && changed.Time.After(c.SavedAt()) {
			found = x.Path
			return errStop
		}
		if x.Path.Dir() != p.Dir() || rules.OriginalName(x.Path.Base()) != p.Base() {
			return nil
		}
		// If the copy existed at the time of the save, the user edited it under its own name.
		known, err := folder.Times().NewestUntil(c.SavedAt())
		if err != nil {
			return err
		}
		before, _, err := folder.At(x.Path, CommittedUpTo(folder, min(known, c.Revision-1)))
		if err != nil {
			return err
		}
		if before.Revision == 0 {
			found = x.Path
		}
		return nil
	})
	return found, ignoreStop(err)
}
