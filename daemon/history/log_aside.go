package history

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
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

// findSetAside notes what the requested revisions have set aside from p or from below it. History stores those versions
// under another path, so the log of p has to merge them with its own.
func (l *logQuery) findSetAside(p id.Path) error {
	oldest, err := l.oldest()
	if err != nil {
		return err
	}
	newest, err := l.newest()
	if err != nil {
		return err
	}
	return l.folder.SetAside(p, newest, oldest, func(x meta.Version) error {
		if x.From == p || l.match.match(x.From, p) {
			x.From = "" // Otherwise it would look like a rename.
			l.setAside = append(l.setAside, x)
		}
		return nil
	})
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
