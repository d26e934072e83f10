package transfer

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/bits"
	"os"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// measureBytes is how much is written to a spool between two measurements of its disk.
const measureBytes = 1 << 20

var (
	// ErrNoSpace means that the member has no room for a save at present.
	ErrNoSpace = errors.New("the owner's machine has too little free disk space for this save")
	// errSpoolChanged means that a spool no longer has what was verified.
	errSpoolChanged = errors.New("an upload has changed on disk")
)

// A spoolDir is the directory in which uploads wait until they are complete.
type spoolDir struct {
	path    string
	reserve vfs.Reserve
}

// room returns how many bytes fit without touching twice the reserve, which leaves the owner's own saves some room.
func (d spoolDir) room() (int64, error) {
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return 0, err
	}
	dir, err := vfs.OpenReal(d.path)
	if err != nil {
		return 0, err
	}
	defer dir.Close()
	free, total, err := dir.Space()
	if measured := err == nil && total > 0; !measured {
		return math.MaxInt64, nil // If the disk fills up, a write fails.
	}
	free -= min(free, 2*d.reserve.Of(total))
	return int64(min(free, math.MaxInt64)), nil
}

// admit returns ErrNoSpace if an upload that needs the given bytes is not worth starting. A guest can probe
// for the limit, so that is rounded down: the exact free space would show what happens in other folders.
func (d spoolDir) admit(bytes int64) error {
	room, err := d.room()
	if err != nil {
		return err
	}
	imprecision := max(0, bits.Len64(uint64(room))-3)
	if bytes > room>>imprecision<<imprecision {
		return ErrNoSpace
	}
	return nil
}

// A spool is a file with the start of a save's content, as the guest has sent it. It is never synced, and
// everything in it is verified whenever the save is continued.
type spool struct {
	dir  spoolDir
	save [16]byte
	file *os.File
	size int64
	// broken is true if a write has failed.
	broken bool
}

func (d spoolDir) create(save [16]byte) (*spool, error) {
	file, err := os.CreateTemp(d.path, "upload-")
	if err != nil {
		return nil, fmt.Errorf("create a file for an upload: %w", err)
	}
	return &spool{dir: d, save: save, file: file}, nil
}

// remove deletes the spool. What it fails to delete goes at the next start.
func (s *spool) remove() {
	_ = s.file.Close()
	_ = os.Remove(s.file.Name())
}

// stored returns what the spool has now.
func (s *spool) stored() io.Reader { return io.NewSectionReader(s.file, 0, s.size) }

// extend returns what the spool has, and then the rest, which it appends up to a total of limit bytes.
func (s *spool) extend(rest io.Reader, limit int64) io.Reader {
	return io.MultiReader(s.stored(), &spooler{spool: s, from: io.LimitReader(rest, limit-s.size)})
}

func (s *spool) write(data []byte) error {
	after := s.size + int64(len(data))
	if after/measureBytes > s.size/measureBytes {
		room, err := s.dir.room()
		if err != nil {
			return err
		}
		if room < after { // Storing the content takes as much again.
			return ErrNoSpace
		}
	}
	if _, err := s.file.WriteAt(data, s.size); err != nil {
		return fmt.Errorf("write an upload: %w", err)
	}
	s.size = after
	return nil
}

// A spooler copies what is read to a spool. Nobody reads beyond the last file, so for a spooler, the end of
// the input is malformed content.
type spooler struct {
	spool *spool
	from  io.Reader
}

func (s *spooler) Read(p []byte) (int, error) {
	n, err := s.from.Read(p)
	if err := s.spool.write(p[:n]); err != nil {
		s.spool.broken = true
		return 0, err
	}
	if err == io.EOF { //nolint:errorlint // a wrapped EOF is a failure
		return n, protocol.ErrBadContent
	}
	if errors.Is(err, io.EOF) { // It must not pass for the end of a file.
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}
