package peers

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// lineUsers makes named requests on a line, inside a synctest bubble.
type lineUsers struct {
	t       *testing.T
	line    line
	width   atomic.Int32
	mu      sync.Mutex
	started []string
	leave   map[string][]func()
}

func newLineUsers(t *testing.T) *lineUsers { return &lineUsers{t: t, leave: map[string][]func(){}} }

func (u *lineUsers) request(name string, n int, r rank) {
	width := func() int { return int(u.width.Load()) }
	for range n {
		go func() {
			if leave, err := u.line.enter(u.t.Context(), r, false, width); err == nil {
				u.mu.Lock()
				defer u.mu.Unlock()
				u.started = append(u.started, name)
				u.leave[name] = append(u.leave[name], leave)
			}
		}()
		synctest.Wait()
	}
}

func (u *lineUsers) finish(name string, n int) {
	for range n {
		u.mu.Lock()
		leave := u.leave[name][0]
		u.leave[name] = u.leave[name][1:]
		u.mu.Unlock()
		leave()
		synctest.Wait()
	}
}

// expect checks which requests have started since the last call.
func (u *lineUsers) expect(want ...string) {
	u.t.Helper()
	synctest.Wait()
	u.mu.Lock()
	defer u.mu.Unlock()
	slices.Sort(u.started)
	if !slices.Equal(u.started, want) {
		u.t.Fatalf("started %q, want %q", u.started, want)
	}
	u.started = nil
}

func TestLineYieldsToHigherPriorities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newLineUsers(t)
		u.request("video", streamsPerMember+1, rank{Ordinary, 70 << 20})
		u.expect(slices.Repeat([]string{"video"}, streamsPerMember)...)
		u.request("history", 1, rank{Background, 1})
		u.request("photo", 1, rank{Ordinary, 3 << 20})
		u.request("edit", 1, rank{Urgent, 1 << 30})
		u.expect("edit")
		u.finish("video", 1)
		u.expect()
		u.finish("edit", 1)
		u.expect("photo")
		u.finish("photo", 1)
		u.expect("video")
		u.finish("video", streamsPerMember-1)
		u.expect()
		u.finish("video", 1)
		u.expect("history")
	})
}

func TestLineStarvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newLineUsers(t)
		u.request("edit", 1, rank{Urgent, 1})
		u.request("video", 1, rank{Ordinary, 70 << 20})
		u.request("history", 1, rank{Background, 1})
		time.Sleep(time.Second)
		u.request("photo", 1, rank{Ordinary, 3 << 20})
		u.expect("edit")
		time.Sleep(patience)
		u.expect("history", "video")
		time.Sleep(patience)
		u.expect("photo")
	})
}

// An urgent pull completes although an ordinary one has all its requests outstanding, and more queued.
func TestUrgentPullOvertakes(t *testing.T) {
	t.Parallel()
	m := &members{}
	a, b := start(t, m), start(t, m)
	waitOnline(t, a, b)
	document := random(400_000)
	edit, photos := b.backend.put(document), b.backend.put(randoms(2*streamsPerMember, batchBytes/16)...)
	for i := range photos {
		photos[i].Entry = entry.ID{7}
	}
	b.backend.onObject(func(ctx context.Context, d id.Digest) ([]byte, bool, error) {
		if d == edit[0].ID {
			return document, false, nil
		}
		<-ctx.Done()
		return nil, false, ctx.Err()
	})
	folder := id.Folder{1}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { _, _ = a.Pull(ctx, folder, nil, photos, nil) })
	waitFor(t, a, "the first requests", func() bool { return b.backend.served.Load() == streamsPerMember })

	g := gather(t, edit)
	if _, err := a.Pull(WithPriority(ctx, Urgent, 0), id.Folder{2}, nil, edit, g.got); err != nil {
		t.Fatal(err)
	}
	g.complete()

	sending := []Transfer{{Flow{Folder: folder, Node: a.id(), Sending: true}, entry.ID{7}}}
	receiving := []Transfer{{Flow{Folder: folder, Node: b.id()}, entry.ID{7}}}
	waitFor(t, a, "both ends to name the file", func() bool {
		return slices.Equal(b.Transfers(folder), sending) && slices.Equal(a.Transfers(folder), receiving)
	})
}

func TestRequestsFitTheLink(t *testing.T) {
	l := newSource(id.Node{1}, newWatchers())
	for _, c := range []struct{ request, total, want int64 }{
		{0, 0, 256 << 10},
		{1 << 20, 1 << 20, 256 << 10}, // one request had the line to itself
		{30 << 20, 100 << 20, batchBytes},
	} {
		l.rate.Store(c.request)
		l.in.rate.Store(c.total)
		if got := l.batch(reach{}); int64(got) != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestBackgroundUploadsYield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f flows
		f.begin(Transfer{Flow: Flow{}})
		f.begin(Transfer{Flow: Flow{Sending: true, Background: true}})
		if f.mustYield() {
			t.Error("yields to a download, or to itself")
		}
		end := f.begin(Transfer{Flow: Flow{Sending: true}})
		if !f.mustYield() {
			t.Error("does not yield to a response")
		}
		if err := f.yield(t.Context()); err != nil || f.mustYield() {
			t.Errorf("gets no turn: %v", err)
		}
		time.Sleep(workTime)
		end(yieldTime + workTime + time.Second)
		if !f.mustYield() {
			t.Error("does not yield to a response that is still in socket buffers")
		}
		time.Sleep(time.Second)
		if f.mustYield() {
			t.Error("yields after the response has arrived")
		}
	})
}

func TestOnlyLastingTransfersAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f flows
		for i, want := range []int{0, 1} {
			end := f.begin(Transfer{Entry: entry.ID{byte(i + 1)}})
			time.Sleep(minFlow / 2)
			if got := f.lasting(id.Folder{}); len(got) != want {
				t.Errorf("request %d: %v", i, got)
			}
			end(0)
		}
		if got := f.lasting(id.Folder{}); len(got) != 0 {
			t.Errorf("after the end: %v", got)
		}
	})
}
