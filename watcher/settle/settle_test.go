package settle

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const ms = time.Millisecond

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// world runs a machine against simulated files, in virtual time.
type world struct {
	m      *Tracker
	now    time.Time
	files  map[id.Path]*file
	out    []report
	checks int
}

type file struct {
	stat    vfs.Stat
	probe   Probe
	tracked bool
	blocked string
	same    bool
	later   bool // postpone checks
}

type report struct {
	path id.Path
	at   time.Duration
	stat vfs.Stat
}

func newWorld(c Config) *world {
	return &world{m: New(c), now: epoch, files: make(map[id.Path]*file)}
}

func (w *world) file(p id.Path) *file {
	f := w.files[p]
	if f == nil {
		f = &file{stat: vfs.Stat{Kind: vfs.File, Ino: uint64(len(w.files) + 1)}}
		w.files[p] = f
	}
	return f
}

// write changes a file with an event.
func (w *world) write(p id.Path) {
	w.file(p).stat.Size++
	w.m.Touch(p, w.now)
}

// throttle reports enough hashes of p to throttle it.
func (w *world) throttle(p id.Path, took time.Duration) {
	for range throttleBurst + 1 {
		w.m.Hashed(p, 1<<40, took, w.now)
	}
}

// runUntil drives the machine until d after the epoch.
func (w *world) runUntil(d time.Duration) {
	end := epoch.Add(d)
	for {
		w.step()
		at, scheduled := w.m.Next(true)
		if !scheduled || at.After(end) {
			break
		}
		if at.After(w.now) {
			w.now = at
		}
	}
	w.now = end
}

func (w *world) step() {
	for _, p := range w.m.Due(w.now, 1000) {
		w.checks++
		f := w.file(p)
		if f.later {
			w.m.Postpone(p, w.now)
			continue
		}
		if f.same {
			w.m.Drop(p, w.now)
			continue
		}
		w.m.Observe(p, Observation{Stat: f.stat, Probe: f.probe, Tracked: f.tracked, Blocked: f.blocked}, w.now)
	}
	for _, s := range w.m.Close(w.now) {
		w.out = append(w.out, report{s.Path, w.now.Sub(epoch), s.Stat})
	}
}

// reported returns when p was last reported, relative to the epoch.
func (w *world) reported(p id.Path) (time.Duration, bool) {
	for i := len(w.out) - 1; i >= 0; i-- {
		if w.out[i].path == p {
			return w.out[i].at, true
		}
	}
	return 0, false
}

