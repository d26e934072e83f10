package meta

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// sweep advances the deferred sweep by up to limit versions. It reports false if there was
// nothing to sweep.
func (w *world) sweep(limit uint64) bool {
	w.t.Helper()
	v := w.m.View()
	until, more, err := v.In(w.folder).Unswept(limit)
	if err := errors.Join(err, v.Close()); err != nil {
		w.t.Fatal(err)
	}
	if more {
		w.pruneBy(command.PruneCmd{SweepUntil: until})
	}
	return more
}

// A deferred sweep with any step size must leave the same rows as an immediate one, even if
// each command is interrupted and replayed.
func TestDeferredSweep(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		w := someHistory(t, r).world
		killed, db := restored(w.t, w.db)
		_, immediate := restored(w.t, w.db)
		ranges := someRanges(r, w.head().Revision)

		w.pruneBy(command.PruneCmd{Drop: ranges, DeferSweep: true})
		for limit := rapid.Uint64Range(1, 5).Draw(r, "most"); w.sweep(limit); {
		}
		tx := newTxn(immediate, 1<<20)
		s, err := reader{immediate}.state(w.folder)
		c := command.PruneCmd{Folder: w.folder, Drop: ranges}
		before, after, perr := reader{immediate}.planPrune(c, s)
		_, derr := eraser{txn: tx}.applyPrune(c, before, after)
		if err := errors.Join(err, perr, derr, tx.flush()); err != nil {
			r.Fatal(err)
		}
		w.equal("rows after a deferred sweep", rowsOf(w, w.db, "vr"), rowsOf(w, immediate, "vr"))
		w.prune(someRanges(r, w.head().Revision)...)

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
			if killed, err = NewStateMachine(killed.dbs, nil); err != nil {
				break
			}
		}
		if got, want := dump(t, db), dump(t, w.db); err != nil || !bytes.Equal(got, want) {
			r.Fatalf("the stores differ: %v\n%s", err, diffLines(got, want))
		}
	})
}

// rowsOf lists the rows whose keys start with one of the given bytes.
func rowsOf(w *world, db *kv.DB, kinds string) (out []string) {
	for _, kind := range []byte(kinds) {
		w.ok(reader{db}.prefix([]byte{kind}, func(k, v []byte) error {
			out = append(out, fmt.Sprintf("%x=%x", k, v))
			return nil
		}))
	}
	return out
}
