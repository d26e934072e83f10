package workspace

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// maxPlacementSearch limits the versions of one entry that IsForeign reads.
const maxPlacementSearch = 1 << 14

// HasOtherParty reports whether someone outside the cluster has ever changed the folder: its owner if
// this node is a guest, and otherwise one of its guests. If it cannot tell, it returns true.
func (w *Workspace) HasOtherParty() bool {
	if w.Guest {
		return true
	}
	v := w.Machine.View()
	defer v.Close()
	_, found, err := w.beforeGuests(v)
	return found || err != nil
}

// IsForeign reports whether the other party may have given an entry its path, by creating or moving it
// or one of its directories. It is false only if history proves that members did all of that.
func (w *Workspace) IsForeign(e entry.ID) bool {
	if w.Guest {
		return true
	}
	v := w.Machine.View()
	defer v.Close()
	first, found, err := w.beforeGuests(v)
	if err != nil || !found {
		return err != nil
	}
	folder := v.In(w.ID)
	h := placements{folder: folder, shares: v.Shares(), tree: folder.Entries(), first: first}
	synced := w.Local.Tree(w.ID)
	for depth := 0; e != entry.Root; depth++ {
		l := h.tree.Head(e).Location
		if row := synced.Get(e); row.Exists() {
			l = row.Location
		}
		if depth > id.MaxPath || !h.areByMembers(e) { // A mixture of two trees can have a cycle.
			return true
		}
		e = l.Parent
	}
	return h.tree.Err() != nil || synced.Err() != nil
}

// beforeGuests returns a revision that precedes all saves by guests. found is false if there are none.
func (w *Workspace) beforeGuests(v *meta.View) (first id.Revision, found bool, err error) {
	shares, err := v.Shares().All()
	for _, s := range shares {
		if s.Folder != w.ID || s.Used == 0 {
			continue
		}
		if !found || s.First < first {
			first = s.First
		}
		found = true
	}
	return first, found, err
}

// placements finds out who has created, restored or moved entries after the revision first.
type placements struct {
	folder *meta.FolderView
	shares meta.ShareView
	tree   *history.Tree
	first  id.Revision
}

// areByMembers reports whether only members can have brought e to the places that it has had.
func (h placements) areByMembers(e entry.ID) bool {
	var newer history.Record
	count := 0
	for x := range h.tree.Records(e, ^id.Revision(0)) {
		stayed := x.IsLive() && x.Location == newer.Location && !h.mayHideReturn(newer)
		if newer.IsLive() && !stayed && !h.isByMember(newer.Revision) {
			return false
		}
		if x.Revision <= h.first {
			return true
		}
		count++
		if count > maxPlacementSearch {
			return false
		}
		newer = x
	}
	return !newer.IsLive() || h.isByMember(newer.Revision)
}

// mayHideReturn reports whether x is a guest's version of a file, and those before it are pruned. The
// guest may have brought the file back then. Directories get versions from every change inside them.
func (h placements) mayHideReturn(x history.Record) bool {
	return x.Gap != 0 && x.Kind != entry.Dir && !h.hasMemberAsAuthor(x.Revision)
}

// isByMember reports whether a member made all the difference between revision r and what precedes it.
func (h placements) isByMember(r id.Revision) bool {
	if r > 1 {
		if retained, _, _, err := h.folder.Retained(r - 1); err != nil || !retained {
			return false
		}
	}
	return h.hasMemberAsAuthor(r)
}

func (h placements) hasMemberAsAuthor(r id.Revision) bool {
	commit, ok, err := h.folder.Commit(r)
	if err != nil || !ok {
		return false
	}
	isGuest, err := h.shares.IsGuest(commit.Node)
	return err == nil && !isGuest
}
