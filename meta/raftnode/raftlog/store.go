package raftlog

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// cacheEntries and cacheBytes limit the cache of recent entries, which saves replication
	// and apply from reading them back from disk.
	cacheEntries = 1024
	cacheBytes   = 8 << 20
	// entryOverhead estimates the bytes that an entry takes on disk in addition to its data.
	entryOverhead = 96
)

// ErrBroken is returned once a log write has failed or timed out. The state on disk is then
// unknown, so the node must restart.
var ErrBroken = errors.New("raft log cannot be written")

// errTruncate is returned for a compaction that would delete entries needed to rebuild the
// store after a crash. It is an assertion: Raft never requests one.
var errTruncate = errors.New("refused to truncate the raft log beyond the last flush")

// Store wraps the on-disk log. It caches recent entries, counts the bytes written since the
// last snapshot, times out writes, and refuses to compact entries that the metadata store has
// not flushed. It is safe for concurrent use, but the exported fields must be set before that.
type Store struct {
	// Durable returns the applied index that the metadata store has flushed.
	Durable func() uint64
	// Restored returns the index of the most recently restored snapshot.
	Restored func() uint64
	// OnBroken is called for the first failed write and for every corrupt entry read.
	OnBroken func(error)
	// OnGrow is called after entries have been stored.
	OnGrow func()

	inner    raft.LogStore
	deadline time.Duration
	// full is signalled when bytes reaches limit.
	full  chan struct{}
	limit int64

	// mu guards the fields below.
	mu     sync.Mutex
	broken error
	// cache holds the entries lo <= index < hi at index % cacheEntries.
	cache      [cacheEntries]*raft.Log
	lo, hi     uint64
	cached     int
	bytes      int64
	entries    int64
	started    time.Time
	countReads bool
}

// NewStore wraps inner. A write fails after deadline, and Full is signalled once limit bytes have
// been written since the last snapshot.
func NewStore(inner raft.LogStore, deadline time.Duration, limit int64) *Store {
	return &Store{
		inner:    inner,
		deadline: deadline,
		Durable:  func() uint64 { return 0 },
		Restored: func() uint64 { return 0 },
		OnBroken: func(error) {},
		OnGrow:   func() {},
		full:     make(chan struct{}, 1),
		limit:    limit,
		started:  time.Now(),
	}
}

// Full returns a channel that is signalled after each write that leaves the log due for a snapshot.
func (s *Store) Full() <-chan struct{} { return s.full }

// EntrySize estimates the bytes that an entry takes on disk.
func EntrySize(l *raft.Log) int { return len(l.Data) + len(l.Extensions) + entryOverhead }

// FirstIndex implements raft.LogStore.
func (s *Store) FirstIndex() (uint64, error) { return s.inner.FirstIndex() }

// LastIndex implements raft.LogStore.
func (s *Store) LastIndex() (uint64, error) { return s.inner.LastIndex() }

// GetLog implements raft.LogStore. The entry's data may be shared with the cache, and must not be modified.
func (s *Store) GetLog(index uint64, log *raft.Log) error {
	s.mu.Lock()
	if index >= s.lo && index < s.hi {
		*log = *s.cache[index%cacheEntries]
		s.mu.Unlock()
		return nil
	}
	s.mu.Unlock()
	// The decoder would overwrite the data that log refers to, which may be that of a cached entry.
	*log = raft.Log{}
	if err := s.inner.GetLog(index, log); err != nil {
		if errors.Is(err, ErrCorrupt) { // a follower that needs this entry would wait forever
			s.OnBroken(err)
		}
		return err
	}
	s.mu.Lock()
	if s.countReads {
		s.bytes += int64(EntrySize(log))
		s.entries++
	}
	s.mu.Unlock()
	return nil
}

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(log *raft.Log) error { return s.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. The entries are durable when it returns nil.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	action := fmt.Sprintf("store entries %d to %d", logs[0].Index, logs[len(logs)-1].Index)
	if err := s.write(action, func() error { return s.inner.StoreLogs(logs) }); err != nil {
		return err
	}
	defer s.OnGrow()
	s.mu.Lock()
	defer s.mu.Unlock()
	if logs[0].Index != s.hi {
		s.clearCache()
		s.lo = logs[0].Index
		s.hi = logs[0].Index
	}
	for _, l := range logs {
		s.bytes += int64(EntrySize(l))
		s.entries++
		s.put(l)
	}
	if s.bytes >= s.limit {
		select {
		case s.full <- struct{}{}:
		default:
		}
	}
	return nil
}

// put adds l to the cache and evicts the oldest entries as needed. The caller must hold s.mu.
func (s *Store) put(l *raft.Log) {
	if l.Index != s.hi {
		s.clearCache()
		s.lo = l.Index
		s.hi = l.Index
	}
	if s.hi-s.lo == cacheEntries {
		s.dropOldest()
	}
	c := *l
	s.cache[l.Index%cacheEntries] = &c
	s.hi++
	s.cached += EntrySize(l)
	for s.cached > cacheBytes && s.lo < s.hi {
		s.dropOldest()
	}
}

