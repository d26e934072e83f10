package settle

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// slowFile adds a new file that is slow to settle.
func slowFile(w *world, after time.Duration) {
	if after == 980*ms {
		w.m.Requeue(Settled{Path: "data", First: w.now, Tries: 4}, w.now)
	}
}

// oneScan simulates the scan of a new directory.
func oneScan() func(w *world, after time.Duration) {
	var release func()
	return func(w *world, after time.Duration) {
		switch after {
		case 980 * ms:
			release = w.m.Hold(w.now)
		case 1010 * ms:
			w.m.Found("data", w.now)
			release()
		}
	}
}

// overlappingScans is like oneScan with other scans always running.
func overlappingScans() func(w *world, after time.Duration) {
	var releases []func()
	one := oneScan()
	return func(w *world, after time.Duration) {
		if after%(100*ms) == 0 {
			if releases = append(releases, w.m.Hold(w.now)); len(releases) > 3 {
				releases[0]()
				releases = releases[1:]
			}
		}
		one(w, after)
	}
}

// packed removes an unreported file after its data has moved to another file.
func packed(w *world, after time.Duration) {
	switch after {
	case 980 * ms:
		w.write("loose")
	case 995 * ms:
		w.m.Requeue(Settled{Path: "data", First: w.now, Tries: 4}, w.now)
	case 999 * ms:
		w.file("loose").same = true
		w.m.Touch("loose", w.now)
	}
}

// A change must not be reported before earlier writes, even across batch boundaries.
func TestWriteOrder(t *testing.T) {
	for _, c := range []struct {
		name string
		data func(w *world, after time.Duration)
		kind vfs.Kind
		by   time.Duration
	}{
		{"edit waits for a new file", slowFile, vfs.File, 1200 * ms},
		{"deletion waits for a new file", slowFile, vfs.Absent, 1200 * ms},
		{"edit waits for a scan", oneScan(), vfs.File, 1200 * ms},
		{"edit waits for one of many scans", overlappingScans(), vfs.File, 2200 * ms},
		{"edit waits for repacked data", packed, vfs.File, 1200 * ms},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(Config{})
			w.file("head").tracked, w.file("head").stat.Kind = true, c.kind
			w.write("first")
			for i := range 2000 * ms / ms { // The first batch closes after one second.
				w.runUntil(i * ms)
				w.m.Touch("busy", w.now)
				c.data(w, i*ms)
				if i == 990 {
					w.write("head")
				}
			}
			w.runUntil(5 * time.Second)
			head, _ := w.reported("head")
			if data, ok := w.reported("data"); !ok || data > head || head > c.by {
				t.Errorf("data after %v, head after %v", data, head)
			}
		})
	}
	t.Run("an edit waits for a new file that never settles, but not for long", func(t *testing.T) {
		w := newWorld(Config{})
		w.file("a").tracked = true
		for i := range 3000 {
			w.runUntil(time.Duration(i) * ms)
			w.write("new")
			if i == 10 || i == 2000 {
				w.write("a")
			}
			if at, _ := w.reported("a"); i == 1999 && (at == 0 || at > 1200*ms) {
				t.Errorf("a after %v", at)
			}
		}
		if at, _ := w.reported("a"); at != 2003*ms {
			t.Errorf("a reported after %v, want no delay from the long-running writer", at)
		}
	})
	t.Run("an edit waits for files that are written without a pause, but not for long", func(t *testing.T) {
		w := newWorld(Config{})
		w.file("a").tracked = true
		for i := range 5000 {
			w.runUntil(time.Duration(i) * ms)
			for k := range 2 { // two at a time, each for 400 ms
				w.write(id.Path(fmt.Sprintf("out%d", (i+200*k)/400*2+k)))
			}
			if i%50 == 0 { // short-lived files
				p := id.Path(fmt.Sprintf("tmp%d", i))
				w.write(p)
				w.file(p).same = true
			}
			if i == 1000 {
				w.write("a")
			}
		}
		if at, ok := w.reported("a"); !ok || at > 3200*ms {
			t.Errorf("a after %v, %v", at, ok)
		}
	})
	t.Run("a full batch has the oldest changes", func(t *testing.T) {
		w := newWorld(Config{MaxBatch: 2})
		for i, p := range []id.Path{"d", "b", "c", "a"} {
			w.now = epoch.Add(time.Duration(i) * ms / 10)
			w.write(p)
		}
		w.runUntil(time.Second)
		var got []id.Path
		for _, r := range w.out {
			got = append(got, r.path)
		}
		if fmt.Sprint(got) != "[b d a c]" {
			t.Errorf("reported %v", got)
		}
	})
	t.Run("edit waits for its pending event", func(t *testing.T) {
		w := newWorld(Config{})
		f := w.file("a")
		f.tracked = true
		w.write("a")
		f.stat.CTime = w.now.Add(2 * ms).UnixNano()
		w.runUntil(20 * ms)
		w.write("a")
		w.runUntil(time.Second)
		if len(w.out) != 1 || w.out[0].at != 23*ms {
			t.Errorf("reported %v", w.out)
		}
		f.stat.CTime = w.now.Add(2 * ms).UnixNano() // No event follows this change.
		w.write("a")
		w.runUntil(2 * time.Second)
		if at, _ := w.reported("a"); at < 1100*ms || at > 1110*ms {
			t.Errorf("without an event after %v", at)
		}
	})
}

// A program keeps creating files and rewriting a reference to the latest. The reference must be
// reported every few seconds, and never before its data.
func TestContinuouslyUpdatedReference(t *testing.T) {
	for _, pace := range []time.Duration{30 * ms, 70 * ms, 110 * ms, 170 * ms} {
		w := newWorld(Config{})
		w.file("head").tracked = true
		data := func(i int64) id.Path { return id.Path(fmt.Sprintf("data%d", i)) }
		for i := range int64(time.Minute / pace) {
			w.runUntil(time.Duration(i) * pace)
			for range 20 {
				w.write(id.Path(fmt.Sprintf("other%d", len(w.files))))
			}
			w.write(data(i))
			w.now = w.now.Add(ms)
			w.write("head")
		}
		w.runUntil(2 * time.Minute)
		came := make(map[id.Path]time.Duration)
		for _, r := range w.out {
			if _, ok := came[r.path]; !ok {
				came[r.path] = r.at
			}
		}
		last, reports := time.Duration(0), 0
		for _, r := range w.out {
			if r.path != "head" {
				continue
			}
			if at, ok := came[data(r.stat.Size-1)]; !ok || at > r.at {
				t.Errorf("interval %v: version %d reported at %v, its data at %v", pace, r.stat.Size, r.at, at)
			}
			if r.at-last > 3*time.Second {
				t.Errorf("each %v: nothing between %v and %v", pace, last, r.at)
			}
			last, reports = r.at, reports+1
		}
		t.Logf("each %v: %d versions", pace, reports)
	}
}
