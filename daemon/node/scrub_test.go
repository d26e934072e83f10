package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	conf "github.com/lockstep-sync/lockstep/daemon/config"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/status"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// TestScrubGoesOn: the reading of everything goes on after a restart where it was, and after a command
// that took its turn; status says when it was done.
func TestScrubGoesOn(t *testing.T) {
	t.Parallel()
	base, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	h, root := filepath.Join(base, "home"), filepath.Join(base, "docs")
	if err := os.Mkdir(root, 0o755); err != nil {
		t.Fatal(err)
	}
	for i := range 300 { // more than a page
		if err := os.WriteFile(filepath.Join(root, fmt.Sprintf("f%03d", i)), make([]byte, 100), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(root, "large"), make([]byte, 4<<20), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := Init(InitOptions{Home: h, Name: "a", Listen: "127.0.0.1:0"}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := control.NewClient(h)
	var at readSoFar
	for start := range 2 {
		var n *Node
		rctx, stop := context.WithCancel(ctx)
		ready, done := make(chan struct{}), make(chan error, 1)
		go func() {
			done <- Run(rctx, RunOptions{Home: h, Ready: func(string) { close(ready) }, made: func(x *Node) { n = x }})
		}()
		select {
		case <-ready:
		case err := <-done:
			t.Fatalf("run: %v", err)
		}
		if start == 0 {
			if _, err := c.FolderAdd(ctx, control.FolderAddRequest{Path: control.RawPath(root)}); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Wait(ctx, control.WaitRequest{Timeout: time.Minute}); err != nil {
				t.Fatal(err)
			}
			n.set.ScrubRate = 64 << 10 // the large file takes a minute
			sctx, enough := context.WithCancel(ctx)
			ended := make(chan error, 1)
			go func() { ended <- n.scrubOnce(sctx) }()
			for at = (readSoFar{}); len(at.Path) == 0 && ctx.Err() == nil; time.Sleep(time.Millisecond) {
				n.scrubs.mu.Lock()
				at = n.scrubs.state.At
				n.scrubs.mu.Unlock()
			}
			if st, err := c.Status(ctx, control.StatusRequest{}); err != nil || !st.Scrub.Running || st.Scrub.Last != nil {
				t.Errorf("while it runs: %+v, %v", st.Scrub, err)
			}
			enough()
			if err := <-ended; err == nil {
				t.Error("it ended in order")
			}
		} else {
			n.scrubs.mu.Lock()
			if got := n.scrubs.state.At; string(got.Path) != string(at.Path) || got.Step != stepFiles || n.scrubs.state.Begun.IsZero() {
				t.Errorf("it is at %+v after the restart, %+v before", got, at)
			}
			n.scrubs.mu.Unlock()
			n.set.ScrubRate = 0
			if err := n.scrubOnce(ctx); err != nil {
				t.Error(err)
			}
			st, err := c.Status(ctx, control.StatusRequest{})
			if err != nil || st.Scrub.Running || st.Scrub.Last == nil || st.Scrub.Next == nil || st.Scrub.Problems != 0 {
				t.Errorf("after it: %+v, %v", st.Scrub, err)
			}
			res, err := c.Verify(ctx, control.VerifyRequest{}, func(control.VerifyItem) error { return nil })
			if err != nil || res.Files != 301 || res.Packs == 0 || res.Revisions == 0 || res.Versions < 301 || res.Problems != 0 || res.HeadersOnly != 0 {
				t.Errorf("a command: %+v, %v", res, err)
			}
		}
		stop()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
	}
}

// TestNextScrub: everything is read a month after the last time, or after the first start.
func TestNextScrub(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Date(2026, 1, n, 10, 0, 0, 0, time.UTC) }
	usual := conf.Default().ScrubDays
	for _, c := range []struct {
		name  string
		days  int
		state scrubState
		want  time.Time // zero: never
	}{
		{"never read", usual, scrubState{Since: day(1)}, day(31)},
		{"read before", usual, scrubState{Since: day(1), Last: day(33)}, day(63)},
		{"one was cut short", usual, scrubState{Since: day(1), Last: day(33), Begun: day(63)}, day(63)},
		{"each week", 7, scrubState{Since: day(1), Last: day(10)}, day(17)},
		{"off", 0, scrubState{Since: day(1), Last: day(10)}, time.Time{}},
	} {
		n := &Node{scrubs: &scrubs{state: c.state}}
		n.set.ScrubDays = c.days
		if got, on := n.nextScrub(); on == c.want.IsZero() || on && !got.Equal(c.want) {
			t.Errorf("%s: %v, %v; want %v", c.name, got, on, c.want)
		}
	}
}

// TestScrubEachMonth: by itself a node reads everything a month after its start and again a month later, no faster than
// it may, and status tells what the second time has found.
func TestScrubEachMonth(t *testing.T) {
	t.Parallel()
	// Too short to be compressed: the coders are shared with tests outside the bubble.
	const files, size, rate = 50, 50, 100 // the last in bytes a second
	synctest.Test(t, func(t *testing.T) {
		st, err := store.Open(t.TempDir(), store.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		p := newPastIn(t, st)
		put := p.stored()
		n := p.n
		n.metaStore, n.changes, n.log = st, status.NewNotifier(), slog.New(slog.DiscardHandler)
		n.set = conf.Default()
		n.set.ScrubRate = rate
		if err := n.loadScrubs(); err != nil {
			t.Fatal(err)
		}
		for i := range files {
			f := put(fmt.Sprintf("%0*d", size, i))
			p.do(meta.CommitCmd{Folder: p.folder, Origin: meta.OriginEdit, Changes: []meta.Change{putChange(fmt.Sprint(i), f)}})
		}
		if err := n.chunks.Sync(t.Context()); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- n.scrub(ctx) }()
		defer func() {
			cancel()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}()
		const day = 24 * time.Hour
		month := time.Duration(n.set.ScrubDays) * day
		begun := time.Now()
		time.Sleep(month - time.Minute)
		if s := n.scrubStatus(); s.Last != nil || s.Running || s.Next == nil || !s.Next.Equal(begun.Add(month)) {
			t.Errorf("within the first month: %+v", s)
		}
		time.Sleep(day)
		s := n.scrubStatus()
		if s.Last == nil || s.Problems != 0 {
			t.Fatalf("after a month: %+v", s)
		}
		if took := s.Last.Sub(begun.Add(month)); took < files*size/rate*time.Second {
			t.Errorf("%d bytes are read in %s, at %d a second", files*size, took, rate)
		}
		pack, err := os.OpenFile(onePack(t, string(n.home)), os.O_WRONLY, 0)
		if err == nil {
			_, err = pack.WriteAt([]byte{'?'}, 0)
			err = errors.Join(err, pack.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		first := *s.Last
		time.Sleep(month + day)
		if s := n.scrubStatus(); s.Last == nil || s.Last.Before(first.Add(month)) || s.Problems != 1 || len(s.Found) != 1 || s.Found[0].Part != control.PartPack {
			t.Errorf("a damaged pack after another month: %+v", s)
		}
	})
}

// TestScrubFindsDamage: a chunk that the disk has damaged since everything was read is found the next time, and status
// names the version that needs it.
func TestScrubFindsDamage(t *testing.T) {
	t.Parallel()
	h, root, ctx, c, end := startWithFolder(t)
	old := make([]byte, 5000)
	rand.Read(old)
	commitEach(t, ctx, c, filepath.Join(root, "file"), old, []byte("the version of now"))
	end()
	var n *Node
	defer startNode(t, ctx, h, func(x *Node) { n = x })()
	n.set.ScrubRate = 0
	scrubbed := func() control.ScrubStatus {
		t.Helper()
		if err := n.scrubOnce(ctx); err != nil {
			t.Fatal(err)
		}
		st, err := c.Status(ctx, control.StatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		return st.Scrub
	}
	if s := scrubbed(); s.Last == nil || s.Problems != 0 {
		t.Errorf("a sound disk: %+v", s)
	}
	pack := onePack(t, h)
	data, err := os.ReadFile(pack)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(data, old)
	if at < 0 {
		t.Fatal("the old version is not in the pack")
	}
	data[at+100] ^= 1
	if err := os.WriteFile(pack, data, 0o600); err != nil {
		t.Fatal(err)
	}
	s := scrubbed()
	named := false
	for _, p := range s.Found {
		named = named || p.Part == control.PartContent && p.Folder == "docs" && p.Path == "file" && p.Revision == 1
	}
	if s.Problems != len(s.Found) || !named {
		t.Errorf("a damaged old version: %+v", s)
	}
}