func TestWhenAPathIsReported(t *testing.T) {
	const never = -1
	tests := []struct {
		name string
		run  func(w *world)
		want time.Duration
	}{
		{"closed file after the quiet time", func(w *world) { w.write("f") }, 3 * ms},
		{"last event counts", func(w *world) { w.write("f"); w.runUntil(2 * ms); w.write("f") }, 5 * ms},
		{"unchanged", func(w *world) { w.write("f"); w.file("f").same = true }, never},
		{"blocked at once", func(w *world) { w.write("f"); w.file("f").blocked = "denied"; w.file("f").probe = Busy }, 3 * ms},
		{"gone", func(w *world) { w.write("f"); w.file("f").stat = vfs.Stat{} }, 3 * ms},
		{"busy, then closed after 20 ms", func(w *world) {
			w.write("f")
			w.file("f").probe = Busy
			w.runUntil(20 * ms)
			w.file("f").probe = Closed
		}, 21 * ms},
		{"busy and tracked", func(w *world) { w.write("f"); w.file("f").probe = Busy; w.file("f").tracked = true }, 2 * time.Second},
		{"busy and new", func(w *world) { w.write("f"); w.file("f").probe = Busy }, time.Minute},
		{"busy, tracked and written every second", func(w *world) {
			w.file("f").probe, w.file("f").tracked = Busy, true
			for s := range 10 {
				w.runUntil(time.Duration(s) * time.Second)
				w.write("f")
			}
		}, 11 * time.Second},
		{"busy, tracked and changed without events", func(w *world) {
			w.file("f").probe, w.file("f").tracked = Busy, true
			w.write("f")
			w.runUntil(1900 * ms)
			w.file("f").stat.Size++
			w.runUntil(4500 * ms)
		}, 4000 * ms},
		{"busy, tracked and found by scans", func(w *world) {
			w.file("f").probe, w.file("f").tracked = Busy, true
			w.write("f")
			for s := range 10 {
				w.runUntil(time.Duration(s) * time.Second / 2)
				w.m.Found("f", w.now)
			}
		}, 2 * time.Second},
		{"no leases, stable", func(w *world) { w.write("f"); w.file("f").probe = Unknown }, 33 * ms},
		{"no leases, growing", func(w *world) {
			w.file("f").probe = Unknown
			w.write("f")
			for i := range 10 {
				w.runUntil(time.Duration(i) * 20 * ms)
				w.file("f").stat.Size++
			}
		}, 423 * ms},
		{"two hashes are not throttled", func(w *world) {
			w.m.Hashed("f", 1<<40, time.Hour, w.now)
			w.m.Hashed("f", 1<<40, time.Hour, w.now)
			w.write("f")
		}, 3 * ms},
		{"throttled for ten times the hash duration", func(w *world) {
			w.write("f")
			w.runUntil(3 * ms)
			w.throttle("f", 500*ms)
			w.runUntil(4 * ms)
			w.out = nil
			w.write("f")
		}, 5003 * ms},
		{"small file with a stalled hash", func(w *world) {
			for range 5 {
				w.m.Hashed("f", 8<<10, time.Second, w.now)
			}
			w.write("f")
		}, 3 * ms},
		{"throttled after settling", func(w *world) {
			release := w.m.Hold(w.now)
			w.write("f")
			w.runUntil(10 * ms)
			w.throttle("f", 50*ms)
			release()
		}, 510 * ms},
		{"throttled but unchanged", func(w *world) {
			release := w.m.Hold(w.now)
			w.write("f")
			w.runUntil(10 * ms)
			w.throttle("f", time.Hour)
			w.file("f").same = true
			release()
			w.runUntil(10*ms + throttlePoll)
			if w.m.Len() > 0 { // Fail the test with an unexpected report.
				w.out = append(w.out, report{path: "f is unchanged but still dirty"})
			}
		}, never},
		{"Expedite cancels throttling", func(w *world) {
			w.throttle("f", time.Hour)
			w.write("f")
			w.runUntil(time.Second)
			w.m.Expedite(w.now)
		}, time.Second},
		{"ExpeditePath cancels throttling", func(w *world) {
			w.throttle("f", time.Hour)
			w.write("f")
			w.runUntil(time.Second)
			w.m.ExpeditePath("other", w.now)
			w.runUntil(2 * time.Second)
			w.m.ExpeditePath("f", w.now)
		}, 2 * time.Second},
		{"deletion is not throttled", func(w *world) {
			w.throttle("f", time.Hour)
			w.write("f")
			w.file("f").stat = vfs.Stat{}
		}, 3 * ms},
		{"postponed for 40 ms", func(w *world) {
			w.write("f")
			w.file("f").later = true
			w.runUntil(40 * ms)
			w.file("f").later = false
		}, 45 * ms},
		{"postponed, then written", func(w *world) {
			w.write("f")
			w.file("f").later = true
			w.runUntil(40 * ms)
			w.write("f")
			w.file("f").later = false
		}, 43 * ms},
		{"events all the time", func(w *world) {
			for i := range 6000 {
				w.runUntil(time.Duration(i) * ms)
				w.write("f")
			}
		}, 5000 * ms},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(Config{})
			tt.run(w)
			w.runUntil(10 * time.Minute)
			if tt.want == never {
				if len(w.out) != 0 {
					t.Fatalf("reported %v", w.out)
				}
				return
			}
			if len(w.out) == 0 {
				t.Fatal("never reported")
			}
			got := w.out[0].at
			if got < tt.want || got > tt.want+tt.want/10+4*ms {
				t.Errorf("reported after %v, want %v", got, tt.want)
			}
			if w.m.Len() != 0 {
				t.Errorf("%d paths left", w.m.Len())
			}
		})
	}
}

