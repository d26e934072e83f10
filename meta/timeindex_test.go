package meta

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestRevisionAt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	start := w.now
	for i, at := range []time.Duration{10, 20, 90, 40, 50} {
		w.now = start.Add(at * time.Second)
		w.commit(nodeA, put(id.Path(fmt.Sprint(i)), command.Base{}, dir()))
	}
	v := w.m.View()
	defer v.Close()
	for _, tc := range []struct {
		at    time.Duration
		want  id.Revision
		later int
	}{{5, 0, 0}, {15, 1, 0}, {30, 2, 0}, {45, 4, 1}, {60, 5, 1}, {99, 5, 0}} {
		r, later, err := v.In(w.folder).Times().RevisionAt(start.Add(tc.at * time.Second))
		if err != nil || r != tc.want || len(later) != tc.later {
			t.Errorf("%d: %s %v %v", tc.at, r, later, err)
		}
	}
}

// Time index searches must match a linear scan while reading only a few rows.
func TestRevisionAtProperty(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		n := rapid.SampledFrom([]int{1, 63, 64, 65, 130, 700, 4100}).Draw(r, "revisions")
		back := rapid.Permutation([]int{0, 0, 0, 3, 200, 5000}).Draw(r, "clock goes back")
		times := make([]time.Time, n+1)
		for i := 1; i <= n; i++ {
			times[i] = time.Unix(int64(1e9+i*10-back[i/100%len(back)]*10), 0).UTC()
		}
		v, f, count := viewWithTimes(t, times)
		at := time.Unix(int64(1e9+rapid.IntRange(-50, n*10+50).Draw(r, "time")), 0)
		var want id.Revision
		var wantLater []id.Revision
		for i := n; i > 0; i-- {
			if late := times[i].After(at); want == 0 && !late {
				want = id.Revision(i)
			} else if want != 0 && late && len(wantLater) < maxCandidates {
				wantLater = append([]id.Revision{id.Revision(i)}, wantLater...)
			}
		}
		defer v.Close()
		folder := v.In(f)
		got, later, err := folder.Times().RevisionAt(at)
		if err != nil || got != want || !slices.Equal(later, wantLater) {
			r.Fatalf("at %v: %s and %d more, %v, want %s and %d", at, got, len(later), err, want, len(wantLater))
		}
		if limit := 500 + 10*len(later); count.n > limit {
			r.Errorf("%d reads for %d revisions", count.n, n)
		}

		// Check CommitsBetween.
		until := at.Add(time.Duration(rapid.IntRange(0, 900).Draw(r, "seconds")) * time.Second)
		var listed, stamped []id.Revision
		for i := n; i > 0; i-- {
			if !times[i].Before(at) && !times[i].After(until) {
				stamped = append(stamped, id.Revision(i))
			}
		}
		err = folder.CommitsBetween(id.Revision(n), 1, at, until, func(c Commit) error {
			listed = append(listed, c.Revision)
			return nil
		})
		if err != nil || !slices.Equal(listed, stamped) {
			r.Fatalf("from %v to %v: %v, want %v, %v", at, until, listed, stamped, err)
		}

		// Check OldestSince and NewestUntil.
		first := id.Revision(slices.IndexFunc(times[1:], func(x time.Time) bool { return !x.Before(at) }) + 1)
		count.n = 0
		if oldest, err := folder.Times().OldestSince(at); err != nil || oldest != first || count.n > 500 {
			r.Fatalf("OldestSince(%v) = %v, %v after %d reads; want %v", at, oldest, err, count.n, first)
		}
		count.n = 0
		if newest, err := folder.Times().NewestUntil(at); err != nil || newest != want || count.n > 500 {
			r.Fatalf("NewestUntil(%v) = %v, %v after %d reads; want %v", at, newest, err, count.n, want)
		}
	})
}

// Listing a short time range is cheap wherever it lies in a long history.
func TestCommitsBetweenUsesIndex(t *testing.T) {
	t.Parallel()
	times := make([]time.Time, 5001)
	for i := range times {
		times[i] = time.Unix(int64(1e9+i), 0)
	}
	v, f, count := viewWithTimes(t, times)
	defer v.Close()
	for _, first := range []int{100, 2500, 4995} {
		n := 0
		count.n = 0
		err := v.In(f).CommitsBetween(5000, 1, times[first], times[first+4], func(Commit) error { n++; return nil })
		if err != nil || n != 5 || count.n > 500 {
			t.Errorf("from %d: %d commits, %d reads, %v", first, n, count.n, err)
		}
	}
}

// viewWithTimes returns a view of a folder whose revision i was committed at times[i], and a
// counter of the view's reads.
func viewWithTimes(t *testing.T, times []time.Time) (*View, id.Folder, *countReads) {
	db := memDB(t)
	f, tx := id.Folder{1}, newTxn(db, maxBatch)
	for i := 1; i < len(times); i++ {
		tx.set(commitKey(f, id.Revision(i)), packRow(Commit{Time: times[i]}.row()))
		if err := indexTime(tx, f, id.Revision(i)); err != nil {
			t.Fatal(err)
		}
		tx.endEntry(uint64(i))
	}
	tx.set(folderKey(keyState, f), packRow(&rowState{Revision: uint64(len(times) - 1)}))
	tx.endEntry(uint64(len(times) - 1))
	if err := tx.flush(); err != nil {
		t.Fatal(err)
	}
	v := (&StateMachine{dbs: oneDB{db}}).View()
	count := &countReads{Reader: v.d.r}
	v.d = reader{count}
	return v, f, count
}

type countReads struct {
	kv.Reader
	n int
}

func (c *countReads) Get(key []byte) ([]byte, bool, error) { c.n++; return c.Reader.Get(key) }
