package drive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/lockstep-sync/lockstep/daemon/home/spool"
)

// smallUpload is the size up to which the data of a save waits in memory.
const smallUpload = 256 << 10

// ErrOverRoom is wrapped by the reason.DriveNoSpace of a save that exceeds Committer.Room.
var ErrOverRoom = errors.New("the file is larger than the share allows")

// upload is the complete data of a save.
type upload struct {
	*io.SectionReader
	discard func()
}

// sourceFile is the content of api.DriveChange.Source.
type sourceFile struct{ *io.SectionReader }

// Spooled implements spool.Complete.
func (f sourceFile) Spooled() *io.SectionReader { return f.SectionReader }

// receiveUpload reads size bytes, or all if size is negative. It accepts at most room, unless that is
// negative. The caller must discard the result.
func receiveUpload(dir spool.Dir, data io.Reader, size, room int64) (upload, error) {
	if data == nil {
		data = bytes.NewReader(nil)
	}
	if room < 0 {
		room = math.MaxInt64
	}
	room = min(room, math.MaxInt64/2) // The sums below must not overflow.
	if size > room {
		return upload{}, ErrOverRoom
	}
	if complete, ok := data.(spool.Complete); ok {
		if content := complete.Spooled(); content != nil && content.Size() == size {
			return upload{SectionReader: content, discard: func() {}}, dir.Admit(size)
		}
	}
	if err := dir.Admit(2 * max(size, 0)); err != nil { // in the spool, and then in the store
		return upload{}, err
	}
	if size >= 0 && size <= smallUpload {
		buffer := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead))
		if err := copyUpload(buffer, data, size, room); err != nil {
			return upload{}, err
		}
		return upload{SectionReader: io.NewSectionReader(bytes.NewReader(buffer.Bytes()), 0, size), discard: func() {}}, nil
	}
	file, err := dir.Create()
	if err != nil {
		return upload{}, err
	}
	if err := copyUpload(file, data, size, room); err != nil {
		file.Remove()
		return upload{}, err
	}
	return upload{SectionReader: file.Content(), discard: file.Remove}, nil
}

func copyUpload(to io.Writer, data io.Reader, size, room int64) error {
	limit := size
	if size < 0 {
		limit = room + 1
	}
	n, err := io.Copy(to, io.LimitReader(data, limit))
	switch {
	case err != nil:
		return fmt.Errorf("receive the data: %w", err)
	case n < size:
		return fmt.Errorf("receive the data: %w after %d of %d bytes", io.ErrUnexpectedEOF, n, size)
	case n > room:
		return ErrOverRoom
	}
	return nil
}