func TestBatches(t *testing.T) {
	t.Run("paths that settle together come together, in order", func(t *testing.T) {
		w := newWorld(Config{})
		for _, p := range []id.Path{"b", "a/x", "a"} {
			w.write(p)
		}
		w.runUntil(time.Second)
		if fmt.Sprint([]id.Path{w.out[0].path, w.out[1].path, w.out[2].path}) != "[a a/x b]" || w.out[0].at != w.out[2].at {
			t.Errorf("reported %v", w.out)
		}
	})
	t.Run("a settled path waits for a dirty one, a second at most", func(t *testing.T) {
		w := newWorld(Config{})
		w.write("a")
		for i := range 3000 {
			w.runUntil(time.Duration(i) * ms)
			w.write("b")
		}
		if at, ok := w.reported("a"); !ok || at < 900*ms || at > 1100*ms {
			t.Errorf("a after %v", at)
		}
		if _, ok := w.reported("b"); ok {
			t.Error("b was reported while it was written")
		}
	})
	t.Run("a long-running writer does not delay the batch", func(t *testing.T) {
		w := newWorld(Config{})
		for i := range 3000 {
			w.runUntil(time.Duration(i) * ms)
			w.write("large")
			if i == 2000 {
				w.write("a")
			}
		}
		if at, _ := w.reported("a"); at != 2003*ms {
			t.Errorf("a after %v", at)
		}
	})
	t.Run("an idle open file does not delay the batch", func(t *testing.T) {
		w := newWorld(Config{})
		w.file("log").probe = Busy
		w.write("log")
		w.runUntil(500 * ms)
		w.write("a")
		w.runUntil(time.Second)
		if at, _ := w.reported("a"); at != 503*ms {
			t.Errorf("a after %v", at)
		}
	})
	t.Run("a hold keeps a batch open, a second at most", func(t *testing.T) {
		w := newWorld(Config{})
		w.m.Hold(w.now)
		w.write("a")
		w.runUntil(5 * time.Second)
		if at, _ := w.reported("a"); at != 1003*ms {
			t.Errorf("a after %v", at)
		}
	})
	t.Run("a batch is bounded", func(t *testing.T) {
		w := newWorld(Config{MaxBatch: 10})
		for i := range 25 {
			w.write(id.Path(fmt.Sprintf("f%02d", i)))
		}
		w.now = w.now.Add(time.Second)
		for _, p := range w.m.Due(w.now, 1000) {
			w.m.Observe(p, Observation{}, w.now)
		}
		for _, want := range []int{10, 10, 5, 0} {
			if got := len(w.m.Close(w.now)); got != want {
				t.Errorf("batch of %d, want %d", got, want)
			}
		}
	})
	t.Run("new files do not starve a requeued deletion", func(t *testing.T) {
		w := newWorld(Config{MaxBatch: 2})
		w.write("gone")
		w.now = w.now.Add(time.Second)
		for _, p := range w.m.Due(w.now, 1000) {
			w.m.Observe(p, Observation{}, w.now)
		}
		out := w.m.Close(w.now)
		w.now = w.now.Add(time.Second)
		for i := range 10 {
			w.write(id.Path(fmt.Sprintf("new%d", i)))
		}
		w.now = w.now.Add(time.Second)
		w.m.Requeue(out[0], w.now)
		w.now = w.now.Add(time.Second)
		for _, p := range w.m.Due(w.now, 1000) {
			obs := Observation{Stat: vfs.Stat{Kind: vfs.File}}
			if p == "gone" {
				obs.Stat.Kind = vfs.Absent
			}
			w.m.Observe(p, obs, w.now)
		}
		if got := w.m.Close(w.now); !slices.ContainsFunc(got, func(s Settled) bool { return s.Path == "gone" }) {
			t.Errorf("the next batch is %v", got)
		}
	})
	t.Run("a burst makes few batches", func(t *testing.T) {
		w := newWorld(Config{})
		for i := range 2000 { // a file each 5 ms, for 10 s
			w.runUntil(time.Duration(i) * 5 * ms)
			w.write(id.Path(fmt.Sprintf("f%04d", i)))
		}
		w.runUntil(time.Minute)
		batches := make(map[time.Duration]bool)
		for _, r := range w.out {
			batches[r.at] = true
		}
		if len(w.out) != 2000 || len(batches) > 100 {
			t.Errorf("%d reports in %d batches", len(w.out), len(batches))
		}
		w.now = w.now.Add(5 * time.Second)
		start := w.now.Sub(epoch)
		w.write("later")
		w.runUntil(start + time.Second)
		if at, _ := w.reported("later"); at-start != 3*ms {
			t.Errorf("a single file after a burst took %v", at-start)
		}
	})
}

