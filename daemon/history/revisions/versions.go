package revisions

import (
	"errors"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// LastChange returns a newest version within p from the revisions in (after, last], or the zero
// Version if there is none.
func LastChange(folder *meta.FolderView, p id.Path, after, last id.Revision) (found meta.Version, err error) {
	err = folder.Versions(p, last, after+1, func(x meta.Version) error {
		found = x
		return errStop
	})
	return found, ignoreStop(err)
}

// EntryAt returns the entry that reading x at revision r yields. The loser of a conflict that has
// no conflict copy is readable only at its own revision.
func EntryAt(x meta.Version, r id.Revision) entry.Entry {
	if x.Lost.Kind != entry.Absent && x.Revision == r {
		return x.Lost
	}
	return x.Entry
}

// Action names the change from prev to cur. from is the earlier path, or "" unless it was renamed.
func Action(prev, cur entry.Entry, from id.Path) string {
	switch {
	case cur.Kind == entry.Absent:
		return "delete"
	case from != "":
		return "rename"
	case prev.Kind == entry.Absent:
		return "create"
	case prev.SameContent(cur):
		return "attributes"
	}
	return "modify"
}

// Deletion is a deleted path that can be recovered.
type Deletion struct {
	Last   meta.Version // the last retained version
	Until  id.Revision  // the newest retained revision that has it
	Commit meta.Commit

	Discarded bool // the user deleted it by resolving a conflict
}

// DeletionOf reports whether x is the tombstone of a path that can be recovered. Renamed and
// forgotten paths also leave tombstones, but their files still exist.
func DeletionOf(folder *meta.FolderView, x meta.Version) (d Deletion, ok bool, err error) {
	if x.Revision == 0 || x.Entry.Kind != entry.Absent || x.To != "" || x.Lost.Kind != entry.Absent {
		return d, false, nil
	}
	c, _, err := folder.Commit(x.Revision)
	if err != nil {
		return d, false, err
	}
	if c.Origin == command.OriginForget {
		return d, false, nil
	}
	d.Commit = c
	d.Discarded = c.Origin == command.OriginResolve
	if d.Until, err = RetainedBefore(folder, x.Revision); err != nil {
		return d, false, err
	}
	d.Last, _, err = folder.At(x.Path, d.Until)
	return d, d.Last.Entry.Kind != entry.Absent, err
}

// errStop ends an iteration early.
var errStop = errors.New("stop iteration")

func ignoreStop(err error) error {
	if errors.Is(err, errStop) {
		return nil
	}
	return err
}
