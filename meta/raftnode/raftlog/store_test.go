package raftlog

import (
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// slowLog blocks its writes until released.
type slowLog struct {
	*raft.InmemStore
	slow    atomic.Bool
	release chan struct{}
}

func (s *slowLog) StoreLogs(l []*raft.Log) error {
	if s.slow.Load() {
		<-s.release
	}
	return s.InmemStore.StoreLogs(l)
}

func TestLogWriteDeadline(t *testing.T) {
	t.Parallel()
	disk := &slowLog{InmemStore: raft.NewInmemStore(), release: make(chan struct{})}
	defer close(disk.release)
	var broke atomic.Pointer[error]
	s := NewStore(disk, time.Hour, 1<<20)
	s.OnBroken = func(err error) { broke.Store(&err) }
	if err := s.StoreLog(&raft.Log{Index: 1}); err != nil {
		t.Fatal(err)
	}
	s.deadline = 20 * time.Millisecond
	disk.slow.Store(true)
	if err := s.StoreLog(&raft.Log{Index: 2}); !errors.Is(err, ErrBroken) {
		t.Errorf("hung write: got %v, want ErrBroken", err)
	}
	if broke.Load() == nil {
		t.Error("OnBroken was not called")
	}
	disk.slow.Store(false)
	if err := s.StoreLog(&raft.Log{Index: 2}); !errors.Is(err, ErrBroken) {
		t.Errorf("write after a timeout: got %v, want ErrBroken", err)
	}
}

// A write that completed while the process was suspended must not time out.
func TestLogWriteWhileSuspended(t *testing.T) {
	t.Parallel()
	for range 100 {
		done := make(chan error, 1)
		done <- nil
		if err, ended := waitTimeout(0, done); err != nil || !ended {
			t.Fatalf("a completed write timed out: %v", err)
		}
	}
}

func TestLogTruncationGuard(t *testing.T) {
	t.Parallel()
	s := NewStore(raft.NewInmemStore(), time.Hour, 1<<20)
	for i := uint64(1); i <= 20; i++ {
		if err := s.StoreLog(&raft.Log{Index: i, Data: []byte{byte(i)}}); err != nil {
			t.Fatal(err)
		}
	}
	s.Durable = func() uint64 { return 8 }
	if err := s.DeleteRange(1, 9); !errors.Is(err, errTruncate) {
		t.Errorf("delete unflushed prefix: got %v, want errTruncate", err)
	}
	if err := s.DeleteRange(1, 8); err != nil {
		t.Errorf("delete flushed prefix: %v", err)
	}
	if err := s.DeleteRange(15, 20); err != nil {
		t.Errorf("delete suffix: %v", err)
	}
	for i := uint64(15); i < 3000; i++ {
		if err := s.StoreLog(&raft.Log{Index: i, Term: 2, Data: make([]byte, 10<<10)}); err != nil {
			t.Fatal(err)
		}
	}
	if s.cached > cacheBytes || s.hi-s.lo > cacheEntries {
		t.Errorf("cache exceeds its limits: %d bytes, %d entries", s.cached, s.hi-s.lo)
	}
	for _, i := range []uint64{9, 15, 2500, 2999} {
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil || l.Index != i || (i >= 15) != (l.Term == 2) {
			t.Errorf("entry %d: %+v, %v", i, l.Index, err)
		}
	}
}

// The decoder of the on-disk log reuses the buffer that it is given, which may belong to the cache.
func TestReadingFromDiskLeavesTheCacheIntact(t *testing.T) {
	t.Parallel()
	disk, err := Open(filepath.Join(t.TempDir(), "log"), 0, quiet)
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	want := map[uint64]string{1: "on disk", 2: "in the cache too"}
	if err := disk.StoreLog(&raft.Log{Index: 1, Term: 1, Data: []byte(want[1])}); err != nil {
		t.Fatal(err)
	}
	s := NewStore(disk, time.Hour, 1<<20)
	if err := s.StoreLog(&raft.Log{Index: 2, Term: 1, Data: []byte(want[2])}); err != nil {
		t.Fatal(err)
	}
	var reused raft.Log
	for _, index := range []uint64{2, 1, 2} {
		if err := s.GetLog(index, &reused); err != nil {
			t.Fatal(err)
		}
		if string(reused.Data) != want[index] {
			t.Errorf("entry %d is %q, want %q", index, reused.Data, want[index])
		}
	}
}
