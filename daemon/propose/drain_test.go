package propose

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// eventually polls until ok returns true.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.After(time.Minute); !ok(); {
		select {
		case <-tick.C:
		case <-end:
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// queued counts the folder's entries in the queue.
func (r *run) queued(t *testing.T) (n int) {
	t.Helper()
	check(t, r.l.Queue(folder, 1, func(local.Item) error { n++; return nil }))
	return n
}

// Queued proposals for a folder that no engine owns are sent after a restart and then dequeued.
func TestQueueOfAnUnsubscribedFolder(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	r.enqueue(t, "a")
	r.enqueue(t, "b")
	check(t, r.stop())
	r = l.start()
	r.outcome(t, 2)
	eventually(t, "the queue to be empty", func() bool { return r.queued(t) == 0 })
	if got := l.attempts(folder); len(got) != 2 {
		t.Errorf("sent %v, want 1 2", got)
	}
	check(t, r.stop())
}

// After Release, the lane dequeues the applied proposals that its owner left behind.
func TestReleasedLaneDequeues(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.start()
	r.outcome(t, r.enqueue(t, "a"))
	r.outcome(t, r.enqueue(t, "b"))
	if n := r.queued(t); n != 2 {
		t.Fatalf("%d queued proposals, want 2: an owned lane must not dequeue", n)
	}
	r.p.Release(folder)
	eventually(t, "the queue to be empty", func() bool { return r.queued(t) == 0 })
	r.outcome(t, r.enqueue(t, "c")) // owned again
	check(t, r.stop())
}

// Any number of lanes can be opened before Run is called.
func TestManyLanesBeforeRun(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 200 {
			if _, err := r.p.Lane(id.NewFolder()); err != nil {
				t.Error(err)
			}
		}
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatal("Lane blocked before Run was called")
	}
	check(t, r.stop())
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

// A node that is not a member logs that exactly once, at warning level or higher.
func TestNotMemberIsLoggedOnce(t *testing.T) {
	t.Parallel()
	l := newLeader(t)
	r := l.open()
	r.p.opts.Self = id.Node{2}
	var log lockedBuffer
	r.p.log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- r.p.Run(ctx) }()
	eventually(t, "three attempts", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.sent) >= 3
	})
	cancel()
	check(t, errors.Join(<-done, r.stop()))
	if !r.p.NotMember() {
		t.Error("NotMember is false")
	}
	if got := strings.Count(log.b.String(), "not a member"); got != 1 {
		t.Errorf("logged %d times, want 1: %s", got, log.b.String())
	}
}
