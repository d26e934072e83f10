package archive

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/zeebo/blake3"

	"github.com/lockstep-sync/lockstep/internal/level"
)

// Writer writes an archive sequentially. It is not safe for concurrent use and must not be used
// after an error.
type Writer struct {
	w         io.Writer
	hash      *blake3.Hasher
	archiveID uint64
	next      uint64 // number of the next frame
	frame     []byte
	objects   []byte // records not yet written
	count     uint64
}

// NewWriter writes an archive header to w and returns a Writer for the rest. Programs that do not support
// level l refuse the archive.
func NewWriter(w io.Writer, l level.Level) (*Writer, error) {
	var archiveID [8]byte
	rand.Read(archiveID[:]) // never fails
	return newWriter(w, binary.LittleEndian.Uint64(archiveID[:]), l)
}

func newWriter(w io.Writer, archiveID uint64, l level.Level) (*Writer, error) {
	out := &Writer{w: w, hash: blake3.New(), archiveID: archiveID}
	return out, out.write(appendHeader(nil, archiveID, l))
}

func (w *Writer) write(b []byte) error {
	_, _ = w.hash.Write(b) // never fails
	if _, err := w.w.Write(b); err != nil {
		return fmt.Errorf("write the backup: %w", err)
	}
	return nil
}

func (w *Writer) writeFrame(k Kind, payload []byte) error {
	w.frame = frame{kind: k, archiveID: w.archiveID, number: w.next, length: uint32(len(payload)), sum: crc32.Checksum(payload, castagnoli)}.append(w.frame[:0])
	w.next++
	if err := w.write(w.frame); err != nil {
		return err
	}
	return w.write(payload)
}

// Info writes the description of the backup.
func (w *Writer) Info(i Info) error {
	b, err := json.Marshal(i)
	if err != nil {
		return err
	}
	return w.writeFrame(KindInfo, b)
}

// File copies size bytes from r into the archive under the given name.
func (w *Writer) File(name string, size int64, r io.Reader) error {
	if name == "" || len(name) > maxName {
		return fmt.Errorf("write file %q: name is empty or too long", name)
	}
	data := make([]byte, min(pieceLen, size))
	for n := range PieceCount(size) {
		p := Piece{Name: name, Size: size, Offset: n * pieceLen}
		p.Data = data[:min(pieceLen, size-p.Offset)]
		if _, err := io.ReadFull(r, p.Data); err != nil {
			return fmt.Errorf("read file %q: %w", name, err)
		}
		if err := w.writeFrame(KindFile, p.append(nil)); err != nil {
			return err
		}
	}
	return nil
}

// Object buffers one encoded pack record, flushing when the buffer is full.
func (w *Writer) Object(record []byte) error {
	if len(record) > maxPayload-objectBytes {
		return errors.New("write object: record is too large")
	}
	w.objects = append(w.objects, record...)
	w.count++
	if len(w.objects) < objectBytes {
		return nil
	}
	return w.Flush()
}

// Flush writes the buffered objects as one frame.
func (w *Writer) Flush() error {
	if len(w.objects) == 0 {
		return nil
	}
	err := w.writeFrame(KindObjects, w.objects)
	w.objects = w.objects[:0]
	return err
}

// Close flushes the archive and writes e as its trailer, filling in Objects and Sum. It does
// not close the underlying writer.
func (w *Writer) Close(e Trailer) error {
	if err := w.Flush(); err != nil {
		return err
	}
	e.Objects = w.count
	e.Sum = hex.EncodeToString(w.hash.Sum(nil))
	b, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return w.writeFrame(KindTrailer, b)
}