func (s *Store) dropOldest() {
	slot := &s.cache[s.lo%cacheEntries]
	s.cached -= EntrySize(*slot)
	*slot = nil
	s.lo++
}

func (s *Store) clearCache() {
	for s.lo < s.hi {
		s.dropOldest()
	}
}

// DeleteRange implements raft.LogStore. Raft deletes either a prefix, after a snapshot, or a
// suffix that conflicts with a new leader's log. A prefix must not extend beyond what the
// metadata store has flushed. Its last entry is left in place, because a leader may still refer
// to it as PrevLogEntry.
func (s *Store) DeleteRange(lo, hi uint64) error {
	last, err := s.inner.LastIndex()
	if err != nil {
		return fmt.Errorf("find the end of the raft log: %w", err)
	}
	if durable := s.Durable(); hi < last && hi > durable {
		return fmt.Errorf("%w: up to %d, flushed to %d", errTruncate, hi, durable)
	}
	if hi < last {
		hi--
	}
	if hi < lo {
		return nil
	}
	return s.remove(lo, hi)
}

// IsMonotonic implements raft.MonotonicLogStore. Raft calls it after installing a leader's
// snapshot and deletes the whole log if it returns true. Otherwise Raft would leave trailing
// entries followed by a gap. Those entries may never have been committed, yet this node could
// replicate them as leader.
//
// It returns false if the log extends beyond the snapshot, because the later entries may have
// been acknowledged.
func (s *Store) IsMonotonic() bool {
	last, err := s.inner.LastIndex()
	return err == nil && last <= s.Restored()
}

// DropSuperseded deletes the entries up to the index of a restored snapshot if the last of them is from
// another term. Raft would keep them if the log is longer, and they would pass for committed. The later
// entries must stay until others replace them, because Raft remembers where the log ends.
func (s *Store) DropSuperseded(index, term uint64) error {
	var l raft.Log
	if s.inner.GetLog(index, &l) != nil || l.Term == term {
		return nil
	}
	first, err := s.inner.FirstIndex()
	if err != nil {
		return fmt.Errorf("find the start of the raft log: %w", err)
	}
	return s.remove(first, index)
}

// remove deletes the entries from lo to hi inclusive, without any checks.
func (s *Store) remove(lo, hi uint64) error {
	s.mu.Lock()
	s.clearCache()
	s.mu.Unlock()
	action := fmt.Sprintf("delete entries %d to %d", lo, hi)
	return s.write(action, func() error { return s.inner.DeleteRange(lo, hi) })
}

// write runs op with a timeout. After an error or timeout, all later writes fail. Without the
// timeout, a leader with a hung disk would keep sending heartbeats and prevent an election
// forever.
func (s *Store) write(action string, op func() error) error {
	s.mu.Lock()
	broken := s.broken
	s.mu.Unlock()
	if broken != nil {
		return broken
	}
	done := make(chan error, 1)
	go func() { done <- op() }()
	err, ended := waitTimeout(s.deadline, done)
	switch {
	case !ended:
		err = fmt.Errorf("%w: %s: a write took longer than %v", ErrBroken, action, s.deadline)
	case err == nil:
		return nil
	default:
		err = fmt.Errorf("%w: %s: %w", ErrBroken, action, err)
	}
	s.mu.Lock()
	first := s.broken == nil
	if first {
		s.broken = err
	}
	s.mu.Unlock()
	if first {
		s.OnBroken(err)
	}
	return err
}

// waitTimeout waits up to d for a result from done. It waits in ten steps, so that a suspended
// process or machine uses up only one step and is not mistaken for a hung disk.
func waitTimeout(d time.Duration, done <-chan error) (err error, ended bool) {
	step := time.NewTimer(d / 10)
	defer step.Stop()
	for range 10 {
		select {
		case err = <-done:
			return err, true
		case <-step.C:
		}
		select {
		case err = <-done: // prefer the result if both were ready
			return err, true
		default:
			step.Reset(d / 10)
		}
	}
	return nil, false
}

// SetCountReads sets whether reads count towards SinceSnapshot. At startup Raft reads every
// entry after the last snapshot once, which measures the log without a separate scan.
func (s *Store) SetCountReads(on bool) {
	s.mu.Lock()
	s.countReads = on
	s.mu.Unlock()
}

// SinceSnapshot returns the bytes and entries appended since the last snapshot, and the time of
// that snapshot or of startup.
func (s *Store) SinceSnapshot() (bytes, entries int64, started time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes, s.entries, s.started
}

// SnapshotTaken subtracts the bytes and entries covered by a new snapshot from the counters.
func (s *Store) SnapshotTaken(bytes, entries int64) {
	s.mu.Lock()
	s.bytes -= bytes
	s.entries -= entries
	s.started = time.Now()
	s.mu.Unlock()
}

var (
	_ raft.LogStore          = (*Store)(nil)
	_ raft.MonotonicLogStore = (*Store)(nil)
)
