package recovery

import (
	"bytes"
	"context"
	"io"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// sectorSize is the smallest unit that a disk writes, in bytes.
const sectorSize = 512

// pageSize is the unit in which a system writes a file back to the disk, in bytes, or a divisor of it.
const pageSize = 4096

// marks are the traces that a power loss leaves in a file that was being written. The system writes the size and the
// pages in any order. So the file may be cut off after a page, and a page may end in zeros where new data should be.
//
// Intact files have such marks too: a zip file always ends in a few zeros, and a disk image has blank pages. A file
// therefore looks torn only if it has more of them than its recorded version.
type marks struct {
	isEmpty, hasWholePages bool
	// blankPages counts the pages whose last sector has only zeros.
	blankPages int64
	// trailingZeros counts the zeros at the end of the file.
	trailingZeros int64
	// isTextWithHoles is true if the file has zeros, but only at the ends of pages.
	isTextWithHoles bool
}

// newFileMarks stands in for the recorded version of a file that has none.
var newFileMarks = marks{trailingZeros: sectorSize - 1}

func marksOfSize(size int64) marks {
	return marks{isEmpty: size == 0, hasWholePages: size%pageSize == 0}
}

// exceed reports whether m has more of some mark than recorded.
func (m marks) exceed(recorded marks) bool {
	switch {
	case m.isEmpty && !recorded.isEmpty:
	case m.hasWholePages && !recorded.hasWholePages:
	case m.blankPages > recorded.blankPages:
	case m.trailingZeros > recorded.trailingZeros:
	case m.isTextWithHoles && !recorded.isTextWithHoles:
	default:
		return false
	}
	return true
}

// markFinder finds the marks of the content that is written to it.
type markFinder struct {
	size int64
	// zeros is the length of the run of zeros at the end of the content so far.
	zeros      int64
	blankPages int64
	// hasHole is true if a page ends in a zero, and isBinary if data follows a zero within a page.
	hasHole, isBinary bool
}

// Write implements io.Writer. It never fails.
func (f *markFinder) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		inPage := int(f.size % pageSize)
		part := rest[:min(len(rest), pageSize-inPage)]
		rest = rest[len(part):]
		data := bytes.TrimRight(part, "\x00")
		if len(data) > 0 {
			followsZero := inPage > 0 && f.zeros > 0
			f.isBinary = f.isBinary || followsZero || bytes.IndexByte(data, 0) >= 0
			f.zeros = 0
		}
		f.zeros += int64(len(part) - len(data))
		f.size += int64(len(part))
		if f.size%pageSize == 0 {
			f.endPage()
		}
	}
	return len(b), nil
}

func (f *markFinder) endPage() {
	f.hasHole = f.hasHole || f.zeros > 0
	inLastSector := (f.size-1)%sectorSize + 1
	if f.zeros >= inLastSector {
		f.blankPages++
	}
}

// finish returns the marks of all that was written.
func (f *markFinder) finish() marks {
	if f.size%pageSize != 0 {
		f.endPage()
	}
	m := marksOfSize(f.size)
	m.blankPages = f.blankPages
	m.trailingZeros = f.zeros
	m.isTextWithHoles = f.hasHole && !f.isBinary
	return m
}

// looksTorn reports whether the file s has more marks than its recorded version, which is zero for a new file. It is
// false if s cannot be read.
func (c *check) looksTorn(ctx context.Context, s sighting, recorded entry.Entry) bool {
	allowed := newFileMarks
	if recorded.Exists() {
		allowed = marksOfSize(recorded.Size)
	}
	if marksOfSize(s.stat.Size).exceed(allowed) {
		return true
	}
	h, err := c.fs.Open(s.path)
	if err != nil {
		return false
	}
	defer h.Close()
	var finder markFinder
	if _, err := io.Copy(&finder, io.NewSectionReader(workspace.Every(h, ctx.Err), 0, s.stat.Size)); err != nil {
		return false
	}
	found := finder.finish()
	if recorded.Exists() && found.exceed(allowed) { // Only then is the recorded version worth reading.
		allowed = c.recordedMarks(ctx, recorded.Content)
	}
	return found.exceed(allowed)
}

// recordedMarks returns the marks of a version, or only those of its size if this machine lacks its content.
func (c *check) recordedMarks(ctx context.Context, content entry.Content) marks {
	var finder markFinder
	var data []byte
	for piece, err := range c.ws.Chunks.Assemble(ctx, workspace.FileOf(content), nil) {
		if err == nil && piece.Zero {
			data = make([]byte, piece.Len)
		} else if err == nil {
			data, err = c.ws.Chunks.Get(ctx, piece.ID, chunks.Chunk, data[:0])
		}
		if err != nil || ctx.Err() != nil {
			return marksOfSize(content.Size)
		}
		_, _ = finder.Write(data)
	}
	return finder.finish()
}
