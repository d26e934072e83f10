package chunks

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/internal/id"
)

var errNoLocation = errors.New("no known location")

// An openFunc opens a clone or working file by number. The caller calls done when it has
// finished reading.
type openFunc func(file uint64) (r io.ReaderAt, done func(), err error)

// A trustedFile is read without verification for as long as it is unchanged.
type trustedFile struct{ Unchanged }

// The fileReader reads chunks from clones and working files.
type fileReader struct {
	opener    FileOpener // may be nil
	index     *index
	locations *locationIndex
	cloneSet  *cloneSet
}

// openFile opens a clone or a working file.
func (fr *fileReader) openFile(n uint64) (LocationFile, error) {
	if isClone(n) {
		return fr.cloneSet.open(n)
	}
	if fr.opener == nil {
		return nil, errors.New("chunk store has no access to working files")
	}
	return fr.opener.OpenLocation(n)
}

// open is an openFunc that does not cache files.
func (fr *fileReader) open(file uint64) (io.ReaderAt, func(), error) {
	f, err := fr.openFile(file)
	if err != nil {
		return nil, nil, err
	}
	return f, func() { _ = f.Close() }, nil // read-only
}

// readAny reads chunk d from the first location that has an intact copy.
func (fr *fileReader) readAny(d id.Digest, buf []byte, open openFunc) ([]byte, error) {
	locs, err := fr.locations.find(d)
	if err != nil {
		return nil, err
	}
	var cause error
	for _, l := range locs {
		b, err := fr.readLocation(l, buf, open)
		if err == nil {
			return b, nil
		}
		cause = err
	}
	if cause == nil {
		cause = errNoLocation
	}
	return nil, cause
}

// readLocation reads and verifies the chunk at l. It deletes the location if the file is gone
// or has changed.
func (fr *fileReader) readLocation(l location, buf []byte, open openFunc) ([]byte, error) {
	r, done, err := open(l.file)
	if err == nil {
		b := grow(buf, l.Len)
		err = pack.ReadFull(r, b, l.Offset)
		if f, ok := r.(trustedFile); err == nil && !(ok && f.Unchanged.Unchanged()) { // must be checked after the read
			err = Verify(Chunk, l.ID, b)
		}
		done()
		if err == nil {
			return b, nil
		}
	}
	switch {
	case isClone(l.file) && isDamage(err):
		fr.cloneSet.markDamaged(l, err)
	case isPermanent(err):
		fr.index.deleteIfEqual(locationKey(l.ID, l.file, l.Offset), lengthValue(l.Len))
	}
	return nil, fmt.Errorf("file %d at %d: %w", l.file, l.Offset, err)
}

// inClone reports whether a clone that is not in exclude has an intact copy of a chunk. The
// copy is read unless it has been verified since Open.
func (fr *fileReader) inClone(k key, exclude ...uint64) (bool, error) {
	if k.kind != Chunk {
		return false, nil
	}
	locs, err := fr.cloneSet.locationsOf(k.id)
	if err != nil {
		return false, err
	}
	for _, l := range locs {
		if slices.Contains(exclude, l.file) {
			continue
		}
		if _, registered, err := fr.cloneSet.content(l.file); err != nil {
			return false, err
		} else if !registered {
			continue // being added or dropped, and so unreadable
		}
		if fr.cloneSet.verified.has(k) {
			return true, nil
		}
		buf := getBuf(l.Len)
		_, err := fr.readLocation(l, *buf, fr.open)
		putBuf(buf)
		if err == nil {
			fr.cloneSet.verified.add(k)
			return true, nil
		}
	}
	return false, nil
}
