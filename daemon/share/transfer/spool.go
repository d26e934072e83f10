package transfer

import (
	"errors"
	"io"

	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
)

var (
	// ErrNoSpace means that the member has no room for a save at present.
	ErrNoSpace = spool.ErrNoSpace
	// errSpoolChanged means that a spool's content differed when it was read again after being verified.
	errSpoolChanged = errors.New("an upload has changed on disk")
)

// A saveSpool is a temporary file with as much of a save's upload as has arrived, exactly as the guest has sent it.
// When an interrupted save is resumed, the spool is verified again from its start.
type saveSpool struct {
	*spool.File
	save [16]byte
	// broken is true if a write has failed.
	broken bool
}

// extend returns a reader of the whole upload: first the bytes that are already in the spool, and then rest. Whatever
// is read from rest is appended to the spool, until the spool has limit bytes.
func (s *saveSpool) extend(rest io.Reader, limit int64) io.Reader {
	return io.MultiReader(s.Content(), &spooler{spool: s, from: io.LimitReader(rest, limit-s.Size())})
}

// A spooler is a reader that copies everything that it reads into a spool. Its callers stop at the end marker of the
// last file, so reaching the end of the input means that the upload was truncated or too long. Read reports that as
// protocol.ErrBadContent.
type spooler struct {
	spool *saveSpool
	from  io.Reader
}

func (s *spooler) Read(p []byte) (int, error) {
	n, err := s.from.Read(p)
	if _, err := s.spool.Write(p[:n]); err != nil {
		s.spool.broken = true
		return 0, err
	}
	if err == io.EOF { //nolint:errorlint // a wrapped EOF is a failure
		return n, protocol.ErrBadContent
	}
	// Do not return an error that wraps io.EOF, because callers would mistake it for the normal end of a file.
	if errors.Is(err, io.EOF) {
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}
