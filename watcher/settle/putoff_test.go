package settle

import (
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// putOff has the files settle, and puts them off an hour later.
func (w *world) putOff(paths ...id.Path) {
	for _, p := range paths {
		w.write(p)
	}
	w.now = w.now.Add(time.Second)
	for _, p := range w.m.Due(w.now, len(paths)) {
		w.m.Looked(p, Look{Stat: w.file(p).stat}, w.now)
	}
	batch := w.m.Close(w.now)
	w.now = w.now.Add(time.Hour)
	for _, s := range batch {
		w.m.PutOff(s, w.now)
	}
}

// settles writes a file, and has it settle a second later.
func (w *world) settles(p id.Path) {
	w.write(p)
	w.now = w.now.Add(time.Second)
	for _, p := range w.m.Due(w.now, 1) {
		w.m.Looked(p, Look{Stat: w.file(p).stat}, w.now)
	}
}

// TestPutOffIsNotOverdue: to wait for its turn makes no file one that is written all the time, of which a
// torn read would count. A flush still waits for it.
func TestPutOffIsNotOverdue(t *testing.T) {
	w := newWorld(Config{})
	w.putOff("a", "b")
	if !w.m.Unfinished(1, w.now) {
		t.Error("a flush of before does not wait")
	}
	w.settles("b")
	got := w.m.Close(w.now)
	if len(got) != 2 || got[0].Overdue || got[1].Overdue || !got[0].PutOff || got[1].PutOff {
		t.Errorf("got %+v, want a as put off, b as written since, and neither overdue", got)
	}
}

// TestPutOffGoesBehind: of more than fit into a batch, what has waited for the last one is in the next.
func TestPutOffGoesBehind(t *testing.T) {
	w := newWorld(Config{MaxBatch: 2})
	w.settles("a")
	w.settles("b")
	batch := w.m.Close(w.now)
	w.settles("note")
	for _, s := range batch {
		w.m.PutOff(s, w.now)
	}
	if got := w.m.Close(w.now); !slices.ContainsFunc(got, func(s Settled) bool { return s.Path == "note" }) {
		t.Errorf("got %+v, want the note in it", got)
	}
}
