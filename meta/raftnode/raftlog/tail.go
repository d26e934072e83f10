package raftlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/fields"
)

// The tail is a file of constant size with one record for each recent append. It is reused from the start in each
// round. Every sector has a checksum at all times, and a disk writes a sector completely or not at all, as bbolt's
// meta pages require too. So a power loss, which leaves valid sectors of an earlier round in the last record, is
// never confused with damage to a record that was acknowledged.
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

// decodeTail returns the entries in the complete records of a round. With ErrCorrupt, it returns those before
// the damage.
func decodeTail(file []byte, round uint64) (entries []*raft.Log, err error) {
	var data []byte // of the record that begins at start
	start := 0
	for at := 0; at < tailSize; at += sectorSize {
		if len(file) < at+sectorSize {
			return entries, fmt.Errorf("%w: its tail is truncated", ErrCorrupt)
		}
		sector := file[at : at+sectorSize]
		writtenIn := binary.LittleEndian.Uint64(sector)
		offset := int(binary.LittleEndian.Uint32(sector[8:]))
		length := int(binary.LittleEndian.Uint32(sector[12:]))
		switch {
		case binary.LittleEndian.Uint32(sector[sectorSumAt:]) != sectorSum(sector, at):
			return entries, fmt.Errorf("%w: its tail does not match the checksum at offset %d", ErrCorrupt, at)
		case writtenIn < round:
			continue
		case writtenIn > round:
			return entries, fmt.Errorf("%w: it is older than its tail", ErrCorrupt)
		case offset != start: // A record is begun only when the one before is durable.
			return entries, fmt.Errorf("%w: its tail has lost the record at offset %d", ErrCorrupt, start)
		}
		data = append(data, sector[sectorHeader:sectorSumAt]...)
		if complete := len(data)/sectorData*sectorSize == recordSize(length); !complete {
			continue
		}
		more, err := decodeEntries(data[:length])
		if err != nil {
			return entries, err
		}
		entries = append(entries, more...)
		data = nil
		start = at + sectorSize
	}
	return entries, nil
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
