package history

import (
	"iter"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Paths reads a Tree by path. A revision beyond the head means the head, and the empty path is the
// root. Errors are reported by [Tree.Err].
type Paths struct {
	*Tree
	// Retained returns the nearest revisions that have not been pruned, at or before r and at or
	// after r. Revision 0, the empty folder, is never pruned.
	Retained func(r id.Revision) (before, after id.Revision)
}

// Item is the state of a path. Its Revision is when the path got that state, which is later than
// the entry's version if a parent directory has moved since. It is 0 if nothing is known.
type Item struct {
	Record
	Path id.Path
	// From is the previous path of a moved entry, or the original of a conflict copy. Only History
	// and Changes set it.
	From id.Path
	// To is where the entry went, if it left Path by a move. The State is then Deleted.
	To id.Path
}

// span is an inclusive range of revisions during which an entry had one path.
type span struct {
	binding
	first, last id.Revision
}

// spans yields the entries that were at path at or before newest, newest first. No row contains a path, so
// they are derived from the spans of the parent directory, and so on up to the root.
func (t Paths) spans(path id.Path, newest id.Revision) iter.Seq[span] {
	if path == "" {
		root := span{binding{state: entry.Live}, 1, min(newest, t.head)}
		return func(yield func(span) bool) { yield(root) }
	}
	return t.childSpans(t.spans(path.Dir(), newest), path.Base())
}

// childSpans yields the entries that had the given name in any of dirs, newest first. dirs must be in that
// order.
func (t Paths) childSpans(dirs iter.Seq[span], name string) iter.Seq[span] {
	return func(yield func(span) bool) {
		for dir := range dirs {
			// Each row of the name index holds until the next one, so step back one row at a time. If there
			// are no more, the revision is 0, which ends the loop.
			for last := dir.last; last >= dir.first; {
				child := t.binding(entry.Location{Parent: dir.id, Name: name}, last)
				// A child that came along with its directory has had this path only since the directory
				// did.
				first := max(child.revision, dir.first)
				vacant := child.state == 0
				if !vacant && !yield(span{child, first, last}) {
					return
				}
				last = first - 1
			}
		}
	}
}

// EverAt yields the entries that have been at path. It may repeat them.
func (t Paths) EverAt(path id.Path) iter.Seq[entry.ID] {
	return func(yield func(entry.ID) bool) {
		t.spans(path, t.head)(func(s span) bool { return yield(s.id) })
	}
}

// EverIn yields the entries that have been children of dir. It may repeat them.
func (t Paths) EverIn(dir entry.ID) iter.Seq[entry.ID] {
	return func(yield func(entry.ID) bool) {
		always := span{binding{id: dir}, 1, t.head} // The directory counts wherever it was.
		for name, dirs := range t.namesIn([]span{always}, "") {
			for child := range t.childSpans(slices.Values(dirs), name) {
				if !yield(child.id) {
					return
				}
			}
		}
	}
}

// retainedBefore returns the newest retained revision that is strictly before r, which must not be 0.
func (t Paths) retainedBefore(r id.Revision) id.Revision {
	before, _ := t.Retained(r - 1)
	return before
}

// retainedFrom returns r if it is retained, and otherwise the next revision that is.
func (t Paths) retainedFrom(r id.Revision) id.Revision {
	_, after := t.Retained(r)
	return after
}

// exact is like Tree.At, but returns nothing instead of an older version if the one at wanted is pruned.
func (t Paths) exact(entryID entry.ID, wanted id.Revision) Record {
	nextRetained := t.retainedFrom(wanted)
	// Pruning keeps the versions that are current at a retained revision. And no version can be missing
	// between the revision and one that was written at it.
	if version := t.At(entryID, wanted); nextRetained == wanted || version.Revision == wanted {
		return version
	}
	// Walk back from the next retained revision. Each version records the first of its predecessors that
	// was pruned, so it can tell whether the one that we want is gone.
	version := t.At(entryID, nextRetained)
	for version.Revision > wanted {
		if version.prunedPredecessorAt(wanted) {
			return Record{}
		}
		version = t.At(entryID, version.Revision-1)
	}
	return version
}

// Locate returns an entry's version and path at r. Its Revision is that of the version.
// If r is pruned, the path is resolved at the next retained revision, because the versions of the
// directories at r may be gone.
func (t Paths) Locate(entryID entry.ID, r id.Revision) Item {
	version := t.exact(entryID, r)
	return Item{Record: version, Path: t.PathOf(version.Location, t.retainedFrom(r))}
}

// item returns the state of path at r, given its newest span.
func (t Paths) item(path id.Path, newest span, r id.Revision) Item {
	item := Item{Path: path}
	switch {
	case newest.state == entry.Hidden:
		// The name index records no departure of a hidden entry, so the version that took the name stands.
		item.Record = t.exact(newest.id, newest.revision)
	case newest.last >= r: // The entry is still there.
		item.Record = t.exact(newest.id, r)
	default:
		// The entry has left the path. If it was moved, or its directory was, no version says that it was
		// deleted. So the tombstone is made from the span.
		item.ID = newest.id
		item.State = entry.Deleted
		item.Revision = newest.last + 1
		if moved := t.Locate(newest.id, t.retainedFrom(item.Revision)); moved.IsLive() && moved.Path != path {
			item.To = moved.Path
		}
	}
	// The move of a directory writes no versions of its descendants, but it is when they reached this path.
	if item.Revision != 0 {
		item.Revision = max(item.Revision, newest.first)
	}
	return item
}

// newestItem returns the state of path at r, given its spans. It reads only the first of them.
func (t Paths) newestItem(path id.Path, spans iter.Seq[span], r id.Revision) Item {
	for newest := range spans {
		return t.item(path, newest, min(r, t.head))
	}
	return Item{Path: path}
}

// Lookup returns the state of path at r, which may be a tombstone.
func (t Paths) Lookup(path id.Path, r id.Revision) Item {
	return t.newestItem(path, t.spans(path, r), r)
}

// Live is like Lookup, but does not search earlier directories for a tombstone. If path does not exist at
// r, the result has only its Path.
func (t Paths) Live(path id.Path, r id.Revision) Item {
	current := span{last: r} // Its zero ID is that of the root.
	for name := range strings.SplitSeq(string(path), "/") {
		current.binding = t.binding(entry.Location{Parent: current.id, Name: name}, r)
		if current.state != entry.Live {
			return Item{Path: path}
		}
		// The entry has had the path since the last of its components got its name.
		current.first = max(current.first, current.revision)
	}
	return t.item(path, current, r)
}

// origin returns the path from which the entry of arrival was moved or copied to path, or "".
func (t Paths) origin(path id.Path, arrival span) id.Path {
	before := t.retainedBefore(arrival.first)
	source := t.Locate(arrival.id, before)
	if !source.IsLive() {
		// The entry is new. If it is a conflict copy, it comes from its original.
		source = t.Locate(t.At(arrival.id, arrival.first).CopyOf, before)
	}
	if !source.IsLive() || source.Path == path {
		return ""
	}
	return source.Path
}

// History yields the states that path had at the retained revisions up to newest, newest first.
func (t Paths) History(path id.Path, newest id.Revision) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		// cursor is the newest retained revision whose state has not been visited. States that began and
		// ended between two retained revisions are therefore skipped.
		cursor := t.retainedFrom(min(newest, t.head))
		for stay := range t.spans(path, cursor) {
			for cursor >= stay.first {
				// While cursor is past the end of the stay, this is the tombstone that follows it.
				item := t.item(path, stay, cursor)
				cursor = t.retainedBefore(max(item.Revision, stay.first))
				isArrival := cursor < stay.first && item.State != entry.Deleted
				if isArrival {
					item.From = t.origin(path, stay)
				}
				// If newest is pruned, cursor started after it, and may have found a later state.
				inRange := item.Revision != 0 && item.Revision <= newest
				if inRange && !yield(item) {
					return
				}
			}
		}
	}
}

