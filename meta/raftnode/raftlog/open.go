// Package raftlog stores the Raft log, term and vote in a bbolt file, and the newest entries in a file beside it.
//
// [Open] returns a [Disk] only if the entries, term and vote are exactly what was written, because a node that has
// forgotten an entry or a vote must not take part under its old identity. [Store] is what Raft
// uses for the entries. It adds a cache, a timeout for writes, and a guard against compacting
// entries that the metadata store still needs.
package raftlog

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// KeyCurrentTerm is hashicorp/raft's key for the term in the stable store.
var KeyCurrentTerm = []byte("CurrentTerm")

// Backend is the persistent storage for the Raft log, term and vote.
type Backend interface {
	raft.LogStore
	raft.StableStore
	Close() error
}

// Open opens or creates the log at path. It verifies the structure of the file and all entries after
// the snapshot index, and returns ErrCorrupt if any of that is damaged.
func Open(path string, snapshot uint64, log *slog.Logger) (*Disk, error) {
	if err := dropPageCache(path); err != nil {
		return nil, err
	}
	stableKeys, err := checkBolt(path, log)
	if err != nil {
		return nil, err
	}
	s, err := openUnchecked(path)
	if err != nil {
		return nil, err
	}
	if err := s.(checksumLog).check(stableKeys, snapshot); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	d := &Disk{Backend: s, path: tailPath(path), log: log}
	if err := d.loadTail(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// openUnchecked opens a log that checkBolt has found safe to read. The freelist is rebuilt on open
// instead of being stored, because after a compaction it would cost as much to write as the entries.
func openUnchecked(path string) (Backend, error) {
	b, err := raftboltdb.New(raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			Timeout:        time.Second,
			NoFreelistSync: true,
			FreelistType:   bbolt.FreelistMapType,
		},
		MsgpackUseNewTimeFormat: true,
	})
	if err != nil {
		return nil, fmt.Errorf("open database %q: %w", path, err)
	}
	return checksumLog{b}, nil
}

// Bounds returns the indexes of the first and last entry. Both are 0 if the log is empty.
func Bounds(entries raft.LogStore) (first, last uint64, err error) {
	if first, err = entries.FirstIndex(); err != nil {
		return 0, 0, fmt.Errorf("find the start of the raft log: %w", err)
	}
	if last, err = entries.LastIndex(); err != nil {
		return 0, 0, fmt.Errorf("find the end of the raft log: %w", err)
	}
	return first, last, nil
}
