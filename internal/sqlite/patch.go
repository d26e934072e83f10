package sqlite

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// file is what a patch needs of a database or a sidecar. Of the Stat, it uses only the size.
type file interface {
	io.ReaderAt
	io.WriterAt
	Stat() (vfs.Stat, error)
	Sync() error
}

// patch has the pages that turn a main file into its last committed state.
type patch struct {
	source   file
	offsets  map[int64]int64 // in source, by page number
	pageSize int64           // 0 if the patch changes nothing
	pages    int64           // in the whole database
}

// sizeOf returns the size in bytes that db has once it is patched.
func (p patch) sizeOf(db file) (int64, error) {
	st, dbErr := db.Stat()
	source, err := p.source.Stat()
	// Like SQLite, do not let a damaged sidecar make the file grow by more than it supplies.
	return min(p.pages*p.pageSize, st.Size+source.Size+maxPageSize), errors.Join(dbErr, err)
}

func (p patch) apply(db vfs.Handle) error {
	if p.pageSize == 0 {
		return nil
	}
	size, err := p.sizeOf(db)
	if err != nil {
		return err
	}
	page := make([]byte, p.pageSize)
	for _, n := range slices.Sorted(maps.Keys(p.offsets)) {
		if n*p.pageSize > size {
			break
		}
		if _, err := p.source.ReadAt(page, p.offsets[n]); err != nil {
			return fmt.Errorf("read page %d from the database's log: %w", n, err)
		}
		if _, err := db.WriteAt(page, (n-1)*p.pageSize); err != nil {
			return err
		}
	}
	return db.Truncate(size)
}

// field decodes the 32-bit integer at an offset.
func field(b []byte, offset int64) int64 { return int64(binary.BigEndian.Uint32(b[offset:])) }

func isBlockSize(n, least int64) bool { return n >= least && n <= maxPageSize && n&(n-1) == 0 }

func unlessEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// hasJournalMagic reports whether a journal's transaction may have changed the main file.
func hasJournalMagic(b []byte) bool {
	return bytes.HasPrefix(b, []byte("\xd9\xd5\x05\xf9\x20\xa1\x63\xd7"))
}

const journalHeaderSize = 28

// hasJournalSizes reports whether a journal's header has a valid sector size and page size.
func hasJournalSizes(header []byte) bool {
	return isBlockSize(field(header, 20), 32) && isBlockSize(field(header, 24), minPageSize)
}

// readJournal returns the patch that rolls back a journal's transaction.
func readJournal(h file) (p patch, err error) {
	header := make([]byte, journalHeaderSize)
	var offset, sector int64
	for {
		if _, err := h.ReadAt(header, offset); err != nil || !hasJournalMagic(header) {
			return p, unlessEOF(err)
		}
		if offset == 0 {
			if !hasJournalSizes(header) {
				return p, nil
			}
			sector = field(header, 20)
			p = patch{source: h, offsets: map[int64]int64{}, pageSize: field(header, 24), pages: field(header, 16)}
		}
		offset += sector
		record := make([]byte, 4+p.pageSize+4) // page number, page and checksum
		for range field(header, 8) {
			if _, err := h.ReadAt(record, offset); err != nil {
				return p, unlessEOF(err)
			}
			sum := uint32(field(header, 12))
			for i := p.pageSize - 200; i > 0; i -= 200 {
				sum += uint32(record[4+i])
			}
			if field(record, 0) == 0 || int64(sum) != field(record, 4+p.pageSize) {
				return p, nil
			}
			p.offsets[field(record, 0)] = offset + 4
			offset += int64(len(record))
		}
		offset = (offset + sector - 1) / sector * sector
	}
}

const walHeaderSize, frameHeaderSize = 32, 24

func hasWALMagic(b []byte) bool { return field(b, 0)&^1 == 0x377f0682 }

// walHeader starts one generation of a WAL. After a checkpoint, a writer increments the first salt
// and overwrites the file from its beginning.
type walHeader [walHeaderSize]byte

// readWALHeader returns the zero header unless there is a valid one.
func readWALHeader(r io.ReaderAt) (h walHeader, err error) {
	_, err = r.ReadAt(h[:], 0)
	if err != nil || !hasWALMagic(h[:]) || !isBlockSize(h.pageSize(), minPageSize) || h.extend(0, h[:24]) != h.checksum() {
		return walHeader{}, unlessEOF(err)
	}
	return h, nil
}

