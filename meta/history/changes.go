package history

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// change returns the state of an entry at the retained revision before p, and at p. An entry that
// replaces another at one path makes a single change. ok is false if there is nothing to report.
func (t Paths) change(p Position) (before, after Item, ok bool) {
	previous := t.retainedBefore(p.Revision)
	before, after = t.Locate(p.ID, previous), t.Locate(p.ID, p.Revision)
	after.Revision = p.Revision
	switch {
	case after.State == 0 || after.State == entry.Redirected:
		return before, after, false
	case after.State == entry.Deleted || after.State == entry.Forgotten:
		after.Path = before.Path
		// In a pruned revision, a successor is reported under the path that it has at the next retained one.
		successor := t.Live(before.Path, p.Revision)
		if !before.IsLive() {
			return before, after, false
		}
		replaced := successor.IsLive() && t.Locate(successor.ID, p.Revision).Path == before.Path
		return before, after, !replaced
	case !before.IsLive():
		before = t.Live(after.Path, previous)
		if after.CopyOf != entry.Root {
			after.From = t.Locate(after.CopyOf, p.Revision).Path
		}
	case before.Path != after.Path:
		after.From = before.Path
	}
	return before, after, true
}

// Changes yields the states before and after each change at or below root, from revision newest
// down to oldest. A move is one change, and counts if either end is within root. Descendants that
// only move with their directory are omitted, except for root itself.
//
// A revision's changes are read in groups of the given size, and each group is sorted by path.
func (t Paths) Changes(root id.Path, newest, oldest id.Revision, group int) iter.Seq2[Item, Item] {
	return func(yield func(before, after Item) bool) {
		newest, oldest := min(newest, t.head), max(oldest, 1)
		s := changeScan{t: t, root: root, group: group, yield: yield, carried: t.carried(root, newest, oldest)}
		// Scan the revision index. If most of it is irrelevant, try to read the subtree instead.
		for r, limit := newest, 64; r >= oldest && s.revision(r, t.Between(r, r)); r-- {
			if root == "" || s.skipped < limit || limit > maxIndexed {
				continue
			}
			limit = 2 * s.skipped
			if rest, ok := t.versionsBelow(root, r-1, oldest, min(s.skipped, maxIndexed)); ok {
				revisions := slices.AppendSeq(slices.Collect(maps.Keys(rest)), maps.Keys(s.carried))
				slices.Sort(revisions)
				for _, next := range slices.Backward(slices.Compact(revisions)) {
					if next < r && !s.revision(next, slices.Values(rest[next])) {
						break
					}
				}
				return
			}
		}
	}
}

// carried returns, by revision, the entries that arrived at p or left it with a parent directory.
func (t Paths) carried(p id.Path, newest, oldest id.Revision) map[id.Revision][]Position {
	out := map[id.Revision][]Position{}
	for s := range t.spans(p, newest) {
		if p.Dir() == "" || s.last+1 < oldest {
			break
		}
		for _, r := range []id.Revision{s.first, s.last + 1} {
			if r >= oldest && r <= newest && t.At(s.id, r).Revision != r {
				out[r] = append(out[r], Position{r, s.id})
			}
		}
	}
	return out
}

// versionsBelow returns, by revision, the versions of all entries that may have been at or below
// root. It gives up after about limit reads.
func (t Paths) versionsBelow(root id.Path, newest, oldest id.Revision, limit int) (map[id.Revision][]Position, bool) {
	var queue []entry.ID
	seen := map[entry.ID]bool{}
	add := func(s span) bool {
		if !seen[s.id] {
			seen[s.id] = true
			queue = append(queue, s.id)
		}
		limit--
		return limit > 0
	}
	end := t.retainedFrom(newest)
	t.spans(root, end)(add)
	out := map[id.Revision][]Position{}
	for ; len(queue) > 0 && limit > 0; queue = queue[1:] {
		for x := range t.Records(queue[0], newest) {
			limit--
			if limit <= 0 || x.Revision < oldest {
				break
			}
			out[x.Revision] = append(out[x.Revision], Position{x.Revision, x.ID})
		}
		for name, dir := range t.namesIn([]span{{binding{id: queue[0]}, 1, end}}, "") {
			limit--
			if limit <= 0 {
				break
			}
			t.childSpans(slices.Values(dir), name)(add)
		}
	}
	return out, limit > 0
}

// changeScan is the state of one call to Changes.
type changeScan struct {
	t       Paths
	root    id.Path
	group   int
	yield   func(before, after Item) bool
	carried map[id.Revision][]Position
	pending []*[2]Item
	skipped int // the number of revisions read, and of versions outside root
}

// revision reports the relevant changes among the versions of r. It returns whether to continue.
func (s *changeScan) revision(r id.Revision, versions iter.Seq[Position]) bool {
	s.skipped++
	for _, p := range s.carried[r] {
		s.add(p)
	}
	for p := range versions {
		s.add(p)
		if len(s.pending) >= s.group && !s.flush() {
			return false
		}
	}
	return s.flush()
}

func (s *changeScan) add(p Position) {
	before, after, ok := s.t.change(p)
	withinRoot := after.Path.Within(s.root) || before.Path.Within(s.root)
	if ok && withinRoot {
		s.pending = append(s.pending, &[2]Item{before, after})
	} else {
		s.skipped++
	}
}

func (s *changeScan) flush() bool {
	path := func(c *[2]Item) id.Path {
		if c[1].Path.Within(s.root) {
			return c[1].Path
		}
		return c[0].Path
	}
	slices.SortStableFunc(s.pending, func(a, b *[2]Item) int { return cmp.Compare(path(a), path(b)) })
	for _, c := range s.pending {
		if s.t.err != nil || !s.yield(c[0], c[1]) {
			return false
		}
	}
	s.pending = s.pending[:0]
	return s.t.err == nil
}

// Diff is like Compare, but yields a moved entry once, with its old and its new path. That includes
// moves into and out of root. If anything but another such move refilled the old path,
// the two paths are compared separately.
func (t Paths) Diff(root id.Path, oldRev, newRev id.Revision) iter.Seq2[Item, Item] {
	refilled := map[entry.ID]bool{} // results for entries whose old path has another entry
	var moved func(from, to Item) bool
	moved = func(from, to Item) bool {
		if !from.IsLive() || !to.IsLive() || from.Path == to.Path {
			return false
		}
		next := t.Live(from.Path, newRev)
		if !next.IsLive() {
			return true
		}
		if _, known := refilled[from.ID]; !known {
			refilled[from.ID] = true // in case the moves form a cycle
			refilled[from.ID] = moved(t.Locate(next.ID, oldRev), next)
		}
		return refilled[from.ID]
	}
	return func(yield func(before, after Item) bool) {
		for before, after := range t.Compare(root, oldRev, newRev) {
			if after.IsLive() {
				if from := t.Locate(after.ID, oldRev); moved(from, after) {
					before = t.Live(from.Path, oldRev)
				}
			} else if to := t.Locate(before.ID, newRev); moved(before, to) {
				if to.Path.Within(root) {
					continue
				}
				after = t.Live(to.Path, newRev)
			}
			if !yield(before, after) {
				return
			}
		}
	}
}
