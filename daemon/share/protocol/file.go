package protocol

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
)

// The content of a save is one sequence of segments per uploaded file. Numbers are big-endian.
//
//	bytes: 1, length 4, the bytes
//	range: 2, offset 8, length 8   in the version Change.Source
//	end:   0
const (
	endTag   = 0
	bytesTag = 1
	rangeTag = 2
)

// MaxSegment limits Segment.Data, in bytes. A segment that only refers to bytes which the owner has may be longer.
const MaxSegment = 256 << 10

// ErrBadContent means that the content of a save is malformed.
var ErrBadContent = errors.New("malformed content")

// A Segment is a piece of an uploaded file. It either carries new bytes in Data, or refers to a range of bytes in the
// version Change.Source, which the owner already has.
//
// The member must read a whole chunk of Source even if a range covers only part of it. To limit that work, it refuses
// a file if the chunks read for all its ranges add up to more than the size of Source.
type Segment struct {
	Data []byte
	// Offset is the start of a range. Length is the size of either kind of segment, and is positive.
	Offset, Length int64
}

// FileWriter writes the content of a save, one file after another. It does not buffer, and is not safe
// for concurrent use.
type FileWriter struct {
	w       io.Writer
	pending Segment // a range that is not written yet, so that an adjacent range can be merged into it
	header  [17]byte
}

// NewFileWriter returns a FileWriter that is at the start of the first file.
func NewFileWriter(w io.Writer) *FileWriter { return &FileWriter{w: w} }

// Write appends new bytes to the file.
func (f *FileWriter) Write(data []byte) (int, error) {
	if err := f.flushRange(); err != nil {
		return 0, err
	}
	for written := 0; written < len(data); {
		piece := data[written:min(len(data), written+MaxSegment)]
		header := binary.BigEndian.AppendUint32(append(f.header[:0], bytesTag), uint32(len(piece)))
		if _, err := f.w.Write(header); err != nil {
			return written, err
		}
		if _, err := f.w.Write(piece); err != nil {
			return written, err
		}
		written += len(piece)
	}
	return len(data), nil
}

// Range appends length bytes of the version Change.Source, from offset on.
func (f *FileWriter) Range(offset, length int64) error {
	if f.pending.Offset+f.pending.Length == offset {
		f.pending.Length += length
		return nil
	}
	err := f.flushRange()
	f.pending = Segment{Offset: offset, Length: length}
	return err
}

// End ends the file. Later calls belong to the next one.
func (f *FileWriter) End() error {
	if err := f.flushRange(); err != nil {
		return err
	}
	_, err := f.w.Write(append(f.header[:0], endTag))
	return err
}

func (f *FileWriter) flushRange() error {
	r := f.pending
	f.pending = Segment{}
	if r.Length == 0 {
		return nil
	}
	header := append(f.header[:0], rangeTag)
	header = binary.BigEndian.AppendUint64(header, uint64(r.Offset))
	header = binary.BigEndian.AppendUint64(header, uint64(r.Length))
	_, err := f.w.Write(header)
	return err
}

// FileReader reads what a FileWriter has written. It reads ahead, and is not safe for concurrent use.
type FileReader struct {
	r   *bufio.Reader
	buf []byte
}

// NewFileReader returns a FileReader that is at the start of the first file.
func NewFileReader(r io.Reader) *FileReader { return &FileReader{r: bufio.NewReaderSize(r, 64<<10)} }

// Next returns the next segment, whose data is valid until the next call. It returns io.EOF once at the end of each
// file, and the call after that begins the next file. It returns io.ErrUnexpectedEOF if the input has run out, and
// ErrBadContent if the input is malformed.
func (f *FileReader) Next() (Segment, error) {
	tag, err := f.read(1)
	if err != nil {
		return Segment{}, err
	}
	switch tag[0] {
	case endTag:
		return Segment{}, io.EOF
	case bytesTag:
		return f.readBytes()
	case rangeTag:
		return f.readRange()
	}
	return Segment{}, fmt.Errorf("%w: segment of kind %d", ErrBadContent, tag[0])
}

func (f *FileReader) readBytes() (Segment, error) {
	header, err := f.read(4)
	if err != nil {
		return Segment{}, err
	}
	length := binary.BigEndian.Uint32(header)
	if length == 0 || length > MaxSegment {
		return Segment{}, fmt.Errorf("%w: segment of %d bytes", ErrBadContent, length)
	}
	data, err := f.read(int(length))
	if err != nil {
		return Segment{}, err
	}
	return Segment{Data: data, Length: int64(length)}, nil
}

func (f *FileReader) readRange() (Segment, error) {
	header, err := f.read(16)
	if err != nil {
		return Segment{}, err
	}
	offset := int64(binary.BigEndian.Uint64(header))
	length := int64(binary.BigEndian.Uint64(header[8:]))
	if offset < 0 || length <= 0 || length > math.MaxInt64-offset {
		return Segment{}, fmt.Errorf("%w: range of %d bytes at %d", ErrBadContent, length, offset)
	}
	return Segment{Offset: offset, Length: length}, nil
}

func (f *FileReader) read(n int) ([]byte, error) {
	if cap(f.buf) < n {
		f.buf = make([]byte, min(2*n, MaxSegment))
	}
	_, err := io.ReadFull(f.r, f.buf[:n])
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return f.buf[:n], err
}