func (h *walHeader) pageSize() int64        { return field(h[:], 8) }
func (h *walHeader) generation() uint32     { return binary.BigEndian.Uint32(h[16:]) }
func (h *walHeader) checksum() uint64       { return binary.BigEndian.Uint64(h[24:]) }
func (h *walHeader) owns(frame []byte) bool { return bytes.Equal(frame[8:16], h[16:24]) }

// extend adds b to a running checksum.
func (h *walHeader) extend(sum uint64, b []byte) uint64 {
	s0, s1 := uint32(sum>>32), uint32(sum)
	for ; len(b) >= 8; b = b[8:] {
		x0, x1 := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])
		if h[3]&1 == 1 {
			x0, x1 = binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
		}
		s0 += x0 + s1
		s1 += x1 + s0
	}
	return uint64(s0)<<32 | uint64(s1)
}

// readWAL returns the patch with the commits of a WAL that is not being written.
func readWAL(h file) (patch, error) {
	header, err := readWALHeader(h)
	if header == (walHeader{}) {
		return patch{}, err
	}
	r := newWALReader(h, header, h)
	err = r.readCommits()
	return r.patch, err
}

// walReader collects the committed frames of a WAL into a patch. If the patch's source is not the WAL
// itself, the frames are copied there, so the WAL may change.
type walReader struct {
	patch
	wal    file
	header walHeader
	// end and sum are the offset and checksum after the last commit.
	end int64
	sum uint64
	// base is the offset of the current generation in the patch's source.
	base int64
	in   *bufio.Reader
	out  *bufio.Writer
}

func newWALReader(wal file, h walHeader, source file) *walReader {
	const buffer = 256 << 10
	return &walReader{
		patch: patch{source: source, offsets: map[int64]int64{}}, wal: wal, header: h, end: walHeaderSize, sum: h.checksum(),
		in: bufio.NewReaderSize(nil, buffer), out: bufio.NewWriterSize(io.Discard, buffer),
	}
}

// readCommits reads the transactions that the current generation has gained.
func (r *walReader) readCommits() error {
	st, err := r.wal.Stat()
	if err != nil {
		return err
	}
	r.in.Reset(io.NewSectionReader(r.wal, r.end, max(0, st.Size-r.end)))
	if r.source != r.wal {
		r.out.Reset(io.NewOffsetWriter(r.source, r.base+r.end))
	}
	frame := make([]byte, frameHeaderSize+r.header.pageSize())
	var uncommitted []int64
	for sum := r.sum; ; {
		_, err := io.ReadFull(r.in, frame)
		sum = r.header.extend(r.header.extend(sum, frame[:8]), frame[frameHeaderSize:])
		if err != nil || !r.header.owns(frame) || field(frame, 0) == 0 || sum != binary.BigEndian.Uint64(frame[16:]) {
			return errors.Join(unlessEOF(err), r.out.Flush())
		}
		_, _ = r.out.Write(frame) // Flush returns any error.
		uncommitted = append(uncommitted, field(frame, 0))
		if field(frame, 4) == 0 {
			continue
		}
		for _, page := range uncommitted {
			r.offsets[page] = r.base + r.end + frameHeaderSize
			r.end += int64(len(frame))
		}
		r.sum = sum
		r.pages = field(frame, 4)
		r.pageSize = r.header.pageSize()
		uncommitted = uncommitted[:0]
	}
}

// follow reads all new transactions, across generations. It returns ErrBusy if it may have missed one.
func (r *walReader) follow() error {
	for {
		if err := r.readCommits(); err != nil {
			return err
		}
		next, err := readWALHeader(r.wal)
		if err != nil || next == r.header {
			return err
		}
		if err := r.readCommits(); err != nil {
			return err
		}
		if next.generation() != r.header.generation()+1 || next.pageSize() != r.pageSize || !r.endIsIntact() {
			return ErrBusy
		}
		r.header = next
		r.base = r.base + r.end
		r.end = walHeaderSize
		r.sum = next.checksum()
	}
}

// endIsIntact reports whether reading stopped at the true end of a finished generation. That is so
// unless the next one has overwritten the last frame that was read, or has truncated the file.
func (r *walReader) endIsIntact() bool {
	frameSize, last := frameHeaderSize+r.pageSize, make([]byte, frameHeaderSize)
	st, statErr := r.wal.Stat()
	_, err := r.wal.ReadAt(last, r.end-frameSize)
	return statErr == nil && err == nil && r.header.owns(last) && (st.Size-r.end)%frameSize == 0
}