func TestRequeueAndReturn(t *testing.T) {
	w := newWorld(Config{})
	w.m.Touch("f", w.now)
	w.now = w.now.Add(3 * ms)
	w.m.Due(w.now, 1)
	w.m.Observe("f", Observation{Stat: vfs.Stat{Kind: vfs.File}}, w.now)
	got := w.m.Close(w.now)
	if len(got) != 1 {
		t.Fatalf("closed %v", got)
	}
	w.m.Return(got, w.now)
	again := w.m.Close(w.now)
	if len(again) != 1 || again[0] != got[0] {
		t.Fatalf("returned %v, came back as %v", got, again)
	}
	mark := w.m.Mark()
	for i := 1; i < 30; i++ { // The backoff grows up to maxRetry.
		start := w.now
		w.m.Requeue(again[0], w.now)
		if !w.m.Unfinished(mark, w.now) {
			t.Fatal("a requeued path is not unfinished")
		}
		at, _ := w.m.Next(true)
		if d := at.Sub(start); d > maxRetry || d < min(3*ms<<i, time.Second) {
			t.Fatalf("requeue %d waits %v", i, d)
		}
		w.now = at
		w.m.Due(w.now, 1)
		w.m.Observe("f", Observation{}, w.now)
		again = w.m.Close(w.now)
		if again[0].First != epoch || again[0].Seq != 1 {
			t.Fatalf("lost its age: %+v", again[0])
		}
	}
}

func TestUnfinishedExcludesBusyFiles(t *testing.T) {
	w := newWorld(Config{})
	w.file("held").probe = Busy
	w.write("held")
	w.write("closed")
	mark, since := w.m.Mark(), w.now
	w.write("later")
	w.runUntil(1 * ms)
	if !w.m.Unfinished(mark, since) {
		t.Error("finished before any path was checked")
	}
	w.runUntil(200 * ms)
	if w.m.Unfinished(mark, since) {
		t.Error("a busy file counts as unfinished")
	}
	if h := w.m.Busy(); len(h) != 1 || h[0] != "held" {
		t.Errorf("Busy() = %v", h)
	}
}

func TestUnfinishedIncludesBusyFileThatHasSettled(t *testing.T) {
	w := newWorld(Config{})
	w.write("held")
	mark, since := w.m.Mark(), w.now
	open := Observation{Stat: w.file("held").stat, Probe: Busy, Tracked: true}
	w.now = w.now.Add(time.Minute)
	w.m.Due(w.now, 1)
	w.m.Observe("held", open, w.now)
	if !w.m.Unfinished(mark, since) {
		t.Error("finished before the settled file was reported")
	}
	if batch := w.m.Close(w.now); len(batch) != 1 {
		t.Fatalf("reported %v, want the file", batch)
	}
	if w.m.Unfinished(mark, since) {
		t.Error("unfinished after the file was reported")
	}
}

func TestFoundSkipsBurstDelay(t *testing.T) {
	m := New(Config{})
	now := time.Unix(1000, 0)
	for i := range 500 {
		m.Found(id.Path(fmt.Sprintf("d/f%03d", i)), now)
	}
	m.Touch("d/f000", now.Add(time.Millisecond))
	now = now.Add(m.cfg.Quiet)
	if n := len(m.Due(now, 1000)); n != 499 {
		t.Errorf("%d paths due after %v, want the 499 without an event", n, m.cfg.Quiet)
	}
	if got := m.Due(now.Add(2*m.cfg.MaxQuiet), 1000); len(got) != 1 || got[0] != "d/f000" {
		t.Errorf("due after the burst: %q, want d/f000", got)
	}
}

