package history

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// actionSetAside labels a version that was taken out of a folder, and exists only in history.
const actionSetAside = "set-aside"

// hiddenAction returns the label of a version whose content is in Lost.
func hiddenAction(x meta.Version) string {
	if x.SetAside {
		return actionSetAside
	}
	return actionConflict
}

// asideVersion is a version that was set aside. conflict is the ID of its conflict, while that is open.
type asideVersion struct {
	meta.Version
	conflict string
}

// findSetAside notes what the requested revisions have set aside from p or from below it, and the conflict copies of p
// that are undecided or were discarded. History stores those versions under another path, so the log of p has to
// merge them with its own.
func (l *logQuery) findSetAside(p id.Path) error {
	oldest, err := l.oldest()
	if err != nil {
		return err
	}
	newest, err := l.newest()
	if err != nil {
		return err
	}
	add := func(x meta.Version) error {
		if x.From == p || l.match.match(x.From, p) {
			x.From = "" // Otherwise it would look like a rename.
			l.setAside = append(l.setAside, asideVersion{Version: x})
		}
		return nil
	}
	if err := l.folder.SetAside(p, newest, oldest, add); err != nil {
		return err
	}
	discarded, err := revisions.Discarded(l.folder, p)
	if err != nil {
		return err
	}
	for _, x := range discarded {
		if x.From == p && oldest <= x.Revision && x.Revision <= newest {
			x.From = ""
			l.setAside = append(l.setAside, asideVersion{Version: x})
		}
	}
	if err := l.findUndecided(p, newest, oldest); err != nil {
		return err
	}
	slices.SortStableFunc(l.setAside, func(a, b asideVersion) int { return cmp.Compare(b.Revision, a.Revision) })
	return nil
}

// findUndecided notes the copies of the open conflicts of the file p.
func (l *logQuery) findUndecided(p id.Path, newest, oldest id.Revision) error {
	open, err := l.folder.OpenConflictRecords()
	if err != nil {
		return err
	}
	tree := l.folder.Entries()
	for _, c := range open {
		if c.CopyID == entry.Root || tree.Path(c.ID) != p {
			continue
		}
		// The copy's own revision names its author. The newest one of its path may be the rename of a parent.
		saved := tree.Revision(c.CopyID)
		if saved < oldest || saved > newest {
			continue
		}
		isRetained, _, _, err := l.folder.Retained(saved)
		if err != nil {
			return err
		}
		kept := tree.At(c.CopyID, saved)
		if !isRetained || kept.Kind != entry.File {
			continue
		}
		x := meta.Version{
			ID: c.CopyID, Path: tree.PathOf(kept.Location, saved), Revision: saved,
			Lost: kept.WithoutLocation(), SetAside: true, Purged: kept.Purged,
		}
		l.setAside = append(l.setAside, asideVersion{x, fmt.Sprintf("%s#%d", l.f.Name, c.Number)})
	}
	return tree.Err()
}

// emitSetAsideAfter emits the results of findSetAside that are newer than revision r.
func (l *logQuery) emitSetAsideAfter(r id.Revision) error {
	for len(l.setAside) > 0 && l.setAside[0].Revision > r {
		x := l.setAside[0]
		l.setAside = l.setAside[1:]
		c, err := l.commit(x.Revision)
		if err != nil {
			return err
		}
		err = l.emit(c, func() (api.LogEntry, error) {
			version := l.s.logVersion(l.v, c, x.Version, meta.Version{})
			version.Conflict = x.conflict
			return api.LogEntry{Version: version}, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
