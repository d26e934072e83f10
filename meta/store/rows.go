package store

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

// A stream of rows is one zstd frame. It has the key and the value of each row, each after its length as a
// uvarint, and ends with an empty key.
const (
	// maxField limits a key or a value in a stream, in bytes. It is far above what the state machine writes.
	maxField = 16 << 20
	// rowsWindow is the zstd window in bytes, which bounds the memory of both ends.
	rowsWindow = 1 << 20
	// rowsBatch is the size in bytes at which received rows are written.
	rowsBatch = 4 << 20
)

// WriteRows writes all rows to w, for ReadRows. Unlike a checkpoint, that can copy a consistent view of a store
// that is being written.
func WriteRows(w io.Writer, rows kv.Reader) (err error) {
	it, err := rows.Iter(nil, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	out, err := zstd.NewWriter(w, zstd.WithWindowSize(rowsWindow), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	var row []byte
	for it.Next() {
		row = appendField(row[:0], it.Key())
		row = appendField(row, it.Value())
		if _, err := out.Write(row); err != nil {
			return err
		}
	}
	if err := it.Err(); err != nil {
		return err
	}
	_, err = out.Write(appendField(nil, nil))
	return err
}

func appendField(b, field []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(field)))
	return append(b, field...)
}

// ReadRows adds the rows that WriteRows wrote to db. It fails if r ends early, and may then have added some.
func ReadRows(r io.Reader, db *kv.DB) error {
	decompressed, err := zstd.NewReader(r, zstd.WithDecoderMaxWindow(rowsWindow), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer decompressed.Close()
	in := bufio.NewReader(decompressed)
	for more := true; more; {
		b := db.NewBatch()
		if more, err = readBatch(in, b); err != nil {
			b.Discard()
			return fmt.Errorf("read rows: %w", err)
		}
		if err := b.Commit(false); err != nil {
			return err
		}
	}
	return nil
}

// readBatch fills b with about rowsBatch bytes of rows, and reports whether more follow.
func readBatch(in *bufio.Reader, b *kv.Batch) (more bool, err error) {
	for b.Len() < rowsBatch {
		key, err := readField(in)
		if err != nil || len(key) == 0 {
			return false, err
		}
		value, err := readField(in)
		if err != nil {
			return false, err
		}
		b.Set(key, value)
	}
	return true, nil
}

func readField(in *bufio.Reader) ([]byte, error) {
	length, err := binary.ReadUvarint(in)
	if err != nil {
		return nil, err
	}
	if length > maxField {
		return nil, fmt.Errorf("field of %d bytes", length)
	}
	field := make([]byte, length)
	_, err = io.ReadFull(in, field)
	return field, err
}
