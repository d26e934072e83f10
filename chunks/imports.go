package chunks

import (
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// An import is new files that exceed 1/importShare of a disk. Storing it must leave 1/freeShare free.
	importShare = 50
	freeShare   = 10
	// Fewer than minImportPart bytes are a save of their own, even in the middle of an import.
	minImportPart = 1 << 20
	// ImportPause is the time without new parts after which an import is over.
	ImportPause = time.Minute
)

// Imports decides whether there is room for a stored copy of one folder's new files. Files come before
// history, so that is stricter than the reserve, which is all that limits other saves. It is safe for
// concurrent use.
type Imports struct {
	space  *allocator
	folder id.Folder
}

// Imports returns the Imports of the folder that was passed to For.
func (s *Store) Imports() Imports { return Imports{s.writer.space, s.ingester.folder} }

// Expect sets the function that returns the bytes that the folder has yet to receive. Their room is kept
// free of the imports of all folders. It may be nil, and must not call the store.
func (im Imports) Expect(incoming func() int64) {
	im.space.grant(im.folder).incoming.Store(&incoming)
}

// Incoming returns the bytes that the folder has yet to receive.
func (im Imports) Incoming() int64 { return im.space.grant(im.folder).expected() }

// IsImport reports whether new files of the given total size amount to an import. diskSize is 0 if it is unknown.
func IsImport(bytes, diskSize int64) bool { return diskSize > 0 && bytes > diskSize/importShare }

// storable returns how many bytes of new files can be stored at once, whether as an import or as a smaller save.
func storable(importRoom, room, diskSize int64) int64 {
	return max(importRoom, min(room, diskSize/importShare))
}

// Admit reports whether to store files of the given total size that have just appeared. An import appears
// in parts, so they are judged together with those just before them.
func (im Imports) Admit(bytes int64) bool { return im.judge(bytes, true) }

// Fits is like Admit, but does not prolong the current import. It is for estimates and repeated attempts.
func (im Imports) Fits(bytes int64) bool { return im.judge(bytes, false) }

func (im Imports) judge(bytes int64, isPart bool) bool {
	if bytes < minImportPart {
		return true
	}
	room, diskSize := im.Room()
	if diskSize == 0 {
		return true
	}
	g := im.space.grant(im.folder)
	state := importState{room: room, diskSize: diskSize, written: g.written.Load(), now: time.Now()}
	return g.current.judge(bytes, isPart, state)
}

// Room returns the bytes that an import may take on the disks that can receive the folder's history, and
// the size of the larger one. That is 0 if disks are not measured.
func (im Imports) Room() (room, diskSize int64) {
	main := im.space.measure(mainDir)
	if main == unlimited {
		return 0, 0
	}
	room = main.importRoom(im.space.expectedOn(main))
	own := im.space.measure(im.folder)
	// Equal sizes are taken for one disk. If they are two, that only underestimates the room.
	if own.total != main.total {
		room += own.importRoom(im.space.expectedOn(own))
	}
	return room, max(main.total, own.total)
}

// importRoom returns the bytes that an import may take, if the disk has yet to receive incoming bytes.
func (d disk) importRoom(incoming int64) int64 {
	room := min(d.room(), d.free-d.total/freeShare)
	return max(0, room-incoming)
}

// expectedOn returns the bytes that the folders on d have yet to receive.
func (a *allocator) expectedOn(d disk) (bytes int64) {
	for folder, g := range a.grants.Range {
		expected := g.(*grant).expected()
		if expected > 0 && a.measure(folder.(id.Folder)).total == d.total {
			bytes += expected
		}
	}
	return bytes
}

func (g *grant) expected() int64 {
	incoming := g.incoming.Load()
	if incoming == nil || *incoming == nil {
		return 0
	}
	return (*incoming)()
}

// importState is what the decision about an import depends on. Sizes are in bytes.
type importState struct {
	room, diskSize int64
	written        int64 // see Space.Written
	now            time.Time
}

// currentImport joins the parts of an import. Each alone might be too small to count as one, or would fit.
type currentImport struct {
	mu            sync.Mutex
	lastPart      time.Time
	writtenBefore int64 // importState.written at the first part
	refused       int64 // the largest size that did not fit
}

func (c *currentImport) judge(bytes int64, isPart bool, s importState) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.now.Sub(c.lastPart) > ImportPause {
		c.writtenBefore = s.written
		c.refused = 0
	}
	unstored := max(bytes, c.refused)
	stored := s.written - c.writtenBefore
	isImport := IsImport(stored+unstored, s.diskSize)
	fits := !isImport || unstored <= s.room
	if isPart {
		c.lastPart = s.now
		if !fits {
			c.refused = unstored
		}
	}
	return fits
}
