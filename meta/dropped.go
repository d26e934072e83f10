package meta

import (
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// dropped are the revisions that were dropped from a folder's history: in order, no two
// ranges touching. The head is never among them, so what follows a range is kept.
type dropped []RevisionRange

// run returns the range that holds r.
func (d dropped) run(r id.Revision) (RevisionRange, bool) {
	i, ok := slices.BinarySearchFunc(d, r, func(x RevisionRange, r id.Revision) int {
		switch {
		case x.Last < r:
			return -1
		case x.First > r:
			return 1
		}
		return 0
	})
	if !ok {
		return RevisionRange{}, false
	}
	return d[i], true
}

// firstNew returns the first revision of a run that is not among d, all of which is in runs.
func (d dropped) firstNew(run RevisionRange) (first id.Revision, ok bool) {
	first = run.First
	if before, ok := d.run(first); ok {
		first = before.Last + 1
	}
	return first, first <= run.Last
}

// join returns all ranges as few as possible, whatever their order. Empty ones are left out.
func join(ranges ...RevisionRange) dropped {
	all := slices.DeleteFunc(slices.Clone(ranges), func(x RevisionRange) bool { return x.First > x.Last })
	slices.SortFunc(all, func(a, b RevisionRange) int {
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
	return dropped(out)
}

// within returns d without what is not from first to last, and without some revisions.
func (d dropped) within(first, last id.Revision, but []id.Revision) dropped {
	slices.Sort(but)
	var out dropped
	for _, x := range d {
		x.First, x.Last = max(x.First, first), min(x.Last, last)
		i, _ := slices.BinarySearch(but, x.First)
		for ; i < len(but) && but[i] <= x.Last && x.First <= x.Last; i++ {
			if but[i] > x.First {
				out = append(out, RevisionRange{x.First, but[i] - 1})
			}
			x.First = but[i] + 1
		}
		if x.First <= x.Last {
			out = append(out, x)
		}
	}
	return out
}

// refusal says that r was dropped, and what is there instead.
func (x RevisionRange) refusal(r id.Revision) string {
	if x.First == 1 {
		return fmt.Sprintf("revision %s was dropped from history; the oldest that is kept after it is %s", r, x.Last+1)
	}
	return fmt.Sprintf("revision %s was dropped from history; the nearest that are kept are %s and %s", r, x.First-1, x.Last+1)
}

// rowDropped are ranges: of each, how far its first revision is from the end of the one
// before, and how many follow that.
type rowDropped struct {
	Ranges []uint64 `codec:"r"`
	// Under are the ranges as they are after the prune under way, none if there is none.
	Under []uint64 `codec:"u,omitempty"`
	// What is unswept, before the prune under way.
	From     uint64 `codec:"f,omitempty"`
	FromPath []byte `codec:"p,omitempty"`
	End      uint64 `codec:"e,omitempty"`
}

func packDropped(ranges, under dropped, u unswept) []byte {
	return packRow(&rowDropped{
		Ranges: packRanges(ranges), Under: packRanges(under),
		From: uint64(u.from.Revision), FromPath: []byte(u.from.Path), End: uint64(u.end.Revision),
	})
}

func packRanges(d dropped) []uint64 {
	out := make([]uint64, 0, 2*len(d))
	end := id.Revision(0)
	for _, x := range d {
		out = append(out, uint64(x.First-end), uint64(x.Last-x.First))
		end = x.Last
	}
	return out
}

func unpackRanges(n []uint64) (dropped, error) {
	if len(n)%2 != 0 {
		return nil, fmt.Errorf("%w: %d bounds of ranges", ErrDamaged, len(n))
	}
	out := make(dropped, 0, len(n)/2)
	end := id.Revision(0)
	for i := 0; i < len(n); i += 2 {
		x := RevisionRange{First: end + id.Revision(n[i])}
		x.Last = x.First + id.Revision(n[i+1])
		if x.First <= end || x.Last < x.First {
			return nil, fmt.Errorf("%w: ranges of revisions", ErrDamaged)
		}
		out, end = append(out, x), x.Last
	}
	return out, nil
}

// dropped returns what was dropped before the prune under way, and with it.
func (d reads) dropped(f id.Folder) (before, now dropped, err error) {
	w := new(rowDropped)
	if ok, err := d.row(folderKey(keyDropped, f), w); err != nil || !ok {
		return nil, nil, err
	}
	if before, err = unpackRanges(w.Ranges); err != nil || len(w.Under) == 0 {
		return before, before, err
	}
	now, err = unpackRanges(w.Under)
	return before, now, err
}

// versionsOf calls a function with versions of a path, newest first, between two revisions.
type versionsOf func(p id.Path, newest, oldest id.Revision, fn func(version) (bool, error)) error

// atDropped is at for a revision that was dropped, in run. It is false, too, where history
// does not know any more what the path was then: an older version that is left is not taken
// for it.
func atDropped(each versionsOf, p id.Path, r id.Revision, run RevisionRange) (v version, ok bool, err error) {
	if p == "" {
		return v, false, nil
	}
	err = each(p, run.Last+1, 0, func(x version) (bool, error) {
		if x.Revision > r {
			return !x.gap || r < x.since, nil
		}
		v, ok = x, true
		return false, nil
	})
	return v, ok, err
}

// known is at where some revisions were dropped: see atDropped.
func (d reads) known(f id.Folder, p id.Path, r id.Revision, gone dropped) (version, bool, error) {
	if run, ok := gone.run(r); ok {
		return atDropped(d.versionsIn(f), p, r, run)
	}
	return d.at(f, p, r)
}

// wasDropped returns the dropped revisions around r, if it is one.
func (c *commit) wasDropped(r id.Revision) (run RevisionRange, gone bool, err error) {
	if r >= c.head.Revision {
		return run, false, nil
	}
	drops, err := c.dropped()
	if err != nil {
		return run, false, err
	}
	run, gone = drops.run(r)
	return run, gone, nil
}

// dropped returns all dropped revisions.
func (c *commit) dropped() (_ dropped, err error) {
	if !c.dropsRead {
		if _, c.drops, err = (reads{c.t}).dropped(c.folder); err != nil {
			return nil, err
		}
		c.dropsRead = true
	}
	return c.drops, nil
}

// knowsBelow reports whether history has all that restoreBelow brings back: what was below the
// directory is not known any more where the revisions that it reads were dropped.
func (c *commit) knowsBelow(src target, d movedDir) (bool, error) {
	for _, r := range []id.Revision{d.seen, src.base.Revision, d.until} {
		if _, gone, err := c.wasDropped(r); err != nil || gone {
			return false, err
		}
	}
	return true, nil
}

// forgot reports whether history lacks revisions: that may be why it did not know what a refused move was of. Elsewhere its author's disk
// is of another history.
func (c *commit) forgot() (bool, error) {
	gone, err := c.dropped()
	return len(gone) > 0, err
}

// Dropped returns the revisions of a folder that were dropped, in order, as few ranges as
// possible. Their headers are there all the same.
func (v *View) Dropped(f id.Folder) ([]RevisionRange, error) {
	d, err := v.dropped(f)
	return slices.Clone(d), err
}

func (v *View) dropped(f id.Folder) (dropped, error) {
	if d, ok := v.gone.Load(f); ok {
		return d.(dropped), nil
	}
	_, d, err := v.d.dropped(f)
	if err == nil {
		v.gone.Store(f, d)
	}
	return d, err
}

// Kept reports whether r can be shown whole. If not, before and after are the nearest
// revisions that can; before is 0 if there is none, and after there always is one.
func (v *View) Kept(f id.Folder, r id.Revision) (ok bool, before, after id.Revision, err error) {
	d, err := v.dropped(f)
	if err != nil {
		return false, 0, 0, err
	}
	run, gone := d.run(r)
	if !gone {
		return true, r, r, nil
	}
	return false, run.First - 1, run.Last + 1, nil
}

// Came returns from where, and in which revision, a move brought what was at p at r, where that revision
// was dropped, and the version that r made is an edit of it. It returns "" for every other version.
func (v *View) Came(f id.Folder, p id.Path, r id.Revision) (from id.Path, at id.Revision, err error) {
	if gone, err := v.dropped(f); err != nil || len(gone) == 0 {
		return "", 0, err
	}
	x, ok, err := v.d.at(f, p, r)
	if err != nil || !ok || x.Revision != r {
		return "", 0, err
	}
	return x.came, x.cameAt, nil
}

// Gap reports whether versions of p right before the one that r made were dropped: there was
// something, and what is not known.
func (v *View) Gap(f id.Folder, p id.Path, r id.Revision) (bool, error) {
	x, ok, err := v.d.at(f, p, r)
	return ok && x.Revision == r && x.gap, err
}
