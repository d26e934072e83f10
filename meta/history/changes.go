package history

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// change returns the state of an entry at the retained revision before a position, and at that position. An
// entry that replaces another at one path makes a single change. ok is false if there is nothing to report.
func (t Paths) change(at Position) (before, after Item, ok bool) {
	previous := t.retainedBefore(at.Revision)
	before, after = t.Locate(at.ID, previous), t.Locate(at.ID, at.Revision)
	after.Revision = at.Revision
	switch {
	case after.State == 0 || after.State == entry.Redirected:
		// The version is pruned, or the entry was merged into another at birth and never had a path.
		return before, after, false
	case after.IsSetAside() && after.Kind == entry.Dir:
		return before, after, false // It only gives a path to the files in it.
	case after.State == entry.Deleted || after.State == entry.Forgotten:
		after.Path = before.Path
		// In a pruned revision, a successor is reported under the path that it has at the next retained one.
		successor := t.Live(before.Path, at.Revision)
		if !before.IsLive() {
			return before, after, false // No retained revision shows what was deleted.
		}
		replaced := successor.IsLive() && t.Locate(successor.ID, at.Revision).Path == before.Path
		return before, after, !replaced // A replacement is reported as the change of the successor.
	case !before.IsLive():
		// The entry is new, so compare it with whatever had its path.
		before = t.Live(after.Path, previous)
		if after.CopyOf != entry.Root {
			after.From = t.Locate(after.CopyOf, at.Revision).Path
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
		scan := changeScan{t: t, root: root, group: group, yield: yield, carried: t.carried(root, newest, oldest)}
		// Scan the revision index. If most of it is irrelevant, try to read the subtree instead.
		threshold := 64
		for revision := newest; revision >= oldest; revision-- {
			if !scan.revision(revision, t.Between(revision, revision)) {
				return
			}
			trySubtree := root != "" && scan.skipped >= threshold && threshold <= maxIndexed
			if !trySubtree {
				continue
			}
			// The size of the subtree is unknown. An attempt may read only as much as the scan has wasted,
			// and the next waits until that has doubled, so failed attempts add only a constant factor.
			threshold = 2 * scan.skipped
			remaining, ok := t.versionsBelow(root, revision-1, oldest, min(scan.skipped, maxIndexed))
			if !ok {
				continue
			}
			// A revision that moved a directory above root has no version in the subtree, but is a change.
			revisions := slices.AppendSeq(slices.Collect(maps.Keys(remaining)), maps.Keys(scan.carried))
			slices.Sort(revisions)
			for _, next := range slices.Backward(slices.Compact(revisions)) {
				if next < revision && !scan.revision(next, slices.Values(remaining[next])) {
					break
				}
			}
			return
		}
	}
}

// carried returns, by revision, the entries that arrived at path or left it with a parent directory.
func (t Paths) carried(path id.Path, newest, oldest id.Revision) map[id.Revision][]Position {
	byRevision := map[id.Revision][]Position{}
	for stay := range t.spans(path, newest) {
		if path.Dir() == "" || stay.last+1 < oldest {
			break
		}
		for _, r := range []id.Revision{stay.first, stay.last + 1} {
			// An entry that has a version of its own at r is found in the revision index.
			inRange := r >= oldest && r <= newest
			if inRange && t.At(stay.id, r).Revision != r {
				byRevision[r] = append(byRevision[r], Position{r, stay.id})
			}
		}
	}
	return byRevision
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
	refilledByMove := map[entry.ID]bool{} // results for entries whose old path has another entry
	// isMove reports whether two states of an entry are yielded as one move.
	var isMove func(from, to Item) bool
	isMove = func(from, to Item) bool {
		if !from.IsLive() || !to.IsLive() || from.Path == to.Path {
			return false
		}
		successor := t.Live(from.Path, newRev)
		if !successor.IsLive() {
			return true
		}
		// Another entry has the old path. Unless that one is yielded as a move too, its change shows the
		// old content of the path, which would then appear twice.
		if _, known := refilledByMove[from.ID]; !known {
			refilledByMove[from.ID] = true // in case the moves form a cycle
			refilledByMove[from.ID] = isMove(t.Locate(successor.ID, oldRev), successor)
		}
		return refilledByMove[from.ID]
	}
	return func(yield func(before, after Item) bool) {
		for before, after := range t.Compare(root, oldRev, newRev) {
			if after.IsLive() {
				// A move is yielded at its new path, which also covers a move into root.
				if from := t.Locate(after.ID, oldRev); isMove(from, after) {
					before = t.Live(from.Path, oldRev)
				}
			} else if to := t.Locate(before.ID, newRev); isMove(before, to) {
				if to.Path.Within(root) {
					continue // It is yielded at its new path.
				}
				after = t.Live(to.Path, newRev)
			}
			if !yield(before, after) {
				return
			}
		}
	}
}
