package history

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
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

// findSetAside notes what the requested revisions have set aside from p or from below it, and the conflict copies of p
// that were discarded. History stores those versions under another path, so the log of p has to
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
			l.setAside = append(l.setAside, x)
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
			l.setAside = append(l.setAside, x)
		}
	}
	slices.SortStableFunc(l.setAside, func(a, b meta.Version) int { return cmp.Compare(b.Revision, a.Revision) })
	return nil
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
			return api.LogEntry{Version: l.s.logVersion(l.v, c, x, meta.Version{})}, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
