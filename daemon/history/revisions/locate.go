package revisions

import (
	"encoding/hex"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Locate finds the entry with an ID, as clients write it, in revision r. The path of a deleted entry is the last that it
// had. It fails with api.ErrEntryGone if there was no such entry by then.
func Locate(tree *history.Tree, entryID string, r id.Revision) (history.Record, id.Path, error) {
	raw, err := hex.DecodeString(entryID)
	if err != nil || len(raw) != len(entry.ID{}) {
		return history.Record{}, "", api.ErrEntryGone()
	}
	x := tree.At(entry.ID(raw), r)
	if x.State == entry.Redirected {
		x = tree.At(x.Redirect, r)
	}
	switch x.State {
	case entry.Live:
	case entry.Hidden:
		r = x.Revision
	case entry.Deleted:
		r = x.Revision - 1
	default:
		return history.Record{}, "", api.ErrEntryGone()
	}
	return x, tree.PathOf(x.Location, r), nil
}

// PlaceNow returns the path at which an entry of revision r comes back: below the nearest of its directories that
// still exists, wherever that is now. tree is the head.
func PlaceNow(tree *history.Tree, i entry.ID, r id.Revision) id.Path {
	x := tree.At(i, r)
	below := x.Name
	for x.Parent != entry.Root && !tree.Head(x.Parent).IsLive() && len(below) <= id.MaxPath {
		x = tree.At(x.Parent, r)
		below = x.Name + "/" + below
	}
	return tree.Path(x.Parent).Join(below)
}
