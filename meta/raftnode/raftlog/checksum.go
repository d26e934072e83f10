package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// checksumLog adds checksums to the entries and stable values of a Backend. Without them, a
// flipped bit in a command would make this node diverge. An entry's checksum is stored in
// raft.Log.Extensions.
type checksumLog struct{ Backend }

// sumLen is the length of a checksum: a four-byte magic and a CRC-32C. Data written by older
// versions has none.
const sumLen = 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func entrySum(l *raft.Log) []byte {
	var b [17]byte
	binary.LittleEndian.PutUint64(b[:], l.Index)
	binary.LittleEndian.PutUint64(b[8:], l.Term)
	b[16] = byte(l.Type)
	sum := crc32.Update(crc32.Checksum(b[:], castagnoli), castagnoli, l.Data)
	return binary.LittleEndian.AppendUint32([]byte("LsL1"), sum)
}

// StoreLog implements raft.LogStore.
func (s checksumLog) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It copies the entries because Raft still owns them.
func (s checksumLog) StoreLogs(logs []*raft.Log) error {
	copies := make([]raft.Log, len(logs))
	out := make([]*raft.Log, len(logs))
	for i, l := range logs {
		copies[i] = *l
		copies[i].Extensions = entrySum(l)
		out[i] = &copies[i]
	}
	return s.Backend.StoreLogs(out)
}

// GetLog implements raft.LogStore.
func (s checksumLog) GetLog(index uint64, l *raft.Log) error {
	if err := s.Backend.GetLog(index, l); err != nil {
		if errors.Is(err, raft.ErrLogNotFound) {
			return err
		}
		return fmt.Errorf("%w: entry %d: %w", ErrCorrupt, index, err)
	}
	wrongSum := len(l.Extensions) == sumLen && string(l.Extensions) != string(entrySum(l))
	if l.Index != index || wrongSum {
		return fmt.Errorf("%w: entry %d does not match its checksum", ErrCorrupt, index)
	}
	l.Extensions = nil
	return nil
}

// Set implements raft.StableStore. The checksum follows the value, so older versions can still
// read integers.
func (s checksumLog) Set(key, value []byte) error {
	return s.Backend.Set(key, append(value[:len(value):len(value)], stableSum(key, value)...))
}

// SetUint64 implements raft.StableStore.
func (s checksumLog) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// Get implements raft.StableStore.
func (s checksumLog) Get(key []byte) ([]byte, error) {
	b, err := s.Backend.Get(key)
	if err != nil || len(b) < sumLen {
		return b, err
	}
	value, sum := b[:len(b)-sumLen], b[len(b)-sumLen:]
	want := stableSum(key, value)
	hasMagic := string(sum[:4]) == stableMagic
	hasCRC := string(sum[4:]) == string(want[4:])
	if !hasMagic && !hasCRC {
		return b, nil // written without a checksum
	}
	if !hasMagic || !hasCRC {
		return nil, fmt.Errorf("%w: %s does not match its checksum", ErrCorrupt, key)
	}
	return value, nil
}

// GetUint64 implements raft.StableStore.
func (s checksumLog) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, fmt.Errorf("%w: %s has %d bytes", ErrCorrupt, key, len(b))
	}
	return binary.BigEndian.Uint64(b), nil
}

const stableMagic = "LsS1"

func stableSum(key, value []byte) []byte {
	sum := crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
	return binary.LittleEndian.AppendUint32([]byte(stableMagic), sum)
}

// check verifies everything that Raft reads at startup: the stable store and the entries after the
// snapshot index. Raft panics if it cannot read an entry. stableKeys are the keys that the file
// really has, because a value whose key is corrupt would otherwise pass for one that was never set.
func (s checksumLog) check(stableKeys [][]byte, snapshot uint64) error {
	for _, key := range stableKeys {
		if _, err := s.Get(key); errors.Is(err, ErrCorrupt) {
			return err
		}
	}
	first, last, err := Bounds(s)
	if err != nil || last == 0 {
		return err
	}
	for i := max(first, snapshot+1); i <= last; i++ {
		var l raft.Log
		if err := s.GetLog(i, &l); errors.Is(err, raft.ErrLogNotFound) {
			return fmt.Errorf("%w: entry %d is missing", ErrCorrupt, i)
		} else if err != nil {
			return err
		}
	}
	return nil
}
