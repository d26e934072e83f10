package chunks

import "github.com/lockstep-sync/lockstep/internal/id"

// Capacity describes a disk, in bytes. It is zero if the disk cannot be measured.
type Capacity struct {
	Free, Total int64
	// Spare is as in Space.
	Spare int64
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
	reserve := int64(a.reserve.Of(total))
	return Capacity{Free: clampSize(free), Total: clampSize(total), Spare: clampSize(free) - 2*reserve}
}
