package testphoto

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// Lengthen splits an MP4 file whose index is at its end. The two parts are a valid video if padding bytes are between them.
func Lengthen(film []byte, padding uint32) (start, index []byte) {
	sizeOffset := bytes.Index(film, []byte("mdat")) - 4
	size := binary.BigEndian.Uint32(film[sizeOffset:])
	end := sizeOffset + int(size)
	start = slices.Clone(film[:end])
	binary.BigEndian.PutUint32(start[sizeOffset:], size+padding)
	return start, film[end:]
}
