package pack

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// Found is a record that Scan found.
type Found struct {
	Record
	// Offset is the position of the record in the pack.
	Offset int64
	// Payload is valid until the callback returns.
	Payload []byte
	// Resync is true if the record was found by searching after a corrupt range. It could be
	// embedded in another record's payload, for example if a user syncs a copy of a pack, so
	// the caller must verify its ID.
	Resync bool
}

// Result summarizes a Scan.
type Result struct {
	// End is the offset after the last intact record, or the starting offset if there is none.
	End int64
	// Damaged is the number of corrupt ranges before End.
	Damaged int
}

// scanBuffer is the read size in bytes when searching for a record.
const scanBuffer = 1 << 20

// Scan calls fn for each record with valid checksums between the offsets from and size. It
// skips corrupt data by searching for the next record. maxLen is used as in ParseRecord and
// bounds memory use. Scan stops at the first error from r or fn.
func Scan(r io.ReaderAt, from, size int64, maxLen func(kind uint8) int, fn func(Found) error) (Result, error) {
	s := scanner{r: r, size: size, maxLen: maxLen, fn: fn}
	res := Result{End: from}
	for at := from; at < size; {
		next, ok, err := s.record(at, false)
		if err != nil {
			return res, err
		}
		if !ok {
			next, err = s.search(at + 1)
			if err != nil {
				return res, err
			}
			if next < 0 {
				return res, nil // a torn tail
			}
			res.Damaged++
		}
		res.End = next
		at = next
	}
	return res, nil
}

type scanner struct {
	r       io.ReaderAt
	size    int64
	maxLen  func(uint8) int
	fn      func(Found) error
	header  [RecordHeaderLen]byte
	payload []byte
	window  []byte
}

// record passes the record at the given offset to fn and returns the offset of its end. ok is
// false if there is no intact record.
func (s *scanner) record(at int64, resync bool) (next int64, ok bool, err error) {
	if at+RecordHeaderLen > s.size {
		return 0, false, nil
	}
	if err := ReadFull(s.r, s.header[:], at); err != nil {
		return 0, false, fmt.Errorf("read pack record at %d: %w", at, err)
	}
	rec, err := ParseRecord(s.header[:], s.maxLen)
	if err != nil || at+rec.Len() > s.size {
		return 0, false, nil
	}
	if cap(s.payload) < int(rec.Stored) {
		s.payload = make([]byte, max(int(rec.Stored), 256<<10))
	}
	p := s.payload[:rec.Stored]
	if err := ReadFull(s.r, p, at+RecordHeaderLen); err != nil {
		return 0, false, fmt.Errorf("read pack record at %d: %w", at, err)
	}
	if rec.CheckPayload(p) != nil {
		return 0, false, nil
	}
	return at + rec.Len(), true, s.fn(Found{Record: rec, Offset: at, Payload: p, Resync: resync})
}

// search passes the first intact record at or after the given offset to fn. It returns the
// offset of its end, or -1 if there is none.
func (s *scanner) search(at int64) (int64, error) {
	if s.window == nil {
		s.window = make([]byte, scanBuffer)
	}
	for at+RecordHeaderLen <= s.size {
		w := s.window[:min(scanBuffer, s.size-at)]
		if err := ReadFull(s.r, w, at); err != nil {
			return 0, fmt.Errorf("search pack at %d: %w", at, err)
		}
		for i := 0; ; i++ {
			j := bytes.Index(w[i:], []byte(recordMagic))
			if j < 0 {
				break
			}
			i += j
			next, ok, err := s.record(at+int64(i), true)
			if ok || err != nil {
				return next, err
			}
		}
		at += int64(len(w)) - int64(len(recordMagic)) + 1
	}
	return -1, nil
}

// ReadFull fills b from offset off. It returns io.ErrUnexpectedEOF if r is too short.
func ReadFull(r io.ReaderAt, b []byte, off int64) error {
	n, err := r.ReadAt(b, off)
	if n == len(b) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return fmt.Errorf("read %d bytes at offset %d: %w", len(b), off, io.ErrUnexpectedEOF)
	}
	return err
}
