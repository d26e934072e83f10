package meta

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// pruner prunes some or all revisions of a world.
type pruner interface {
	some(d chooser)
	all()
}

// immediatePruner sweeps in the same command that prunes.
type immediatePruner struct{ w *world }

func (p immediatePruner) some(d chooser) { p.w.pruneSome(d) }
func (p immediatePruner) all()           { p.w.pruneAll() }

// deferredPruner usually defers the sweep and advances it by a few versions each time.
type deferredPruner struct{ w *world }

func (p deferredPruner) some(d chooser) {
	p.drop(PruneCmd{Drop: someRanges(d, p.w.head().Revision), DeferSweep: d.choose(4, "at once") != 3}, uint64(d.choose(6, "swept")))
}

func (p deferredPruner) all() {
	head := p.w.head().Revision
	p.drop(PruneCmd{Drop: []RevisionRange{{1, head}}, DeferSweep: true}, uint64(head)%8)
}

func (p deferredPruner) drop(c PruneCmd, limit uint64) {
	defer p.w.saveTrees()()
	if p.w.pruneBy(c); limit > 0 {
		p.w.sweep(limit)
	}
	p.w.openSides() // fails if they are unreadable
}

// sweep advances the deferred sweep by up to limit versions. It reports false if there was
// nothing to sweep.
func (w *world) sweep(limit uint64) bool {
	w.t.Helper()
	v := w.m.View()
	until, more, err := v.Unswept(w.folder, limit)
	if err := errors.Join(err, v.Close()); err != nil {
		w.t.Fatal(err)
	}
	if more {
		w.pruneBy(PruneCmd{SweepUntil: until})
	}
	return more
}

// finishSweep completes the deferred sweep and checks that only versions visible at a retained
// revision remain.
func (w *world) finishSweep() {
	w.t.Helper()
	defer w.saveTrees()()
	for w.sweep(3) {
	}
	if got, want := w.contents(nil), w.contents(map[id.Folder][]RevisionRange{w.folder: nil}); !slices.Equal(got, want) {
		w.t.Fatalf("%s\nversions after pruning %v:\n%q\nwant:\n%q", w.transcript.String(), w.prunedRanges(), got, want)
	}
	w.openSides()
}

// someHistory returns a world with a random single-author history.
func someHistory(t *testing.T, r *rapid.T) *world {
	w := newUncheckedWorld(t)
	n := 0
	a := newAuthor(w, nodeA, &n, "a", "b", "c")
	a.fail = r.Fatalf
	for range rapid.IntRange(2, 30).Draw(r, "acts") {
		a.act(rapidChooser{r})
	}
	a.sendAll()
	return w
}

// A deferred sweep with any step size must leave the same rows as an immediate one, even if
// each command is interrupted and replayed.
func TestDeferredSweep(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		w := someHistory(t, r)
		w.pruneSome(rapidChooser{r})
		killed, db := restored(t, w.db)
		_, immediate := restored(t, w.db)
		ranges := someRanges(rapidChooser{r}, w.head().Revision)

		w.pruneBy(PruneCmd{Drop: ranges, DeferSweep: true})
		for limit := rapid.Uint64Range(1, 5).Draw(r, "most"); w.sweep(limit); {
		}
		tx := newTxn(immediate, 1<<20)
		s, err := reader{immediate}.state(w.folder)
		c := PruneCmd{Folder: w.folder, Drop: ranges}
		before, after, perr := reader{immediate}.planPrune(c, s)
		_, derr := tx.applyPrune(c, before, after)
		if err := errors.Join(err, perr, derr, tx.close()); err != nil {
			r.Fatal(err)
		}
		for _, kind := range []byte{keyVersion, keyRevision} {
			if got, want := rowsOf(r, w.db, kind), rowsOf(r, immediate, kind); !slices.Equal(got, want) {
				r.Fatalf("deferred sweep left\n%q\nimmediate sweep left\n%q", got, want)
			}
		}

		errCrash := errors.New("ended")
		for {
			left := rapid.IntRange(1, 3).Draw(r, "batches")
			killed.limit, killed.AfterPruneBatch = 1, func() error {
				if left--; left == 0 {
					return errCrash
				}
				return nil
			}
			if err = killed.ApplyBatch(w.log); !errors.Is(err, errCrash) {
				break
			}
			if killed, err = NewMachine(killed.dbs, nil); err != nil {
				break
			}
		}
		if got, want := dump(t, db), dump(t, w.db); err != nil || !bytes.Equal(got, want) {
			r.Fatalf("the stores differ: %v\n%s", err, diffLines(got, want))
		}
	})
}

// rowsOf lists the rows with the given key prefix.
func rowsOf(r *rapid.T, db *kv.DB, kind byte) (out []string) {
	if err := (reader{db}).prefix([]byte{kind}, func(k, v []byte) error {
		out = append(out, string(k)+"="+string(v))
		return nil
	}); err != nil {
		r.Fatal(err)
	}
	return out
}

// Deferred sweeps are refused below LevelSweep, and so is a position with an overlong path.
func TestSweepIsRefused(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t)
	w.must(w.do(nodeA, FeatureCmd{Level: LevelPrune}))
	w.commit(nodeA, put("f", Base{}, file("c0")))
	w.commit(nodeA, edit("f", w.head(), file("c1")))
	for _, c := range []PruneCmd{{Drop: []RevisionRange{{1, 1}}, DeferSweep: true}, {SweepUntil: Position{Revision: 2}}} {
		c.Folder = w.folder
		if o := w.do(nodeA, c); o.Kind != Refused || o.Reason != ReasonUnsupported {
			t.Errorf("%+v: %+v", c, o)
		}
	}
	w.must(w.do(nodeA, FeatureCmd{Level: LevelSweep}))
	if o := w.do(nodeA, PruneCmd{Folder: w.folder, SweepUntil: Position{2, id.Path(strings.Repeat("x", id.MaxPath+1))}}); o.Kind != Refused {
		t.Errorf("got %+v, want Refused", o)
	}
}