// Segment is a path during an inclusive range of revisions.
type Segment struct {
	Path        id.Path
	First, Last id.Revision
}

// Lineage yields the segments that make up the log of path, newest first. It follows an entry back through
// its moves. Where the entry was created, it continues with the previous one at that path. It does the same
// at a move for whose revision isSave returns true.
func (t Paths) Lineage(path id.Path, isSave func(id.Revision) bool) iter.Seq[Segment] {
	return func(yield func(Segment) bool) {
		// Each pass covers one path. last is the newest revision that no segment covers yet.
		for path, last := path, t.head; ; {
			var movedFrom id.Path
			for stay := range t.spans(path, last) {
				if stay.first > last {
					continue // It began in pruned revisions that the previous segment covers.
				}
				// Extend the segment back to a retained revision, where the entry's earlier path is known.
				before := t.retainedBefore(stay.first)
				if !yield(Segment{path, before + 1, last}) {
					return
				}
				last = before
				// A save renames a temporary file to path. The user wants the earlier versions of path
				// then, and not those of the temporary file.
				if origin := t.origin(path, stay); origin != "" && !isSave(stay.first) {
					movedFrom = origin
					break
				}
				if deletedAt, deletion := t.lastPlace(stay.id, before); deletedAt != "" && deletedAt != path {
					movedFrom = deletedAt // It has come back in a directory that was renamed meanwhile.
					last = deletion
					break
				}
			}
			path = movedFrom
			if path == "" {
				return
			}
		}
	}
}

// lastPlace returns the path from which an entry was deleted, and the first retained revision that lacks the entry. The
// path is empty unless the entry is deleted at the retained revision r, and a retained revision has it.
func (t Paths) lastPlace(i entry.ID, r id.Revision) (id.Path, id.Revision) {
	x := t.At(i, r)
	if x.State != entry.Deleted {
		return "", 0
	}
	before := t.Locate(i, t.retainedBefore(x.Revision))
	if !before.IsLive() {
		return "", 0
	}
	return before.Path, t.retainedFrom(x.Revision)
}
