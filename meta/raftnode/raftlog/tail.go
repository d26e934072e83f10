package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/fields"
)

// The tail is a file of constant size with one record for each recent append. It is reused from the start in each
// round. Every sector has a checksum at all times, and a disk writes a sector completely or not at all, as bbolt's
// meta pages require too. So a power loss, which leaves valid sectors of an earlier round in the last record, is
// never confused with damage to a record that was acknowledged.
//
// The same rule shows which damage is harmless. All sectors of an acknowledged record belong to the current round,
// so the log ends at the first record that has a valid sector of an earlier one. No sector after that is needed.
const (
	tailSize = 256 << 10
	// A record fills whole blocks, so that writing it cannot harm the one before.
	blockSize  = 4096
	sectorSize = 512
	// A sector has the round in 8 bytes, the offset and the length of its record in 4 each, data, and a checksum.
	sectorHeader = 16
	sectorSumAt  = sectorSize - 4
	sectorData   = sectorSumAt - sectorHeader
	blockData    = blockSize / sectorSize * sectorData
)

func tailPath(logPath string) string { return logPath + ".tail" }

// recordSize returns the space that a record with length bytes of data takes.
func recordSize(length int) int { return (length + blockData - 1) / blockData * blockSize }

// sectorSum covers the offset too, so that a sector is only valid in its place.
func sectorSum(sector []byte, offset int) uint32 {
	return crc32.Update(uint32(offset), castagnoli, sector[:sectorSumAt])
}

// emptyTail returns a file whose sectors all belong to round 0, which is never used.
func emptyTail() []byte { return encodeRecord(0, 0, make([]byte, tailSize/blockSize*blockData)) }

func encodeRecord(round uint64, offset int, data []byte) []byte {
	record := make([]byte, recordSize(len(data)))
	rest := data
	for at := 0; at < len(record); at += sectorSize {
		sector := record[at : at+sectorSize]
		binary.LittleEndian.PutUint64(sector, round)
		binary.LittleEndian.PutUint32(sector[8:], uint32(offset))
		binary.LittleEndian.PutUint32(sector[12:], uint32(len(data)))
		copied := copy(sector[sectorHeader:sectorSumAt], rest)
		rest = rest[copied:]
		binary.LittleEndian.PutUint32(sector[sectorSumAt:], sectorSum(sector, offset+at))
	}
	return record
}

// A sector is a decoded sector of the tail. One that is damaged has only its position.
type sector struct {
	position int // in the file, in bytes
	valid    bool
	round    uint64
	// offset and length describe the record that the sector is part of.
	offset, length int
	data           []byte
}

func (s sector) isValid() bool   { return s.valid }
func (s sector) isDamaged() bool { return !s.valid }

// sectors are consecutive sectors of the tail.
type sectors []sector

// readSectors reads the tail. The sectors of a block that the disk cannot read count as damaged.
func readSectors(r io.ReaderAt) (sectors, error) {
	file := make([]byte, tailSize)
	for at := 0; at < tailSize; at += blockSize {
		block := file[at : at+blockSize]
		n, err := r.ReadAt(block, int64(at))
		switch {
		case errors.Is(err, io.EOF):
			return parseTail(file[:at+n]), nil
		case errors.Is(err, syscall.EIO):
			clear(block) // Zeros do not match their checksum.
		case err != nil:
			return nil, err
		}
	}
	return parseTail(file), nil
}

// parseTail splits the content of the tail into sectors, and checks their checksums.
func parseTail(file []byte) (all sectors) {
	for at := 0; at+sectorSize <= len(file); at += sectorSize {
		raw := file[at : at+sectorSize]
		s := sector{position: at}
		if binary.LittleEndian.Uint32(raw[sectorSumAt:]) == sectorSum(raw, at) {
			s.valid = true
			s.round = binary.LittleEndian.Uint64(raw)
			s.offset = int(binary.LittleEndian.Uint32(raw[8:]))
			s.length = int(binary.LittleEndian.Uint32(raw[12:]))
			s.data = raw[sectorHeader:sectorSumAt]
		}
		all = append(all, s)
	}
	return all
}

