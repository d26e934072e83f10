package raftnode

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/store"
)

func big(n int) string { return strings.Repeat("x", n) }

// After log compaction, both a lagging node and a new node catch up from a snapshot followed by
// the log.
func TestSnapshotCatchUp(t *testing.T) {
	runCluster(t, 4, Timings{MinTrailing: 1, TrailingBytes: 1, SnapshotBytes: 64 << 10}, func(t *testing.T, c *cluster) {
		for _, h := range c.hosts[:3] {
			c.start(h)
		}
		a := c.author(1)
		c.admit(a, c.hosts[:3]...)
		c.wantVoters(3)
		late := c.hosts[1]
		if c.leader() == late {
			late = c.hosts[2]
		}
		c.crash(late)
		var want []string
		for i := range 60 {
			s := big(4<<10) + string(rune('a'+i%26))
			want = append(want, s)
			c.propose(a, textBody(s, 1))
		}
		// The log's size triggers a snapshot, which compacts the log.
		l := c.leader()
		c.eventually("a size-triggered snapshot", func() bool { return l.node.snaps.Newest() > 0 })
		ctx := context.Background()
		if err := l.node.Snapshot(ctx); err != nil {
			t.Fatal(err)
		}
		first, _ := l.log.FirstIndex()
		if first < 20 {
			t.Fatalf("test setup: log starts at %d and was not compacted", first)
		}
		c.start(late)
		c.start(c.hosts[3])
		c.admit(a, c.hosts[3])
		want = append(want, "after")
		c.propose(a, textBody("after", 1))
		c.waitForContent(want)
		if late.node.snaps.Newest() == 0 || c.hosts[3].node.snaps.Newest() == 0 {
			t.Error("a lagging node caught up without a snapshot")
		}
		// Entries from before the snapshot must not remain in the log.
		c.checkNoGap(late)
		// An installed snapshot survives an immediate crash.
		c.crash(c.hosts[3])
		c.start(c.hosts[3])
		c.waitForContent(want)
	})
}

// checkNoGap fails the test if h's log is not contiguous.
func (c *cluster) checkNoGap(h *host) {
	c.t.Helper()
	first, _ := h.log.FirstIndex()
	last, _ := h.log.LastIndex()
	for i := first; i <= last; i++ {
		if err := h.log.GetLog(i, new(raft.Log)); err != nil {
			c.t.Fatalf("log of %d to %d: entry %d: %v", first, last, i, err)
		}
	}
}

