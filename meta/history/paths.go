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

// spans yields the entries that were at p at or before r, newest first.
func (t Paths) spans(p id.Path, r id.Revision) iter.Seq[span] {
	if p == "" {
		return func(yield func(span) bool) { yield(span{binding{state: entry.Live}, 1, min(r, t.head)}) }
	}
	return t.childSpans(t.spans(p.Dir(), r), p.Base())
}

func (t Paths) childSpans(dirs iter.Seq[span], name string) iter.Seq[span] {
	return func(yield func(span) bool) {
		for dir := range dirs {
			for last := dir.last; last >= dir.first; {
				b := t.binding(entry.Location{Parent: dir.id, Name: name}, last)
				first := max(b.revision, dir.first)
				if b.state != 0 && !yield(span{b, first, last}) {
					return
				}
				last = first - 1
			}
		}
	}
}

// EverAt yields the entries that have been at p. It may repeat them.
func (t Paths) EverAt(p id.Path) iter.Seq[entry.ID] {
	return func(yield func(entry.ID) bool) {
		t.spans(p, t.head)(func(s span) bool { return yield(s.id) })
	}
}

// EverIn yields the entries that have been children of dir. It may repeat them.
func (t Paths) EverIn(dir entry.ID) iter.Seq[entry.ID] {
	return func(yield func(entry.ID) bool) {
		for name, dirs := range t.namesIn([]span{{binding{id: dir}, 1, t.head}}, "") {
			for s := range t.childSpans(slices.Values(dirs), name) {
				if !yield(s.id) {
					return
				}
			}
		}
	}
}

func (t Paths) retainedBefore(r id.Revision) id.Revision {
	before, _ := t.Retained(r - 1)
	return before
}

func (t Paths) retainedFrom(r id.Revision) id.Revision {
	_, after := t.Retained(r)
	return after
}

// exact is like Tree.At, but returns nothing instead of an older version if the one at r is pruned.
func (t Paths) exact(i entry.ID, r id.Revision) Record {
	end := t.retainedFrom(r)
	if x := t.At(i, r); end == r || x.Revision == r {
		return x
	}
	x := t.At(i, end)
	for x.Revision > r {
		if x.Gap != 0 && x.Gap <= r {
			return Record{}
		}
		x = t.At(i, x.Revision-1)
	}
	return x
}

// Locate returns an entry's version and path at r. Its Revision is that of the version.
func (t Paths) Locate(i entry.ID, r id.Revision) Item {
	x := t.exact(i, r)
	return Item{Record: x, Path: t.PathOf(x.Location, t.retainedFrom(r))}
}

// item returns the state of p at r, given its newest span.
func (t Paths) item(p id.Path, s span, r id.Revision) Item {
	x := Item{Path: p}
	switch {
	case s.state == entry.Hidden:
		x.Record = t.exact(s.id, s.revision)
	case s.last >= r:
		x.Record = t.exact(s.id, r)
	default:
		x.ID = s.id
		x.State = entry.Deleted
		x.Revision = s.last + 1
		if moved := t.Locate(s.id, t.retainedFrom(x.Revision)); moved.IsLive() && moved.Path != p {
			x.To = moved.Path
		}
	}
	if x.Revision != 0 {
		x.Revision = max(x.Revision, s.first)
	}
	return x
}

func (t Paths) newestItem(p id.Path, spans iter.Seq[span], r id.Revision) Item {
	for s := range spans {
		return t.item(p, s, min(r, t.head))
	}
	return Item{Path: p}
}

// Lookup returns the state of p at r, which may be a tombstone.
func (t Paths) Lookup(p id.Path, r id.Revision) Item { return t.newestItem(p, t.spans(p, r), r) }

// Live is like Lookup, but does not search earlier directories for a tombstone. If p does not exist
// at r, the result has only its Path.
func (t Paths) Live(p id.Path, r id.Revision) Item {
	s := span{last: r}
	for name := range strings.SplitSeq(string(p), "/") {
		s.binding = t.binding(entry.Location{Parent: s.id, Name: name}, r)
		if s.state != entry.Live {
			return Item{Path: p}
		}
		s.first = max(s.first, s.revision)
	}
	return t.item(p, s, r)
}

// origin returns the path from which the entry of s was moved or copied to p, or "".
func (t Paths) origin(p id.Path, s span) id.Path {
	before := t.retainedBefore(s.first)
	x := t.Locate(s.id, before)
	if !x.IsLive() {
		x = t.Locate(t.At(s.id, s.first).CopyOf, before)
	}
	if !x.IsLive() || x.Path == p {
		return ""
	}
	return x.Path
}

// History yields the states that p had at the retained revisions up to r, newest first.
func (t Paths) History(p id.Path, r id.Revision) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		at := t.retainedFrom(min(r, t.head)) // the newest retained revision that is left
		for s := range t.spans(p, at) {
			for at >= s.first {
				x := t.item(p, s, at)
				at = t.retainedBefore(max(x.Revision, s.first))
				if at < s.first && x.State != entry.Deleted {
					x.From = t.origin(p, s)
				}
				if x.Revision != 0 && x.Revision <= r && !yield(x) {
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

// Lineage yields the segments that make up the log of p, newest first. It follows an entry back
// through its moves. Where the entry was created, it continues with the previous one at that path.
// It does the same at a move for whose revision isSave returns true.
func (t Paths) Lineage(p id.Path, isSave func(id.Revision) bool) iter.Seq[Segment] {
	return func(yield func(Segment) bool) {
		for p, last := p, t.head; ; {
			var from id.Path
			for s := range t.spans(p, last) {
				if s.first > last {
					continue
				}
				before := t.retainedBefore(s.first)
				if !yield(Segment{p, before + 1, last}) {
					return
				}
				last = before
				if origin := t.origin(p, s); origin != "" && !isSave(s.first) {
					from = origin
					break
				}
			}
			p = from
			if p == "" {
				return
			}
		}
	}
}
