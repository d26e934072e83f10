package folder

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"

	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
)

// leavesTorn returns when the engine has found a torn file that somebody has open.
func (n *node) leavesTorn() {
	n.c.t.Helper()
	eventually(n.c.t, "a torn file to be left in its place", func() error {
		n.engine.mu.Lock()
		defer n.engine.mu.Unlock()
		if len(n.engine.tornWaits) == 0 {
			return errors.New("none is")
		}
		return nil
	})
}

// A program that has a torn file open, and writes to it only after days, writes to the file of that name: it
// is not moved away under the program, whether or not the node is started again meanwhile.
func TestTornFileInUse(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	for _, k := range []struct {
		name string
		deed func(b *node, h *os.File) error
		want string
	}{
		{"written to", func(_ *node, h *os.File) error { _, err := h.WriteString("goes on"); return err }, "goes on"},
		{"closed as it was", func(*node, *os.File) error { return nil }, "committed"},
		{"only its mode changes", func(b *node, _ *os.File) error { return os.Chmod(b.path("d/f"), 0o600) }, "committed"},
	} {
		t.Run(k.name, func(t *testing.T) {
			c, a, b := startTorn(t)
			needsLeases(t)
			h, err := os.OpenFile(b.path("d/f"), os.O_RDWR, 0)
			c.ok(err)
			defer h.Close()
			b.start()
			b.leavesTorn()
			b.restart()
			b.leavesTorn()
			c.ok(k.deed(b, h))
			c.ok(h.Close())
			c.done()
			a.has("d/f", k.want)
			b.has("d/f", k.want)
			c.conflicts(0)
		})
	}
}

// Where the system does not tell whether a torn file is in use, it keeps its place for a while only.
func TestTornFileMaybeInUse(t *testing.T) {
	c := startCluster(t, 1)
	e := c.nodes[0].engine
	f := memfs.New(memfs.Options{NoLeases: true})
	h, err := f.Create("p", 0o600)
	c.ok(errors.Join(err, h.Close()))
	e.mu.Lock()
	defer e.mu.Unlock()
	fd := &found{path: "p"}
	for range 2 {
		if !e.leaveTorn(f, fd) {
			t.Error("it was to stay")
		}
	}
	w := e.tornWaits["p"]
	w.since = time.Now().Add(-tornBlind)
	e.tornWaits["p"] = w
	if e.leaveTorn(f, fd) {
		t.Error("it stays for ever")
	}
}