// first returns the sectors in the first size bytes, as far as they exist.
func (all sectors) first(size int) sectors { return all[:min(len(all), size/sectorSize)] }

// entries returns the entries in the complete records of a round. With ErrCorrupt, it returns those before
// the damage.
func (all sectors) entries(round uint64) (entries []*raft.Log, err error) {
	for rest := all; len(rest) > 0; {
		start := rest[0].position
		data, err := rest.nextRecord(round)
		if err != nil {
			return entries, err
		}
		if len(data) == 0 {
			if err := rest.checkOnlyRecord(round, start); err != nil {
				return entries, err
			}
			break
		}
		more, err := decodeEntries(data)
		if err != nil {
			return entries, err
		}
		entries = append(entries, more...)
		rest = rest[recordSize(len(data))/sectorSize:]
	}
	if len(all) < tailSize/sectorSize {
		return entries, errTailTruncated
	}
	return entries, nil
}

var errTailTruncated = fmt.Errorf("%w: its tail is truncated", ErrCorrupt)

// nextRecord returns the data of the record that begins at the first sector. It returns none if the log ends
// there, because the record was never written or was cut off.
func (all sectors) nextRecord(round uint64) (data []byte, err error) {
	start := all[0].position
	// Every sector of a block describes the block's record, so any valid one will do.
	described := slices.IndexFunc(all.first(blockSize), sector.isValid)
	if described < 0 {
		// The block may have been unused, but it may as well have held the last record.
		return nil, errBadSector(all[0])
	}
	length := all[described].length
	size := max(blockSize, recordSize(length))
	record := all.first(size)
	isFromEarlierRound := func(s sector) bool { return s.valid && s.round < round }
	if slices.ContainsFunc(record, isFromEarlierRound) {
		return nil, nil
	}
	if len(record) < size/sectorSize {
		return nil, errTailTruncated
	}
	if err := record.checkOnlyRecord(round, start); err != nil {
		return nil, err
	}
	for _, s := range record {
		if len(data) >= length {
			break // The other sectors only fill the block.
		}
		if s.isDamaged() {
			return nil, errBadSector(s)
		}
		data = append(data, s.data...)
	}
	return data[:length], nil
}

func errBadSector(s sector) error {
	return fmt.Errorf("%w: its tail is unreadable or does not match the checksum at offset %d", ErrCorrupt, s.position)
}

// checkOnlyRecord returns ErrCorrupt if a sector was written after the record of the round that begins at start.
func (all sectors) checkOnlyRecord(round uint64, start int) error {
	for _, s := range all {
		switch {
		case s.isDamaged(), s.round < round:
		case s.round > round:
			return fmt.Errorf("%w: it is older than its tail", ErrCorrupt)
		case s.offset != start: // A record is begun only when the one before is durable.
			return fmt.Errorf("%w: its tail has lost the record at offset %d", ErrCorrupt, start)
		}
	}
	return nil
}

// encodeEntries leaves out AppendedAt, which only the library's metrics use.
func encodeEntries(entries []*raft.Log) (data []byte) {
	for _, l := range entries {
		data = binary.AppendUvarint(data, l.Index)
		data = binary.AppendUvarint(data, l.Term)
		data = append(data, byte(l.Type))
		data = fields.AppendText(data, string(l.Data))
	}
	return data
}

func decodeEntries(data []byte) (entries []*raft.Log, err error) {
	for r := fields.NewReader(data); r.Len() > 0; {
		l := new(raft.Log)
		l.Index = r.Uvarint()
		l.Term = r.Uvarint()
		l.Type = raft.LogType(r.Byte())
		l.Data = []byte(r.Text(r.Len()))
		if r.Bad() {
			return nil, fmt.Errorf("%w: its tail has an invalid entry", ErrCorrupt)
		}
		entries = append(entries, l)
	}
	return entries, nil
}
