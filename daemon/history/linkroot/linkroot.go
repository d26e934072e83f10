// Package linkroot finds the file or directory that a link shows.
//
// A link follows its entry, and not a path, so a file that later takes the path stays private. The exception is
// a program that saves in several commits, and leaves a new entry under the old name. That has the same result as
// overwriting the file, so the link passes to the new entry. Package saves decides what a save is.
package linkroot

import (
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/history/saves"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// maxSaves limits the saves that one search follows.
const maxSaves = 100_000

// Open returns the state of its folder that a share shows. The caller must close it before v.
func Open(v *meta.View, s meta.Share) *history.Tree {
	if s.Revision != 0 {
		return history.Open(v.Rows(), s.Folder, s.Revision)
	}
	head, err := v.In(s.Folder).HeadRevision()
	t := history.Open(v.Rows(), s.Folder, head)
	t.Fail(err)
	return t
}

// Successor returns the path that the deleted directory of a share had last, if something else has that path now.
// t is from Open, and gets any error.
func Successor(t *history.Tree, s meta.Share) (path id.Path, ok bool) {
	if s.Root == entry.Root || t.Head(s.Root).IsLive() {
		return "", false
	}
	deleted := t.Revision(s.Root)
	if deleted == 0 {
		return "", false
	}
	last := t.At(s.Root, deleted-1)
	if !last.IsLive() || last.Kind != entry.Dir {
		return "", false
	}
	path = t.PathOf(last.Location, deleted-1)
	at := entry.Root
	for name := range strings.SplitSeq(string(path), "/") {
		if at, ok = t.Child(entry.Location{Parent: at, Name: name}); !ok {
			return "", false
		}
	}
	return path, true
}

// Find returns the root of a share in t, which is from Open and gets any error. It reports false if the root
// is gone. The root of a folder is a directory with a zero ID. from is s.Root or, to save work, an earlier result.
func Find(v *meta.View, t *history.Tree, s meta.Share, from entry.ID) (history.Record, bool) {
	if s.Revision != 0 {
		retained, _, _, err := v.In(s.Folder).Retained(s.Revision)
		t.Fail(err)
		if !retained {
			return history.Record{}, false
		}
	}
	if s.Root == entry.Root {
		return history.Record{Version: entry.Version{State: entry.Live, Entry: entry.Entry{Kind: entry.Dir}}}, true
	}
	f := &finder{saves: saves.NewFinder(v, s.Folder, t), tree: t, share: s}
	root := f.follow(from)
	// An earlier result is only good while it stands. The editor may have given up, and put its backup back. And
	// the rename by which a draft became the file would look like one to a backup.
	stands := root.IsLive() && root.ID == from
	if !stands && from != s.Root {
		root = f.follow(s.Root)
	}
	return root, root.IsLive() && !root.Purged
}

type finder struct {
	saves *saves.Finder
	tree  *history.Tree
	share meta.Share
	// lastSaved is where the previous save was, and so most likely the next one.
	lastSaved entry.Location
}

// follow returns the newest version of the last entry in the series of saves that starts with i.
func (f *finder) follow(i entry.ID) history.Record {
	since := f.share.First
	for range maxSaves {
		x := f.tree.At(i, ^id.Revision(0))
		if x.Kind != entry.File || f.share.Revision != 0 {
			return x
		}
		next, at, ok := f.successor(x, since)
		if !ok {
			return x
		}
		i = next
		since = at
	}
	return history.Record{}
}

// successor returns the file that has replaced x in a save after the revision since, and when it did.
// It trusts only what pruning keeps: newest versions, the index of names, and the headers of revisions.
func (f *finder) successor(x history.Record, since id.Revision) (entry.ID, id.Revision, bool) {
	if renamed, ok := f.arrival(x, since); ok { // Its last name may be that of a backup.
		place := f.placeAt(x, renamed-1)
		if next, at, ok := f.saves.Successor(place, renamed); ok {
			f.lastSaved = place
			return next, at, true
		}
	}
	if x.State != entry.Deleted || x.Revision <= since {
		return entry.ID{}, 0, false
	}
	f.lastSaved = x.Location
	return f.saves.Successor(x.Location, x.Revision)
}

// arrival returns the revision at which x got its location, if that is after since.
func (f *finder) arrival(x history.Record, since id.Revision) (id.Revision, bool) {
	before := since
	after := x.Revision
	if !x.IsLive() {
		after--
	}
	if after <= before || f.wasAt(x.ID, x.Location, before) || !f.wasAt(x.ID, x.Location, after) {
		return 0, false
	}
	for after-before > 1 {
		middle := before + (after-before)/2
		if f.wasAt(x.ID, x.Location, middle) {
			after = middle
		} else {
			before = middle
		}
	}
	return after, true
}

// placeAt returns the location that x had at revision r. If that version has been pruned, it finds only a
// location in the last directory of x, and otherwise one without a name.
func (f *finder) placeAt(x history.Record, r id.Revision) entry.Location {
	for _, place := range []entry.Location{f.tree.At(x.ID, r).Location, f.lastSaved} {
		if f.wasAt(x.ID, place, r) {
			return place
		}
	}
	return entry.Location{Parent: x.Parent, Name: f.tree.NameAt(x.Parent, x.ID, r)}
}

func (f *finder) wasAt(i entry.ID, l entry.Location, r id.Revision) bool {
	child, ok := f.tree.ChildAt(l, r)
	return ok && child == i
}
