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

// pruner drops a few revisions of a world, or all that can be.
type pruner interface {
	some(d chooser)
	all()
}

// atOnce has their versions go with them.
type atOnce struct{ w *world }

func (p atOnce) some(d chooser) { p.w.pruneSome(d) }
func (p atOnce) all()           { p.w.pruneAll() }

// inParts mostly leaves their versions for later, and has a few of those go each time.
type inParts struct{ w *world }

func (p inParts) some(d chooser) {
	p.drop(PruneCmd{Drop: someRanges(d, p.w.head().Revision), Later: d.choose(4, "at once") != 3}, uint64(d.choose(6, "swept")))
}

func (p inParts) all() {
	head := p.w.head().Revision
	p.drop(PruneCmd{Drop: []RevisionRange{{1, head}}, Later: true}, uint64(head)%8)
}

func (p inParts) drop(c PruneCmd, most uint64) {
	defer p.w.keptStay()()
	if p.w.pruneBy(c); most > 0 {
		p.w.sweep(most)
	}
	p.w.openSides() // they can be read
}

// sweep looks at so many of the versions that were left for later. False: there were none.
func (w *world) sweep(most uint64) bool {
	w.t.Helper()
	v := w.m.View()
	until, more, err := v.Unswept(w.folder, most)
	if err := errors.Join(err, v.Close()); err != nil {
		w.t.Fatal(err)
	}
	if more {
		w.pruneBy(PruneCmd{Until: until})
	}
	return more
}

// sweptClean sweeps to the end: then each version is shown by a revision that is kept.
func (w *world) sweptClean() {
	w.t.Helper()
	defer w.keptStay()()
	for w.sweep(3) {
	}
	if got, want := w.contents(nil), w.contents(map[id.Folder][]RevisionRange{w.folder: nil}); !slices.Equal(got, want) {
		w.t.Fatalf("%s\nwith %v dropped there is\n%q\nand should be\n%q", w.story.String(), w.dropped(), got, want)
	}
	w.openSides()
}

// someHistory is a world in which somebody has worked.
func someHistory(t *testing.T, r *rapid.T) *world {
	w := newUnjudged(t)
	n := 0
	a := newAuthor(w, nodeA, &n, "a", "b", "c")
	a.fail = r.Fatalf
	for range rapid.IntRange(2, 30).Draw(r, "acts") {
		a.act(drawn{r})
	}
	a.sendAll()
	return w
}

// A prune in parts of any size leaves the versions, and their marks, that it leaves at once; also where each
// command is cut short after any batch, and applied again.
func TestPruneInParts(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		w := someHistory(t, r)
		w.pruneSome(drawn{r})
		killed, db := restored(t, w.db)
		_, whole := restored(t, w.db)
		ranges := someRanges(drawn{r}, w.head().Revision)

		w.pruneBy(PruneCmd{Drop: ranges, Later: true})
		for most := rapid.Uint64Range(1, 5).Draw(r, "most"); w.sweep(most); {
		}
		tx := newTxn(whole, 1<<20)
		s, err := reader{whole}.state(w.folder)
		c := PruneCmd{Folder: w.folder, Drop: ranges}
		was, now, perr := reader{whole}.planPrune(c, s)
		_, derr := tx.applyPrune(c, was, now)
		if err := errors.Join(err, perr, derr, tx.close()); err != nil {
			r.Fatal(err)
		}
		for _, kind := range []byte{keyVersion, keyRevision} {
			if got, want := rowsOf(r, w.db, kind), rowsOf(r, whole, kind); !slices.Equal(got, want) {
				r.Fatalf("in parts there is\n%q\nand at once\n%q", got, want)
			}
		}

		ended := errors.New("ended")
		for {
			left := rapid.IntRange(1, 3).Draw(r, "batches")
			killed.limit, killed.Pruned = 1, func() error {
				if left--; left == 0 {
					return ended
				}
				return nil
			}
			if err = killed.ApplyBatch(w.log); !errors.Is(err, ended) {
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

// rowsOf lists the rows of a kind.
func rowsOf(r *rapid.T, db *kv.DB, kind byte) (out []string) {
	if err := (reader{db}).prefix([]byte{kind}, func(k, v []byte) error {
		out = append(out, string(k)+"="+string(v))
		return nil
	}); err != nil {
		r.Fatal(err)
	}
	return out
}

// Where a member may not know of sweeps there are none, and a place that no path can be is refused.
func TestSweepIsRefused(t *testing.T) {
	t.Parallel()
	w := newUnjudged(t)
	w.must(w.do(nodeA, FeatureCmd{Level: LevelPrune}))
	w.commit(nodeA, put("f", Base{}, file("c0")))
	w.commit(nodeA, edit("f", w.head(), file("c1")))
	for _, c := range []PruneCmd{{Drop: []RevisionRange{{1, 1}}, Later: true}, {Until: Position{Revision: 2}}} {
		c.Folder = w.folder
		if o := w.do(nodeA, c); o.Kind != Refused || o.Reason != ReasonUnsupported {
			t.Errorf("%+v: %+v", c, o)
		}
	}
	w.must(w.do(nodeA, FeatureCmd{Level: LevelSweep}))
	if o := w.do(nodeA, PruneCmd{Folder: w.folder, Until: Position{2, id.Path(strings.Repeat("x", id.MaxPath+1))}}); o.Kind != Refused {
		t.Errorf("%+v", o)
	}
}