// This simulates a power loss after a snapshot was restored but before the old log was deleted.
func TestLogBeforeTheSnapshotIsRemoved(t *testing.T) {
	runCluster(t, 1, Timings{MinTrailing: 1, TrailingBytes: 1}, func(t *testing.T, c *cluster) {
		h := c.hosts[0]
		c.start(h)
		a := c.author(1)
		for _, s := range texts("x", 5) {
			c.propose(a, textBody(s, 1))
		}
		old := newMemLog()
		if err := old.SetUint64(raftlog.KeyCurrentTerm, 9); err != nil {
			t.Fatal(err)
		}
		for i := uint64(1); i < 4; i++ {
			var l raft.Log
			if err := errors.Join(h.log.GetLog(i, &l), old.StoreLog(&l)); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait() // ensure that nothing is applied after the snapshot
		if err := h.node.Snapshot(context.Background()); err != nil {
			t.Fatal(err)
		}
		c.kill(h)
		h.log = old
		c.start(h)
		c.propose(a, textBody("x5", 1))
		c.checkNoGap(h)
		c.waitForContent(texts("x", 6))
	})
}

// Every entry that the store has not flushed must still be in the log. The test crashes the
// node repeatedly while size-triggered snapshots compact the log.
func TestLogRetainsUnflushedEntries(t *testing.T) {
	runCluster(t, 1, Timings{MinTrailing: 1, TrailingBytes: 1, SnapshotBytes: 16 << 10}, func(t *testing.T, c *cluster) {
		h := c.hosts[0]
		c.start(h)
		a := c.author(1)
		var want []string
		for round := range 6 {
			for i := range 10 + 7*round {
				s := big(1<<10) + string(rune('a'+i%26))
				want = append(want, s)
				c.propose(a, textBody(s, 1))
			}
			c.eventually("a size-triggered snapshot", func() bool {
				n, _, _ := h.node.logs.SinceSnapshot()
				return n < 16<<10
			})
			c.crash(h)
			c.start(h) // Open fails if entries are missing
			c.waitForContent(want)
		}
		if first, _ := h.log.FirstIndex(); first < 50 {
			t.Errorf("test setup: log starts at %d and was not compacted", first)
		}
	})
}

// This simulates a power loss after a snapshot was received but before it was restored. Open
// must restore it, or the entries that it covers would be skipped silently.
func TestNewestSnapshotAheadOfTheStore(t *testing.T) {
	runCluster(t, 1, Timings{MinTrailing: 1, TrailingBytes: 1}, func(t *testing.T, c *cluster) {
		h := c.hosts[0]
		c.start(h)
		a := c.author(1)
		before := h.fs.CrashClone(vfs.CrashCloneCfg{}) // an empty store
		for _, s := range texts("x", 20) {
			c.propose(a, textBody(s, 1))
		}
		if err := h.node.Snapshot(context.Background()); err != nil {
			t.Fatal(err)
		}
		c.kill(h)
		old := h.fs
		h.fs = before
		if err := before.RemoveAll("home/raft"); err != nil {
			t.Fatal(err)
		}
		if _, err := vfs.Clone(old, before, "home/raft", "home/raft", vfs.CloneSync); err != nil {
			t.Fatal(err)
		}
		c.start(h)
		c.waitForContent(texts("x", 20))
		c.propose(a, textBody("x20", 1))
		c.waitForContent(texts("x", 21))
	})
}

// Open must fail if the log is missing or older than the store.
func TestRefusesOldRaftState(t *testing.T) {
	runCluster(t, 1, Timings{MinTrailing: 1, TrailingBytes: 1}, func(t *testing.T, c *cluster) {
		h := c.hosts[0]
		c.start(h)
		a := c.author(1)
		for _, s := range texts("x", 5) {
			c.propose(a, textBody(s, 1))
		}
		c.kill(h) // flushes the store
		good := h.log
		h.log = newMemLog()
		if err := c.open(h); !errors.Is(err, ErrStateBehind) {
			t.Errorf("Open without a log: %v, want ErrStateBehind", err)
		}
		h.log = good
		last, _ := good.LastIndex()
		if err := good.DeleteRange(last, last); err != nil {
			t.Fatal(err)
		}
		if err := c.open(h); !errors.Is(err, ErrStateBehind) {
			t.Errorf("Open with an older log: %v, want ErrStateBehind", err)
		}
	})
}

// If the store and log are intact, the node can start with a corrupt snapshot. It needs only
// one readable copy of the manifest, to know where the log starts.
func TestOpenWithCorruptSnapshot(t *testing.T) {
	truncate := func(name string) func(*testing.T, vfs.FS, snapshotFiles) {
		return func(t *testing.T, fs vfs.FS, s snapshotFiles) {
			s.overwrite(t, fs, name, nil)
		}
	}
	for _, tc := range []struct {
		name   string
		damage []func(*testing.T, vfs.FS, snapshotFiles)
		want   error
	}{
		{"manifest", []func(*testing.T, vfs.FS, snapshotFiles){truncate("snapshot")}, nil},
		{"copy", []func(*testing.T, vfs.FS, snapshotFiles){truncate("snapshot.copy")}, nil},
		{"a file's size", []func(*testing.T, vfs.FS, snapshotFiles){func(t *testing.T, fs vfs.FS, s snapshotFiles) {
			truncate(s.state[0])(t, fs, s)
		}}, nil},
		{"manifest and copy", []func(*testing.T, vfs.FS, snapshotFiles){truncate("snapshot"), truncate("snapshot.copy")}, ErrLogGap},
	} {
		t.Run(tc.name, func(t *testing.T) {
			runCluster(t, 1, Timings{MinTrailing: 1, TrailingBytes: 1}, func(t *testing.T, c *cluster) {
				h := c.hosts[0]
				c.start(h)
				a := c.author(1)
				for _, s := range texts("x", 10) {
					c.propose(a, textBody(s, 1))
				}
				if err := h.node.Snapshot(context.Background()); err != nil {
					t.Fatal(err)
				}
				snap := newestSnapshot(t, h)
				c.kill(h)
				for _, damage := range tc.damage {
					damage(t, h.fs, snap)
				}
				if tc.want != nil {
					if err := c.open(h); !errors.Is(err, tc.want) {
						t.Errorf("Open: %v, want %v", err, tc.want)
					}
					return
				}
				c.start(h)
				c.propose(a, textBody("x10", 1))
				c.waitForContent(texts("x", 11))
				c.eventually("the corrupt snapshot to be replaced", func() bool { return !h.node.snaps.NewestCorrupt() })
			})
		})
	}
}

// A leader that is about to send a corrupt snapshot takes a new one and sends that instead.
func TestCorruptSnapshotIsReplaced(t *testing.T) {
	runCluster(t, 2, Timings{MinTrailing: 1, TrailingBytes: 1}, func(t *testing.T, c *cluster) {
		h := c.hosts[0]
		c.start(h)
		a := c.author(1)
		for _, s := range texts("x", 10) {
			c.propose(a, textBody(s, 1))
		}
		if err := h.node.Snapshot(context.Background()); err != nil {
			t.Fatal(err)
		}
		corruptSnapshot(t, h.fs, newestSnapshot(t, h))
		c.propose(a, textBody("x10", 1))
		c.start(c.hosts[1])
		c.admit(a, c.hosts...)
		c.waitForContent(texts("x", 11))
		if c.hosts[1].node.snaps.Newest() == 0 {
			t.Error("the new node got no snapshot")
		}
	})
}

// Corruption found at startup cannot be repaired until the node has applied something. The node
// must retry promptly instead of waiting for the next periodic check.
func TestCorruptSnapshotIsReplacedAtStartup(t *testing.T) {
	runCluster(t, 3, Timings{}, func(t *testing.T, c *cluster) {
		c.start(c.hosts[0])
		a := c.author(1)
		c.start(c.hosts[1])
		c.start(c.hosts[2])
		c.admit(a, c.hosts...)
		c.propose(a, textBody("x", 1))
		c.waitForContent([]string{"x"})
		h := c.hosts[2]
		if err := h.node.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		snap := newestSnapshot(t, h)
		c.kill(h)
		for _, name := range snap.state {
			snap.overwrite(t, h.fs, name, nil)
		}
		start := time.Now()
		c.start(h)
		if found, _ := h.node.SnapshotCorruption(); found.IsZero() {
			t.Error("the corruption was not reported")
		}
		c.eventually("a valid snapshot", func() bool { return !h.node.snaps.NewestCorrupt() })
		if found, repaired := h.node.SnapshotCorruption(); found.IsZero() || !repaired {
			t.Errorf("corruption found at %v, repaired = %v; want it repaired", found, repaired)
		}
		if took := time.Since(start); took >= snapshotCheckInterval { // virtual time
			t.Errorf("a new snapshot took %v", took)
		}
	})
}

// failCheckpointFS fails and counts checkpoint attempts while on is set.
type failCheckpointFS struct {
	vfs.FS
	on    atomic.Bool
	tries atomic.Int64
}

func (f *failCheckpointFS) RemoveAll(name string) error {
	if strings.Contains(name, "checkpoint-") && f.on.Load() {
		f.tries.Add(1)
		return syscall.ENOSPC
	}
	return f.FS.RemoveAll(name)
}

// Each snapshot attempt flushes the store, so a full disk must not cause one attempt per log
// write.
func TestSnapshotBackoff(t *testing.T) {
	runCluster(t, 1, Timings{MinTrailing: 1, TrailingBytes: 1, SnapshotBytes: 1 << 10}, func(t *testing.T, c *cluster) {
		h := c.hosts[0]
		fs := &failCheckpointFS{FS: h.fs}
		fs.on.Store(true)
		h.wrapped = fs
		c.start(h)
		a := c.author(1)
		for range 50 {
			c.propose(a, textBody(big(200), 1))
			time.Sleep(10 * time.Millisecond)
		}
		if n := fs.tries.Load(); n == 0 || n > 2 {
			t.Errorf("%d tries in half a second, want one or two", n)
		}
		if err := h.node.SnapshotError(); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("SnapshotError() = %v, want ENOSPC", err)
		}
		fs.on.Store(false)
		c.eventually("a snapshot", func() bool { return h.node.snaps.Newest() > 0 && h.node.SnapshotError() == nil })
	})
}

