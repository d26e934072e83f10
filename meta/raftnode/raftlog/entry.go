package raftlog

import (
	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Entry identifies a committed log entry by its content. Index and term are not enough, because
// a leader restored from a backup can reuse both for a different entry. Commands include a session
// ID and a timestamp, so a diverged log cannot contain the same entry by chance.
type Entry struct {
	Index uint64    `json:"index"`
	Hash  id.Digest `json:"hash"`
}

// commandSearchDepth is the number of entries that LastCommand searches.
const commandSearchDepth = 64

// LastCommand returns the newest entry up to index last that contains a command, or the zero Entry
// if there is no recent one.
func (s *Store) LastCommand(last uint64) Entry {
	var l raft.Log
	for i := last; i > 0 && i+commandSearchDepth > last; i-- {
		if s.GetLog(i, &l) != nil {
			break
		}
		if l.Type == raft.LogCommand && len(l.Data) > 0 {
			return Entry{Index: i, Hash: id.Sum(l.Data)}
		}
	}
	return Entry{}
}

// Contradicts reports whether the log has something else at e's index. It returns false if it has
// nothing there.
func (s *Store) Contradicts(e Entry) bool {
	var l raft.Log
	if e.Index == 0 || s.GetLog(e.Index, &l) != nil {
		return false
	}
	return l.Type != raft.LogCommand || id.Sum(l.Data) != e.Hash
}

// Has reports whether the log has an entry with this index and term.
func (s *Store) Has(index, term uint64) bool {
	var l raft.Log
	return s.GetLog(index, &l) == nil && l.Term == term
}
