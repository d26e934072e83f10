package folder

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// versions counts the versions of a path that history has.
func (c *cluster) versions(p id.Path) (n int) {
	v := c.leader.View()
	defer v.Close()
	c.ok(v.History(c.folder, p, func(meta.Version) error { n++; return nil }))
	return n
}

// TestLogKeptOpenAndWrittenAllTheTime: it is committed while its service runs, and what others have made of it comes
// beside it.
func TestLogKeptOpenAndWrittenAllTheTime(t *testing.T) {
	t.Parallel()
	needsLeases(t)
	c := newCluster(t, t.TempDir(), 2)
	t.Cleanup(c.close)
	a, b := c.nodes[0], c.nodes[1]
	b.times.BusyTracked, b.times.OverdueAfter = time.Hour, 100*time.Millisecond
	a.write("log", "base\n")
	c.start()
	c.settled()
	text := "base\n" // the program's alone until it is stopped
	stop := b.writes(t, "log", func(h *os.File) {
		if _, err := h.WriteString("a line\n"); err == nil {
			text += "a line\n"
		}
	})
	eventually(t, "two more versions", func() error {
		if n := c.versions("log"); n < 3 {
			return errors.New(b.state())
		}
		return nil
	})
	a.end()
	a.write("log", "theirs")
	a.start()
	eventually(t, "both versions", func() error {
		v := c.leader.View()
		defer v.Close()
		n := 0
		if err := v.Conflicts(c.folder, func(meta.Conflict) error { n++; return nil }); err != nil || n > 0 {
			return err
		}
		return errors.New("no conflict; " + b.state())
	})
	stop()
	c.done()
	c.inHistory("theirs")
	c.inHistory(text)
}

// writes has a program that keeps a file open add to it all the time, until stop is called.
func (n *node) writes(t *testing.T, p string, write func(*os.File)) (stop func()) {
	h, err := os.OpenFile(n.path(p), os.O_WRONLY|os.O_APPEND, 0)
	n.c.ok(err)
	ended := make(chan struct{})
	var g sync.WaitGroup
	g.Go(func() {
		for {
			select {
			case <-ended:
				return
			case <-time.After(time.Millisecond):
				write(h)
			}
		}
	})
	var once sync.Once
	stop = func() {
		once.Do(func() {
			close(ended)
			g.Wait()
			n.c.ok(h.Close())
		})
	}
	t.Cleanup(stop)
	return stop
}

// TestChangesWheneverItIsRead: a file to which a line is added each time that it is read is committed as it was when
// that began, and a flush ends. So is a large one, whose bytes may be gone when they are packed later.
func TestChangesWheneverItIsRead(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for name, size := range map[string]int{"small": 1 << 10, "large": chunks.LocateBytes} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, t.TempDir(), 2)
			t.Cleanup(c.close)
			a, b := c.nodes[0], c.nodes[1]
			var mu sync.Mutex
			writing, lines := false, 0
			a.openRoot = (&reads{during: func() {
				mu.Lock()
				defer mu.Unlock()
				if !writing {
					return
				}
				h, err := os.OpenFile(a.path("f"), os.O_WRONLY, 0)
				if err != nil {
					return
				}
				defer h.Close()
				_, _ = h.WriteAt([]byte{byte('a' + lines%26)}, 0) // read before: it is in no version that is read now
				lines++
			}}).open
			a.times.OverdueAfter = 100 * time.Millisecond
			a.write("f", strings.Repeat("-", size))
			c.start()
			c.settled()
			mu.Lock()
			writing = true
			mu.Unlock()
			a.write("f", strings.Repeat("+", size))
			for range 2 {
				within(t, "a flush", func(ctx context.Context) error { return a.engine.Flush(ctx) })
			}
			eventually(t, "two more versions", func() error {
				if c.versions("f") < 3 {
					return errors.New(a.state())
				}
				return nil
			})
			eventually(t, "what is written to all the time", func() error {
				is, err := os.ReadFile(b.path("f"))
				if err == nil && (len(is) != size || is[size-1] != '+') {
					err = errors.New("the old version is there; " + a.state())
				}
				return err
			})
			mu.Lock()
			writing = false
			mu.Unlock()
			c.done()
			c.noRecords()
		})
	}
}
