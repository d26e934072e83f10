package folder

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// written is when a path was written last, as far as the order of a commit goes: directories come
// before what is in them, new files that nobody may write are data, and what is gone comes last, for
// a file that was renamed is recognised while its old path is recorded.
func (fd *found) written() int64 {
	switch {
	case fd.told.Kind == vfs.Absent:
		return math.MaxInt64
	case fd.told.Kind == vfs.Dir, fd.fresh && fd.told.Mode&0o222 == 0:
		return 0
	}
	return fd.told.CTime
}

// inTurn has paths decided on in the order in which they were written: what came later may name
// what came before, and goes neither without it nor in an earlier commit.
func inTurn(all []*found) {
	slices.SortStableFunc(all, func(a, b *found) int { return cmp.Compare(a.written(), b.written()) })
}

// orderFor is how long something may have been dirty and still wait for what was written before:
// a branch, say, that is written without a pause. What is left alone for leftFor is to be in
// history, whatever others write.
const orderFor = 30 * time.Second

// waits reports whether the path comes again with what was written before it.
func (fd *found) waits() bool {
	return fd.ordered() && (fd.told.Kind == vfs.Absent || fd.leftAlone() < leftFor)
}

// leftAlone is how long the version that was told has stood: until it ended, however long its batch has taken, or
// until now. Since it settled at least, for the disk's clock may be ahead.
func (fd *found) leftAlone() time.Duration {
	until := time.Now()
	if fd.ended != nil {
		until = cmp.Or(fd.ended(), until)
	}
	return max(until.Sub(time.Unix(0, fd.told.CTime)), until.Sub(fd.settled))
}

// ordered reports whether the path has not been dirty for too long to wait for others at all.
func (fd *found) ordered() bool {
	return fd.written() != 0 && !fd.overdue && time.Since(fd.seen) < orderFor
}

// findChanged marks what will not be proposed as it was read, so that what was written after it is
// not proposed either. proposeOne looks again.
func (e *Engine) findChanged(f vfs.FS, all []*found) {
	n := vfs.NewDirCache(f)
	defer n.Close()
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, fd := range all {
		if fd.again || fd.early || fd.known || fd.problem != nil || fd.told.Kind == vfs.Dir {
			continue
		}
		now, err := lstat(n, fd.path)
		fd.again = err != nil || !now.Same(fd.disk.Stat) && !e.readBefore(n, fd, now)
	}
}

// lag is how much later than a change its event may be heard.
const lag = 100 * time.Millisecond

// keepOrder has what was written after a file that comes again come with it, and so on. A new file may
// have been named since it was first there, others since they were written. That goes for one that is
// gone too: what was in it may be in another by now.
func keepOrder(all []*found) {
	unread := make(map[uint64]bool) // by inode
	for _, fd := range all {
		if fd.unread || fd.again && fd.told.Kind == vfs.File {
			unread[fd.told.Ino] = true
		}
	}
	for _, fd := range all {
		// A file that was renamed is not gone, however long it takes to read.
		if fd.told.Kind == vfs.Absent && unread[fd.was.Ino] {
			fd.early = true
		}
	}
	for more := true; more; {
		first := int64(math.MaxInt64)
		for _, fd := range all {
			if fd.early || fd.again {
				first = min(first, fd.written())
				if fd.fresh {
					first = min(first, fd.seen.Add(-lag).UnixNano())
				}
			}
		}
		more = false
		for _, fd := range all {
			if !fd.early && !fd.again && fd.written() > first && fd.waits() {
				fd.early, more = true, true
			}
		}
	}
}
