package folder

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// putOffEach is how much longer than besideFor a batch reads for each of its paths before it puts files off: several
// times what it costs to have a path in one more batch. With less, a first sync of small files would be slower.
const putOffEach = 100 * time.Microsecond

// The ranks in which the files of a batch are read, each by size.
const (
	rankNew    = iota
	rankPutOff // by an earlier batch: what the user has written since is not to wait for all of them
	rankLarge  // read beside the batches
)

func (e *Engine) rank(fd *found) int {
	switch {
	case fd.told.Size >= e.besideFrom:
		return rankLarge
	case fd.wasPutOff:
		return rankPutOff
	}
	return rankNew
}

// toRead reports whether the path is a file of which nothing is known yet.
func (fd *found) toRead() bool {
	return !fd.disk.Hashed && !fd.disk.Blocked && fd.disk.Stat.Kind == vfs.File
}

// reading is the files of one batch in the order in which they are read, and until when.
type reading struct {
	files []*found
	end   time.Time
	mixed bool        // some of the batch was put off before, and some not
	over  atomic.Bool // the end has passed, and something waits
}

// planReading plans for a batch that waits until then for its large files.
func (e *Engine) planReading(all []*found, until time.Time) *reading {
	r := &reading{end: until.Add(time.Duration(len(all)) * putOffEach)}
	for _, fd := range all {
		r.mixed = r.mixed || fd.wasPutOff != all[0].wasPutOff
		if fd.toRead() {
			r.files = append(r.files, fd)
		}
	}
	slices.SortStableFunc(r.files, func(a, b *found) int {
		return cmp.Or(cmp.Compare(e.rank(a), e.rank(b)), cmp.Compare(a.told.Size, b.told.Size))
	})
	return r
}

// putsOff reports whether file i is left to the next batch, for this one has read for long and other changes
// wait: one that is saved twice meanwhile would have its first version written over unread. Safe for concurrent use.
func (e *Engine) putsOff(r *reading, i int) (bool, error) {
	if !r.over.Load() {
		if time.Now().Before(r.end) || !r.mixed && e.watch.Status().Backlog == 0 {
			return false, nil
		}
		r.over.Store(true)
	}
	fd := r.files[i]
	switch {
	case i == 0 || e.rank(r.files[i-1]) != e.rank(fd): // each rank gets on, whatever comes
		return false, nil
	case e.rank(fd) == rankLarge, fd.overdue:
		return false, nil
	case fd.written() == 0: // data: what names it may have been read
		return false, nil
	}
	// Renames are recognised only where all files that took part are in one batch.
	from, row, _, err := e.wasAt(fd.path, fd.told)
	return err == nil && (from == "" || row.Stat.Ino != fd.told.Ino), err
}

// comesNext has a path that is early come with the next batch.
func (e *Engine) comesNext(fd *found) {
	if fd.putOff {
		e.watch.Defer(fd.path)
	} else {
		e.watch.Recheck(fd.path)
	}
}
