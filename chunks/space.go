package chunks

import (
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// ErrNoSpace means that chunks were not stored because of Options.Reserve. The store remains usable,
// and the call can be repeated once there is space. It wraps syscall.ENOSPC.
var ErrNoSpace error = noSpaceError{}

type noSpaceError struct{}

func (noSpaceError) Error() string { return "storing more history would use the free-space reserve" }
func (noSpaceError) Unwrap() error { return syscall.ENOSPC }

const (
	// A disk is measured again after measureBytes have been written or measureAge has passed.
	measureBytes = 4 << 20
	measureAge   = 100 * time.Millisecond
	// spaceMargin is the number of bytes that other writers may use between two measurements.
	spaceMargin = 16 << 20
)

// mainDir stands for Options.Dir where a folder identifies a pack directory.
var mainDir id.Folder

// A disk is a measurement of a filesystem, in bytes.
type disk struct{ free, total, reserve int64 }

// unlimited stands for a disk that is not measured. If it fills up, a write fails.
var unlimited = disk{free: math.MaxInt64, reserve: 4 * maxPackBytes}

// room returns how much history still fits, which may be negative. History stops short of the
// reserve, so that it leaves space for incoming files.
func (d disk) room() int64 { return d.free - d.reserve - d.reserve/4 }

// spare is described at Space.Spare.
func (d disk) spare() int64 { return d.free - 2*d.reserve }

// short reports whether the remaining space should be saved for content that has no other place.
func (d disk) short() bool { return d.free-d.reserve < max(d.reserve, d.total/10) }

// A destination says where records are written.
type destination struct {
	dir id.Folder
	disk
}

// packBytes returns the size of a pack that can be compacted within the reserve.
func (d destination) packBytes() int64 { return max(d.reserve/4, measureBytes) }

// An allocator decides which disk receives each folder's chunks.
type allocator struct {
	reserve vfs.Reserve
	main    func() (free, total uint64, err error)
	dirs    *folderFS
	grants  sync.Map // id.Folder to *grant
}

// A grant lets a folder write a limited amount without measuring the disks again.
type grant struct {
	written  atomic.Int64                 // bytes since Open
	incoming atomic.Pointer[func() int64] // see Imports.Expect
	current  currentImport

	mu       sync.Mutex
	to       destination
	used     int64
	measured time.Time
}

func (a *allocator) grant(f id.Folder) *grant {
	g, ok := a.grants.Load(f)
	if !ok {
		g, _ = a.grants.LoadOrStore(f, new(grant))
	}
	return g.(*grant)
}

// measure returns the state of the disk that holds a pack directory. A folder that cannot be
// measured has no space.
func (a *allocator) measure(dir id.Folder) disk {
	if dir == mainDir && a.reserve == 0 {
		return unlimited
	}
	free, total, err := a.diskOf(dir)
	if unknown := err != nil || total == 0; unknown && dir == mainDir {
		return unlimited
	}
	if err != nil {
		return disk{}
	}
	return disk{clampSize(free), clampSize(total), int64(a.reserve.Of(total))}
}

// diskOf returns the free and total bytes of the filesystem that holds a pack directory.
func (a *allocator) diskOf(dir id.Folder) (free, total uint64, err error) {
	if dir == mainDir {
		return a.main()
	}
	err = a.dirs.withRoot(dir, func(root vfs.FS) (err error) {
		free, total, err = root.Space()
		return err
	})
	return free, total, err
}

// clampSize limits a size, because some network filesystems report the largest possible number.
func clampSize(bytes uint64) int64 { return int64(min(bytes, 1<<60)) }

// choose prefers the main directory, where history survives the deletion of the folder.
func (a *allocator) choose(f id.Folder) destination {
	main := a.measure(mainDir)
	if f != mainDir && main.short() {
		// The margin rules out a folder on the same disk.
		if own := a.measure(f); own.room() > max(0, main.room()+spaceMargin) {
			return destination{f, own}
		}
	}
	return destination{mainDir, main}
}

// allocate returns the destination for n bytes of a folder's chunks, and whether they fit.
func (a *allocator) allocate(f id.Folder, n int64) (destination, bool) {
	g := a.grant(f)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.used >= measureBytes || time.Since(g.measured) > measureAge {
		g.to = a.choose(f)
		g.used = 0
		g.measured = time.Now()
	}
	if g.used+n > g.to.room() {
		return g.to, false
	}
	g.used += n
	return g.to, true
}

// space measures the disk of the main directory.
func (o Options) space() (free, total uint64, err error) {
	dir := o.FS
	if dir == nil {
		if dir, err = vfs.OpenReal(o.Dir); err != nil {
			return 0, 0, err
		}
		defer dir.Close()
	}
	return dir.Space()
}

// Space describes the room for one folder's chunks.
type Space struct {
	// Low is true if less than twice the reserve is free, which stops EnsureStored. Full is true if
	// any write may fail with ErrNoSpace.
	Low, Full bool
	// Spare is the number of bytes that can be written before Low is true. It is negative after that.
	Spare int64
	// Written counts the bytes of chunks that were packed for the folder since Open.
	Written int64
}

// Space reports on the folder that was passed to For. The result is at most 100 ms old.
func (s *Store) Space() Space {
	a, f := s.writer.space, s.ingester.folder
	to, _ := a.allocate(f, 0)
	return Space{
		Low: to.spare() < 0, Full: to.room() < flushBytes+MaxChunk,
		Spare:   to.spare(),
		Written: a.grant(f).written.Load(),
	}
}
