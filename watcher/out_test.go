package watcher

import (
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/watcher/settle"
)

// asked is an index that says what was looked up.
type asked struct {
	*index
	lookup func(id.Path)
}

func (a asked) Lookup(p id.Path) (vfs.Stat, bool, error) {
	st, had, err := a.index.Lookup(p)
	a.lookup(p)
	return st, had, err
}

// TestRemovedWhileItIsRecorded: a new file that is removed after it was told, and before it is
// recorded, is told as gone.
func TestRemovedWhileItIsRecorded(t *testing.T) {
	t.Parallel()
	x := prepare(t)
	looks := make(chan struct{}, 1)
	x.o.Known = asked{x.index, func(p id.Path) {
		if _, err := os.Lstat(x.path("new")); p == "new" && err != nil {
			select {
			case looks <- struct{}{}:
			default:
			}
		}
	}}
	removed := false
	x.sentBack = func(b Batch) bool {
		if !removed && tells(b, "new") {
			removed = true
			x.must(os.Remove(x.path("new")))
			<-looks
		}
		return false
	}
	x.start()
	x.write("new", "text")
	x.reported("new", vfs.Absent)
}

// TestRemovedWhileItIsPlaced: the same for what this node has put there.
func TestRemovedWhileItIsPlaced(t *testing.T) {
	t.Parallel()
	x := prepare(t)
	x.write("placed", "by us")
	f, err := vfs.OpenReal(x.root)
	x.must(err)
	defer f.Close()
	st, err := f.Lstat("placed")
	x.must(err)
	x.must(os.Remove(x.path("placed")))
	var looks atomic.Int64
	x.o.Placing = func(p id.Path) (placing, leave bool) {
		if looks.Add(1) == 2 { // by now the first look has found nothing, and nothing recorded
			x.index.record(Dirty{Path: "placed", Stat: st})
		}
		return looks.Load() < 2, false
	}
	x.start()
	x.w.Requeue("placed") // its event
	x.reported("placed", vfs.Absent)
}

// TestBatchLearnsWhatHasEnded: while it is offered and while it is out, by the first event that finds other bytes.
func TestBatchLearnsWhatHasEnded(t *testing.T) {
	t.Parallel()
	x := prepare(t)
	f, err := vfs.OpenReal(x.root)
	x.must(err)
	defer f.Close()
	l := newLoop(New(x.o)) // driven by hand
	defer l.pool.stop()
	l.noEvents = "nobody reads them"
	for _, p := range []id.Path{"a", "b", "c"} {
		x.write(string(p), "text")
		st, err := f.Lstat(p)
		x.must(err)
		l.m.Return([]settle.Settled{{Path: p, Stat: st, First: time.Now(), At: time.Now()}}, time.Now())
	}
	l.offer()
	x.must(l.fatal)
	told := l.offered.b.Paths
	x.write("a", "a longer text")
	x.must(os.Chmod(x.path("c"), 0o600))
	l.take([]event{{x.path("a"), opWrite}, {x.path("b"), opCreate}, {x.path("c"), opWrite}})
	first := told[0].Ended()
	if !told[1].Ended().IsZero() {
		t.Error("b ended by a late event of its own")
	}
	l.out, l.offered = l.offered, nil
	x.must(os.Remove(x.path("a")))
	x.must(os.Remove(x.path("b")))
	l.take([]event{{x.path("a"), opGone}, {x.path("b"), opGone}})
	if a, b, c := told[0].Ended(), told[1].Ended(), told[2].Ended(); a.IsZero() || !a.Equal(first) || b.Before(a) || !c.IsZero() {
		t.Errorf("a ended at %v, then at %v; b at %v; c at %v", first, a, b, c)
	}
}
