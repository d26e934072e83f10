// Package pack encodes and decodes pack files. A pack is a header followed by
// self-describing records, so it can be read without an index and corruption in
// one record does not hide the others. The checksums detect corruption, but
// callers must still verify objects against their IDs.
//
// All numbers are little-endian.
//
//	header, 32 bytes:  "LSPACK\r\n", version u32 = 1, number u64, zero [8], CRC-32C of these 28 bytes u32
//	record, 56 + n:    "LsR1", kind u8, flags u8, zero u16, raw length u32, stored length n u32,
//	                   ID [32], CRC-32C of the payload u32, CRC-32C of these 52 bytes u32, payload [n]
//
// Flag 1 marks a zstd payload. The header repeats the number in the file's name,
// so that a misplaced file can be detected.
package pack

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	// HeaderLen is the length of a pack's header in bytes.
	HeaderLen = 32
	// RecordHeaderLen is the length of a record's header in bytes.
	RecordHeaderLen = 56
	// FlagZstd marks a payload that is a zstd frame.
	FlagZstd = 1

	version     = 1
	fileMagic   = "LSPACK\r\n"
	recordMagic = "LsR1"
)

var (
	// ErrHeader means that a pack does not start with a valid header.
	ErrHeader = errors.New("invalid pack header")
	// ErrVersion means that the pack was written in an unknown format version.
	ErrVersion = errors.New("unsupported pack format version")
	// ErrRecord means that a record header is invalid.
	ErrRecord = errors.New("invalid pack record")
	// ErrPayload means that a payload does not match its record's checksum.
	ErrPayload = errors.New("pack record checksum mismatch")
)

var table = crc32.MakeTable(crc32.Castagnoli)

// AppendHeader appends the header of pack number n to b.
func AppendHeader(b []byte, n uint64) []byte {
	i := len(b)
	b = append(b, fileMagic...)
	b = binary.LittleEndian.AppendUint32(b, version)
	b = binary.LittleEndian.AppendUint64(b, n)
	b = append(b, make([]byte, 8)...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[i:], table))
}

// CheckHeader reads the header in the first HeaderLen bytes of b and returns the
// pack's number.
func CheckHeader(b []byte) (uint64, error) {
	if len(b) < HeaderLen || string(b[:8]) != fileMagic ||
		crc32.Checksum(b[:HeaderLen-4], table) != binary.LittleEndian.Uint32(b[HeaderLen-4:]) {
		return 0, ErrHeader
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v != version {
		return 0, fmt.Errorf("%w: %d", ErrVersion, v)
	}
	return binary.LittleEndian.Uint64(b[12:]), nil
}

// Record is a decoded record header.
type Record struct {
	Kind   uint8
	Flags  uint8
	Raw    uint32 // length of the object in bytes
	Stored uint32 // length of the payload
	ID     id.Digest
	Sum    uint32 // CRC-32C of the payload
}

// Len returns the length of the header and payload in bytes.
func (r Record) Len() int64 { return RecordHeaderLen + int64(r.Stored) }

// Zstd reports whether the payload is compressed.
func (r Record) Zstd() bool { return r.Flags&FlagZstd != 0 }

// CheckPayload returns ErrPayload unless p has the record's length and checksum.
func (r Record) CheckPayload(p []byte) error {
	if len(p) != int(r.Stored) || crc32.Checksum(p, table) != r.Sum {
		return ErrPayload
	}
	return nil
}

// Checksum returns the CRC-32C of a payload, for Record.Sum.
func Checksum(p []byte) uint32 { return crc32.Checksum(p, table) }

// Put writes r's header into b[:RecordHeaderLen].
func (r Record) Put(b []byte) {
	b = b[:RecordHeaderLen]
	copy(b, recordMagic)
	b[4] = r.Kind
	b[5] = r.Flags
	clear(b[6:8])
	binary.LittleEndian.PutUint32(b[8:], r.Raw)
	binary.LittleEndian.PutUint32(b[12:], r.Stored)
	copy(b[16:48], r.ID[:])
	binary.LittleEndian.PutUint32(b[48:], r.Sum)
	binary.LittleEndian.PutUint32(b[52:], crc32.Checksum(b[:52], table))
}

// ParseRecord decodes the record header at the start of b. max returns the size limit for a
// kind, or 0 if the kind is unknown. A bad checksum, an unknown flag or an impossible length
// yields ErrRecord.
func ParseRecord(b []byte, max func(kind uint8) int) (Record, error) {
	if len(b) < RecordHeaderLen || string(b[:4]) != recordMagic ||
		crc32.Checksum(b[:52], table) != binary.LittleEndian.Uint32(b[52:56]) {
		return Record{}, ErrRecord
	}
	r := Record{
		Kind: b[4], Flags: b[5],
		Raw:    binary.LittleEndian.Uint32(b[8:]),
		Stored: binary.LittleEndian.Uint32(b[12:]),
		ID:     id.Digest(b[16:48]),
		Sum:    binary.LittleEndian.Uint32(b[48:]),
	}
	switch {
	case r.Flags&^FlagZstd != 0, b[6] != 0, b[7] != 0:
		return Record{}, fmt.Errorf("%w: unknown flags", ErrRecord)
	case r.Raw == 0 || int64(r.Raw) > int64(max(r.Kind)):
		return Record{}, fmt.Errorf("%w: kind %d with %d bytes", ErrRecord, r.Kind, r.Raw)
	case !r.storedSizeIsValid():
		return Record{}, fmt.Errorf("%w: %d bytes stored as %d", ErrRecord, r.Raw, r.Stored)
	}
	return r, nil
}

// storedSizeIsValid reports whether Stored is consistent with Raw. Data is compressed only if
// that makes it smaller.
func (r Record) storedSizeIsValid() bool {
	if r.Zstd() {
		return r.Stored > 0 && r.Stored < r.Raw
	}
	return r.Stored == r.Raw
}
