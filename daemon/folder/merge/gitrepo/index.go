package gitrepo

import (
	"bytes"
	"encoding/binary"
)

// withoutStats returns a copy of an index without its checksum and the cached stats that "git status"
// refreshes. It returns nil unless data has version 2 or 3 of gitformat-index(5). hashSize is in bytes.
func withoutStats(data []byte, hashSize int) []byte {
	const header, modeStart, modeEnd, statEnd, extendedFlag = 12, 24, 28, 40, 0x40
	if hashSize == 0 || len(data) < header+hashSize || string(data[:7]) != "DIRC\x00\x00\x00" {
		return nil
	}
	if version := data[7]; version != 2 && version != 3 {
		return nil
	}
	out := bytes.Clone(data[:len(data)-hashSize])
	rest := out[header:]
	for range binary.BigEndian.Uint32(out[8:]) {
		name := statEnd + hashSize + 2
		if len(rest) < name+2 {
			return nil
		}
		if rest[name-2]&extendedFlag != 0 {
			name += 2
		}
		length := bytes.IndexByte(rest[name:], 0)
		end := (name + length + 8) &^ 7
		if length < 0 || end > len(rest) {
			return nil
		}
		clear(rest[:modeStart])
		clear(rest[modeEnd:statEnd])
		rest = rest[end:]
	}
	return out
}