// snapshotsDir is where each host keeps its snapshots.
const snapshotsDir = "home/raft/snapshots"

// snapshotFiles has the paths that make up a snapshot on a host's disk.
type snapshotFiles struct {
	dir   string
	state []string // the files of the checkpoint, relative to dir, in the manifest's order
}

func newestSnapshot(t *testing.T, h *host) snapshotFiles {
	t.Helper()
	list, err := h.node.snaps.List()
	if err != nil {
		t.Fatal(err)
	}
	s := snapshotFiles{dir: snapshotsDir + "/" + list[0].ID}
	names, err := h.fs.List(s.dir + "/state")
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	for _, name := range names {
		s.state = append(s.state, "state/"+name)
	}
	return s
}

// overwrite durably replaces the content of one of the snapshot's files.
func (s snapshotFiles) overwrite(t *testing.T, fs vfs.FS, name string, content []byte) {
	t.Helper()
	f, err := fs.Create(s.dir+"/"+name, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// corruptSnapshot flips one bit in the snapshot's largest file.
func corruptSnapshot(t *testing.T, fs vfs.FS, s snapshotFiles) {
	t.Helper()
	var pick string
	var largest []byte
	for _, name := range s.state {
		in, err := fs.Open(s.dir + "/" + name)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(in)
		if err := errors.Join(err, in.Close()); err != nil {
			t.Fatal(err)
		}
		if len(b) >= len(largest) {
			pick, largest = name, b
		}
	}
	largest[len(largest)/2] ^= 1
	s.overwrite(t, fs, pick, largest)
}

// TestOnRealDisk runs one node on the real filesystem through snapshots, abrupt and graceful
// stops, and restarts.
func TestOnRealDisk(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	dir := t.TempDir()
	self := id.Node{1}
	var want []string
	for round := range 3 {
		st, err := store.Open(filepath.Join(dir, "meta"), store.Options{})
		if err != nil {
			t.Fatal(err)
		}
		m, err := newFake(st)
		if err != nil {
			t.Fatal(err)
		}
		_, trans := raft.NewInmemTransport(serverAddress(self))
		n, err := Open(Options{
			Dir: filepath.Join(dir, "raft"), Self: self, Store: st, Transport: trans, Bootstrap: true,
			Online: func(id.Node) bool { return true }, machine: m, Log: testLog(),
			Timings: Timings{SnapshotBytes: 32 << 10, MinTrailing: 1, TrailingBytes: 1},
		})
		if err != nil {
			t.Fatal(err)
		}
		ran := make(chan error, 1)
		go func() { ran <- n.Run(context.Background()) }()
		c := &cluster{t: t, hosts: []*host{{id: self, node: n, m: m}}, up: map[id.Node]bool{self: true}}
		a := c.author(byte(round + 1))
		for i := range 40 {
			s := big(2<<10) + string(rune('a'+i%26))
			want = append(want, s)
			c.propose(a, textBody(s, 1+i%2))
		}
		c.waitForContent(want)
		c.eventually("a snapshot", func() bool { return n.snaps.Newest() > 0 })
		if round == 1 {
			if err := n.Shutdown(context.Background()); err != nil {
				t.Error(err)
			}
		} else if err := n.Close(); err != nil {
			t.Error(err)
		}
		if err := <-ran; err != nil {
			t.Error(err)
		}
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "raft", "log")); err != nil {
		t.Error(err)
	}
}

// Installing a snapshot empties the log. If the node then takes one of its own, the library compacts
// the log from index 0.
func TestSnapshotLeavesAnEmptyLogEmpty(t *testing.T) {
	runCluster(t, 3, compacting, func(t *testing.T, c *cluster) {
		a := formCluster(t, c)
		late := c.follower(true)
		c.partition(late)
		l := c.proposeAll(a, texts("missed", 3)...)
		c.compact(l)
		c.catchUp(late, l)
		c.compact(late)
		if first, last, err := raftlog.Bounds(late.log); first != 0 || last != 0 || err != nil {
			t.Errorf("the log has entries %d to %d (error %v), want none", first, last, err)
		}
	})
}