// The watcher relies on At to decide whether a stat is stale.
func TestHashedPreservesSettleTime(t *testing.T) {
	w := newWorld(Config{})
	release := w.m.Hold(w.now)
	w.write("f")
	w.runUntil(10 * ms)
	w.m.Hashed("f", 1<<40, ms, w.now)
	release()
	if got := w.m.Close(w.now); len(got) != 1 || got[0].At.Sub(epoch) != 3*ms {
		t.Errorf("got %+v, want one path, found settled after 3 ms", got)
	}
}

// A paused path is reported when the pause ends, or promptly if it is touched.
func TestPause(t *testing.T) {
	for _, k := range []struct{ touched, want time.Duration }{{0, time.Second}, {100 * ms, 103 * ms}, {990 * ms, 993 * ms}} {
		w := newWorld(Config{})
		w.m.Pause(Settled{Path: "a", Seq: 1, First: w.now}, time.Second, w.now)
		if k.touched != 0 {
			w.runUntil(k.touched)
			w.m.Pause(Settled{Path: "a", Seq: 1, First: epoch}, time.Second, w.now) // changes nothing
			w.write("b")
			w.write("a")
			w.m.Pause(Settled{Path: "a", Seq: 1, First: epoch}, time.Second, w.now)
		}
		w.runUntil(time.Minute)
		if at, ok := w.reported("a"); !ok || at != k.want {
			t.Errorf("touched after %v, reported after %v, want %v", k.touched, at, k.want)
		}
		if at, ok := w.reported("b"); ok && at != k.want {
			t.Errorf("b, written with it, was reported after %v", at)
		}
	}
}

// A continuously written file is reported periodically, unless it is new and still open.
func TestContinuousWrites(t *testing.T) {
	const never = time.Duration(-1)
	for _, c := range []struct {
		tracked bool
		probe   Probe
		every   time.Duration
		want    time.Duration // maximum gap between reports
	}{
		{true, Busy, 1900 * ms, 40 * time.Second},
		{true, Busy, 300 * ms, 40 * time.Second},
		{true, Busy, 5 * ms, 310 * time.Second}, // like a copy over the file
		{true, Unknown, 300 * ms, 40 * time.Second},
		{true, Unknown, 5 * ms, 310 * time.Second},
		{true, Closed, 5 * ms, 10 * time.Second},
		{false, Closed, 5 * ms, 10 * time.Second},
		{false, Busy, 50 * time.Second, never},
		{false, Busy, 300 * ms, never},
		{false, Busy, 5 * ms, never},
	} {
		t.Run(fmt.Sprintf("known %v, probe %d, every %v", c.tracked, c.probe, c.every), func(t *testing.T) {
			w := newWorld(Config{})
			w.file("log").tracked, w.file("log").probe = c.tracked, c.probe
			end := testutil.Scale(6*time.Minute, 20*time.Minute)
			for at := time.Duration(0); at < end; at += c.every {
				w.runUntil(at)
				w.write("log")
			}
			if c.want == never {
				if len(w.out) > 0 {
					t.Errorf("reported after %v", w.out[0].at)
				}
				return
			}
			last := time.Duration(0)
			for _, r := range append(w.out, report{at: end}) {
				if r.at-last > c.want {
					t.Errorf("not reported between %v and %v", last, r.at)
				}
				last = r.at
			}
		})
	}
}

func TestOverdueFileStaysSettled(t *testing.T) {
	for _, tracked := range []bool{false, true} {
		w := newWorld(Config{})
		f := w.file("log")
		f.tracked, f.probe = tracked, Busy
		w.write("log")
		for range 2000 {
			w.now = w.now.Add(200 * ms)
			for _, p := range w.m.Due(w.now, 10) {
				w.m.Observe(p, Observation{Stat: f.stat, Probe: f.probe, Tracked: f.tracked}, w.now)
			}
			w.write("log")
		}
		if got := len(w.m.Close(w.now)) > 0; got != tracked {
			t.Errorf("known %v: reported: %v", tracked, got)
		}
	}
}
