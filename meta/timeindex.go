package meta

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// timeFanout is the branching factor of the time index. Commit times can go backwards when the
// leader changes, so binary search does not work. Instead, the index stores the earliest and
// latest time of blocks of revisions. Level n has a row for each complete block of 64^n
// revisions, from k*64^n+1 to (k+1)*64^n. The commit headers serve as level 0.
const timeFanout = 64

// timeRange is the earliest and latest commit time in a block and its earliest Commit.SavedAt,
// in Unix nanoseconds.
type timeRange struct{ first, last, saved int64 }

// indexTime writes the index rows of the blocks that end at r. The header of r must already be
// written.
func indexTime(t *txn, f id.Folder, r id.Revision) error {
	for level, size := byte(1), id.Revision(timeFanout); r%size == 0; level, size = level+1, size*timeFanout {
		s, err := reader{t}.blockTimes(f, level-1, r)
		if err != nil {
			return err
		}
		for i := id.Revision(1); i < timeFanout; i++ {
			x, err := reader{t}.blockTimes(f, level-1, r-i*size/timeFanout)
			if err != nil {
				return err
			}
			s = timeRange{min(s.first, x.first), max(s.last, x.last), min(s.saved, x.saved)}
		}
		t.set(timeKey(f, level, r), appendUint64(appendUint64(appendUint64(nil, uint64(s.first)), uint64(s.last)), uint64(s.saved)))
	}
	return nil
}

// blockTimes returns the time range of the block that ends at r on the given level.
func (d reader) blockTimes(f id.Folder, level byte, r id.Revision) (timeRange, error) {
	if level == 0 {
		c, ok, err := d.commit(f, r)
		if err == nil && !ok {
			err = fmt.Errorf("%w: header of revision %s is missing", ErrCorrupt, r)
		}
		return timeRange{wire.Nanos(c.Time), wire.Nanos(c.Time), wire.Nanos(c.SavedAt())}, err
	}
	b, ok, err := d.r.Get(timeKey(f, level, r))
	if err != nil {
		return timeRange{}, err
	}
	if len(b) == 16 { // Older rows have no save time.
		b = append(b, b[:8]...)
	}
	if !ok || len(b) != 24 {
		return timeRange{}, fmt.Errorf("%w: missing or invalid time index row at revision %s", ErrCorrupt, r)
	}
	return timeRange{int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:])), int64(binary.BigEndian.Uint64(b[16:]))}, nil
}

// newestMatching returns the newest matching revision at or before r, or 0. mayMatch reports whether a block can
// contain a match. For a block of one revision, it must be exact.
func (d reader) newestMatching(f id.Folder, r id.Revision, mayMatch func(timeRange) bool) (id.Revision, error) {
	for r > 0 {
		// Find the largest block that ends at r and has no match. Blocks end only at multiples of their size.
		skip := id.Revision(0)
		for level, size := byte(0), id.Revision(1); r%size == 0; level, size = level+1, size*timeFanout {
			times, err := d.blockTimes(f, level, r)
			if err != nil {
				return 0, err
			}
			if mayMatch(times) {
				break // The larger blocks contain this one, so they cannot be skipped either.
			}
			skip = size
		}
		if skip == 0 {
			return r, nil // The block on level 0 is r itself.
		}
		r -= skip
	}
	return 0, nil
}

// TimeIndex finds a folder's revisions by time. It is valid until its View is closed, and is safe for concurrent use.
type TimeIndex struct {
	d      reader
	folder id.Folder
	head   func() (id.Revision, error)
}

// Times returns the index of the folder's revisions by time.
func (v *FolderView) Times() TimeIndex { return TimeIndex{d: v.d, folder: v.folder, head: v.head} }

// maxCandidates bounds the revisions that RevisionAt lists.
const maxCandidates = 1000

// RevisionAt returns the newest revision committed at or before t, or 0 if there is none. Clock
// skew can give older revisions a time after t, which makes t ambiguous. The newest 1000 such
// revisions are returned in later, oldest first, so that the user can choose.
func (v TimeIndex) RevisionAt(t time.Time) (r id.Revision, later []id.Revision, err error) {
	if r, err = v.NewestUntil(t); err != nil || r == 0 {
		return 0, nil, err
	}
	after := func(s timeRange) bool { return wire.FromNanos(s.last).After(t) }
	for next := r - 1; next > 0 && len(later) < maxCandidates; next-- {
		if next, err = v.d.newestMatching(v.folder, next, after); err != nil || next == 0 {
			break
		}
		later = append(later, next)
	}
	slices.Reverse(later)
	return r, later, err
}

// CommitsBetween is like Commits but uses the time index to visit only commits with times in
// [since, until]. A zero time leaves that end unbounded.
func (v *FolderView) CommitsBetween(newest, oldest id.Revision, since, until time.Time, fn func(Commit) error) error {
	if since.IsZero() && until.IsZero() {
		return v.Commits(newest, oldest, fn)
	}
	head, err := v.head()
	if err != nil {
		return err
	}
	within := func(s timeRange) bool {
		tooEarly := !since.IsZero() && wire.FromNanos(s.last).Before(since)
		tooLate := !until.IsZero() && wire.FromNanos(s.first).After(until)
		return !tooEarly && !tooLate
	}
	for r := min(newest, head); ; r-- {
		if r, err = v.d.newestMatching(v.folder, r, within); err != nil || r < max(oldest, 1) {
			return err
		}
		if err := v.Commits(r, r, fn); err != nil {
			return err
		}
	}
}

// NewestUntil returns the newest revision committed at or before t, or 0 if there is none.
func (v TimeIndex) NewestUntil(t time.Time) (id.Revision, error) {
	head, err := v.head()
	if err != nil {
		return 0, err
	}
	return v.d.newestMatching(v.folder, head, func(s timeRange) bool { return !wire.FromNanos(s.first).After(t) })
}

// NewestSaved is like NewestUntil for Commit.SavedAt.
func (v TimeIndex) NewestSaved(t time.Time) (id.Revision, error) {
	head, err := v.head()
	if err != nil {
		return 0, err
	}
	return v.d.newestMatching(v.folder, head, func(s timeRange) bool { return !wire.FromNanos(s.saved).After(t) })
}

// OldestSince returns the oldest revision committed at or after t, or 0 if there is none.
func (v TimeIndex) OldestSince(t time.Time) (id.Revision, error) {
	head, err := v.head()
	if err != nil {
		return 0, err
	}
	for r := id.Revision(1); r <= head; {
		step := id.Revision(0)
		for level, size := byte(0), id.Revision(1); (r-1)%size == 0 && r-1+size <= head; level, size = level+1, size*timeFanout {
			s, err := v.d.blockTimes(v.folder, level, r-1+size)
			if err != nil {
				return 0, err
			}
			if !wire.FromNanos(s.last).Before(t) {
				break
			}
			step = size
		}
		if step == 0 {
			return r, nil
		}
		r += step
	}
	return 0, nil
}
