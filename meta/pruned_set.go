package meta

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// prunedSet is a folder's pruned revisions as sorted, non-adjacent ranges. It never contains
// the head, so every range is followed by a retained revision.
type prunedSet []command.RevisionRange

// find returns the range that contains r.
func (d prunedSet) find(r id.Revision) (command.RevisionRange, bool) {
	i, ok := slices.BinarySearchFunc(d, r, func(x command.RevisionRange, r id.Revision) int {
		switch {
		case x.Last < r:
			return -1
		case x.First > r:
			return 1
		}
		return 0
	})
	if !ok {
		return command.RevisionRange{}, false
	}
	return d[i], true
}

// nearest returns the retained revisions on either side of r, or r twice if it is retained.
func (d prunedSet) nearest(r id.Revision) (before, after id.Revision) {
	if run, ok := d.find(r); ok {
		return run.First - 1, run.Last + 1
	}
	return r, r
}

// firstNew returns the first revision in run that is not in d.
func (d prunedSet) firstNew(run command.RevisionRange) (first id.Revision, ok bool) {
	first = run.First
	if before, ok := d.find(first); ok {
		first = before.Last + 1
	}
	return first, first <= run.Last
}

// NewlyPruned compares two results of FolderView.PrunedRanges. It returns the revisions that are only in
// after, in ascending order.
func NewlyPruned(before, after []command.RevisionRange) (added []command.RevisionRange) {
	for _, run := range after {
		for len(before) > 0 && before[0].Last < run.First {
			before = before[1:]
		}
		for _, old := range before {
			if old.First > run.Last {
				break
			}
			if old.First > run.First {
				added = append(added, command.RevisionRange{First: run.First, Last: old.First - 1})
			}
			run.First = old.Last + 1
		}
		if run.First <= run.Last {
			added = append(added, run)
		}
	}
	return added
}

// mergeRanges sorts ranges, merges those that overlap or touch, and discards empty ones.
func mergeRanges(ranges ...command.RevisionRange) prunedSet {
	all := slices.DeleteFunc(slices.Clone(ranges), func(x command.RevisionRange) bool { return x.First > x.Last })
	slices.SortFunc(all, func(a, b command.RevisionRange) int {
		if a.First < b.First {
			return -1
		}
		return 1
	})
	out := all[:0]
	for _, x := range all {
		if n := len(out); n > 0 && x.First <= out[n-1].Last+1 {
			out[n-1].Last = max(out[n-1].Last, x.Last)
			continue
		}
		out = append(out, x)
	}
	return prunedSet(out)
}

// clip returns the part of d in [first, last], minus the revisions in except. It sorts except
// in place.
func (d prunedSet) clip(first, last id.Revision, except []id.Revision) prunedSet {
	slices.Sort(except)
	var out prunedSet
	for _, x := range d {
		x.First = max(x.First, first)
		x.Last = min(x.Last, last)
		i, _ := slices.BinarySearch(except, x.First)
		for ; i < len(except) && except[i] <= x.Last && x.First <= x.Last; i++ {
			if except[i] > x.First {
				out = append(out, command.RevisionRange{First: x.First, Last: except[i] - 1})
			}
			x.First = except[i] + 1
		}
		if x.First <= x.Last {
			out = append(out, x)
		}
	}
	return out
}

// prunedRefusal returns the refusal reason for a command that needs revision r in the pruned range x.
func prunedRefusal(x command.RevisionRange, r id.Revision) string {
	if x.First == 1 {
		return fmt.Sprintf("revision %s has been pruned; the oldest retained revision is %s", r, x.Last+1)
	}
	return fmt.Sprintf("revision %s has been pruned; the nearest retained revisions are %s and %s", r, x.First-1, x.Last+1)
}

// rowPruned stores a prunedSet. Each range is encoded as two numbers: the distance from the end
// of the previous range, and Last-First.
type rowPruned struct {
	Ranges []uint64 `codec:"r"`
	// Pending is the set that will result from the prune in progress, if there is one.
	Pending []uint64 `codec:"u,omitempty"`
	// From, FromID and End hold the deferred sweepRange as of the last completed prune.
	From   uint64 `codec:"f,omitempty"`
	FromID []byte `codec:"p,omitempty"`
	End    uint64 `codec:"e,omitempty"`
}

func packPruned(ranges, pending prunedSet, u sweepRange) []byte {
	return packRow(&rowPruned{
		Ranges: packRanges(ranges), Pending: packRanges(pending),
		From: uint64(u.from.Revision), FromID: wire.PutFixed(u.from.ID), End: uint64(u.end.Revision),
	})
}

func packRanges(d prunedSet) []uint64 {
	out := make([]uint64, 0, 2*len(d))
	end := id.Revision(0)
	for _, x := range d {
		out = append(out, uint64(x.First-end), uint64(x.Last-x.First))
		end = x.Last
	}
	return out
}

func unpackRanges(n []uint64) (prunedSet, error) {
	if len(n)%2 != 0 {
		return nil, fmt.Errorf("%w: odd number of range bounds (%d)", ErrCorrupt, len(n))
	}
	out := make(prunedSet, 0, len(n)/2)
	end := id.Revision(0)
	for i := 0; i < len(n); i += 2 {
		x := command.RevisionRange{First: end + id.Revision(n[i])}
		x.Last = x.First + id.Revision(n[i+1])
		if x.First <= end || x.Last < x.First {
			return nil, fmt.Errorf("%w: invalid revision ranges", ErrCorrupt)
		}
		out, end = append(out, x), x.Last
	}
	return out, nil
}

// pruned returns the folder's pruned set without and with the prune in progress.
func (d reader) pruned(f id.Folder) (before, after prunedSet, err error) {
	w := new(rowPruned)
	if ok, err := d.row(folderKey(keyPruned, f), w); err != nil || !ok {
		return nil, nil, err
	}
	if before, err = unpackRanges(w.Ranges); err != nil || len(w.Pending) == 0 {
		return before, before, err
	}
	after, err = unpackRanges(w.Pending)
	return before, after, err
}

// PrunedRanges returns the folder's pruned revisions as sorted, non-adjacent ranges. Their
// headers remain readable.
func (v *FolderView) PrunedRanges() ([]command.RevisionRange, error) {
	d, err := v.pruned()
	return slices.Clone(d), err
}

// Retained reports whether revision r has not been pruned. If it has, before and after are the
// nearest retained revisions. before is 0 if there is no earlier one; a later one always
// exists.
func (v *FolderView) Retained(r id.Revision) (ok bool, before, after id.Revision, err error) {
	d, err := v.pruned()
	if err != nil {
		return false, 0, 0, err
	}
	before, after = d.nearest(r)
	return before == r, before, after, nil
}
