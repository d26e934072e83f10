package chunks

import "github.com/lockstep-sync/lockstep/internal/id"

// Capacity describes a disk, in bytes. It is zero if the disk cannot be measured.
type Capacity struct {
	Free, Total int64
	// Reserve stays free. Incoming is what the folders on the disk have yet to receive.
	Reserve, Incoming int64
}

// Storable returns how many bytes of history the disk accepts at once; see Imports.
func (c Capacity) Storable() int64 {
	d := disk{free: c.Free, total: c.Total, reserve: c.Reserve}
	own := storable(d.importRoom(c.Incoming), d.room()-c.Incoming, d.total)
	// History from other machines stops earlier than this machine's own saves; see Space.Low.
	return max(0, min(own, d.spare()-c.Incoming))
}

// Capacity measures the disk that now receives the chunks of the folder that was passed to For.
func (s *Store) Capacity() Capacity {
	to, _ := s.writer.space.allocate(s.ingester.folder, 0)
	return s.writer.space.capacity(to.dir)
}

// FolderCapacity measures the folder's own disk, which takes over when the main directory runs short.
func (s *Store) FolderCapacity() Capacity { return s.writer.space.capacity(s.ingester.folder) }

func (a *allocator) capacity(dir id.Folder) Capacity {
	free, total, err := a.diskOf(dir)
	if err != nil {
		return Capacity{}
	}
	d := disk{free: clampSize(free), total: clampSize(total), reserve: int64(a.reserve.Of(total))}
	return Capacity{Free: d.free, Total: d.total, Reserve: d.reserve, Incoming: a.expectedOn(d)}
}
