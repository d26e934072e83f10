package folder

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"golang.org/x/sys/unix"
)

// TestB10MappedWrite: the system tells nobody of what is written to a file through a mapping. The timed
// scan finds it, also where the program keeps the mapping and writes on right after the file was hashed.
func TestB10MappedWrite(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	const size = 4096
	text := func(s string) string { return strings.Repeat(s, size) }
	for _, kept := range []bool{false, true} {
		t.Run(map[bool]string{false: "let go", true: "kept"}[kept], func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, t.TempDir(), 2)
			t.Cleanup(c.close)
			a, b := c.nodes[0], c.nodes[1]
			var at unix.Statfs_t
			c.ok(unix.Statfs(a.root, &at))
			if kept && at.Type == unix.TMPFS_MAGIC {
				t.Skip("SKIPPED: on a tmpfs a file's times tell of the first write through a mapping alone; set TMPDIR to a directory on a disk")
			}
			var mem []byte
			var writes atomic.Bool // while f is hashed
			var before, after sync.Once
			during := func(once *sync.Once, s string) func() {
				return func() {
					if writes.Load() {
						once.Do(func() { copy(mem, text(s)) })
					}
				}
			}
			a.openRoot = (&reads{before: during(&before, "3"), after: during(&after, "4")}).open
			a.scanEvery = 10 * time.Millisecond
			a.write("f", text("1"))
			c.start()
			c.settled()

			f, err := os.OpenFile(a.path("f"), os.O_RDWR, 0)
			c.ok(err)
			mem, err = unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
			c.ok(err)
			c.ok(f.Close())
			last := "2"
			if kept {
				last = "4"
				writes.Store(true)
			}
			copy(mem, text("2"))
			if !kept {
				c.ok(unix.Munmap(mem))
			}
			eventually(t, "what was written last", b.eventuallyHas("f", text(last)))
			if kept {
				c.ok(unix.Munmap(mem))
			}
			c.done()
			c.noRecords()
		})
	}
}

// TestMappedAndWrittenAllTheTime: a program that never stops writing through a mapping changes the file
// whenever it is read after a sync. It is committed all the same, and so is what was written last.
func TestMappedAndWrittenAllTheTime(t *testing.T) {
	if os.Getenv("LOCKSTEP_LONG") == "" {
		t.Skip("SKIPPED: a disk that others sync all the time shows each of these writes, and the file is read again; set LOCKSTEP_LONG=1 on a quiet one")
	}
	c := newCluster(t, t.TempDir(), 2)
	t.Cleanup(c.close)
	a, b := c.nodes[0], c.nodes[1]
	var at unix.Statfs_t
	c.ok(unix.Statfs(a.root, &at))
	if at.Type == unix.TMPFS_MAGIC {
		t.Skip("SKIPPED: on a tmpfs a sync does not make the next write through a mapping show; set TMPDIR to a directory on a disk")
	}
	const size = 4096
	var mu sync.Mutex
	var mem []byte // nil: the program does not run
	a.openRoot = (&reads{during: func() {
		mu.Lock()
		defer mu.Unlock()
		if mem != nil {
			mem[size-1]++
		}
	}}).open
	a.scanEvery, a.syncFor = 10*time.Millisecond, time.Second
	a.write("f", strings.Repeat("1", size))
	c.start()
	c.settled()

	f, err := os.OpenFile(a.path("f"), os.O_RDWR, 0)
	c.ok(err)
	m, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	c.ok(err)
	c.ok(f.Close())
	mu.Lock()
	m[0], mem = '2', m
	mu.Unlock()
	eventually(t, "what is written to all the time", func() error {
		is, err := os.ReadFile(b.path("f"))
		if err == nil && is[0] != '2' {
			err = errors.New("the old version is there; " + a.state())
		}
		return err
	})
	mu.Lock()
	mem = nil
	mu.Unlock()
	c.ok(unix.Munmap(m))
	c.done()
	c.noRecords()
}

// TestSyncOfAFileInUseFails: that concerns this file alone, and where the disk cannot sync at all not even it.
func TestSyncOfAFileInUseFails(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, problem := range []syscall.Errno{syscall.EIO, syscall.EINVAL, syscall.ENOTSUP} {
		t.Run(problem.Error(), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, t.TempDir(), 2)
			t.Cleanup(c.close)
			a, b := c.nodes[0], c.nodes[1]
			var mended atomic.Bool
			var failed atomic.Int64
			a.openRoot = (&reads{sync: func() error {
				if mended.Load() {
					return nil
				}
				failed.Add(1)
				return problem
			}}).open
			a.write("f", "one")
			c.start()
			c.settled()
			f, err := os.OpenFile(a.path("f"), os.O_WRONLY, 0)
			c.ok(err)
			defer f.Close()
			_, err = f.WriteString("two")
			c.ok(err)
			a.write("g", "two")
			eventually(t, "the other file", b.eventuallyHas("g", "two"))
			if problem == syscall.EIO {
				eventually(t, "f to be told", func() error {
					in, err := a.engine.Info()
					if err == nil && (len(in.Blocked) != 1 || in.Blocked[0].Path != "f") {
						err = fmt.Errorf("blocked: %v", in.Blocked)
					}
					return err
				})
				b.has("f", "one")
				mended.Store(true)
				a.write("f", "two") // else it is looked at again after half a minute
			}
			eventually(t, "f", b.eventuallyHas("f", "two"))
			if failed.Load() == 0 {
				t.Error("nothing was synced")
			}
			c.ok(f.Close())
			c.done()
		})
	}
}
