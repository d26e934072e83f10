package meta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

// Up to the first commit that becomes something else because of what was dropped, the head is
// that of a machine that never drops anything; and what the other one has then, this one has
// too: at worst beside something.
func TestPrunedTwinProperty(t *testing.T) {
	t.Parallel()
	twins(t, func(w *world) pruner { return atOnce{w} })
}

// The same where their versions go later, between the commits.
func TestSweptTwinProperty(t *testing.T) {
	t.Parallel()
	twins(t, func(w *world) pruner { return inParts{w} })
}

func twins(t *testing.T, of func(*world) pruner) {
	same, other := 0, 0
	histories(t, 80, 16, func(in *world, d *dice) {
		w, whole := newUnjudged(in.t), newUnjudged(in.t)
		w.quiet = in.quiet
		if d.choose(4, "history") == 3 {
			w.historyMode()
		}
		n := 0
		var all []*author
		for _, node := range []id.Node{nodeA, nodeB, nodeC} {
			a := newAuthor(w, node, &n, "a", "b", "c")
			a.fail = w.t.Fatalf
			all = append(all, a)
		}
		for range 1 + d.choose(4, "files") {
			all[0].do(d, oneOf(d, "kind", "create", "create", "create", "mkdir"))
		}
		for len(all[0].queue) > 0 {
			all[0].send()
		}
		for _, a := range all {
			a.sync()
		}
		for d.next() {
			if d.choose(2, "prune") == 1 {
				of(w).some(d)
			}
			a := all[d.choose(len(all), "who")]
			switch d.choose(8, "what") {
			case 5, 6:
				if len(a.queue) > 0 {
					a.send()
				}
			case 7:
				a.sendAll()
				if w.differs(whole, all) { // before the sync: that forgets what this one has replaced
					other++
					return
				}
				a.sync()
			default:
				a.do(d, oneOf(d, "op", "edit", "move", "create", "delete", "edit", "move", "mkdir", "two"))
			}
			if w.differs(whole, all) {
				other++
				return
			}
		}
		for _, a := range all { // those who were away come back, and nothing is as they left it
			for len(a.queue) > 0 {
				of(w).all()
				if a.send(); w.differs(whole, all) {
					other++
					return
				}
			}
		}
		same++
	})
	t.Logf("%d histories became the same, %d not", same, other)
}

// follow applies to another world what was applied to this one, but for what was dropped.
func (w *world) follow(whole *world) {
	for _, e := range w.log {
		if e.Index <= whole.m.AppliedIndex() {
			continue
		}
		if x, err := decodeLogEntry(e.Data); err != nil {
			w.t.Fatal(err)
		} else if x.env.Node == nodeD && x.env.Sequence != 0 {
			e.Data = nil
		}
		if err := whole.m.Apply(e.Index, e.Data); err != nil {
			w.t.Fatal(err)
		}
	}
}

// differs reports whether the histories do, be it in a record alone: from then on the other one
// does not know what is proposed here. What the other world has is here all the same, at the latest when
// all that is queued has been sent: what history did not know any more is proposed as new.
func (w *world) differs(whole *world, all []*author) bool {
	w.t.Helper()
	if w.follow(whole); w.head() == whole.head() {
		return false
	}
	for _, a := range all {
		a.sendAll()
	}
	have, lost := w.live(), w.lost()
	for _, a := range all {
		for f, s := range a.dropped { // replaced since, by who had it
			if s != 0 {
				have[f.content] = ""
			}
		}
	}
	for d, p := range whole.live() {
		if _, ok := have[d]; !ok && !lost[d] {
			w.t.Fatalf("%s\n%q is missing, which is there if nothing is dropped:\n%s", w.story.String(), p, whole.headTree())
		}
	}
	return true
}

// A crash between any two batches of a prune changes nothing: the entry is applied again.
func TestPruneBrokenOff(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		w := someHistory(t, r)
		if rapid.Bool().Draw(r, "again") {
			w.pruneSome(drawn{r})
		} else {
			w.prune()
		}
		before, db := restored(t, w.db)
		before.limit = 1
		cmd := PruneCmd{Folder: w.folder, Drop: someRanges(drawn{r}, w.head().Revision)}
		w.prune(cmd.Drop...)
		breakOff(r, db, cmd, rapid.IntRange(0, 30).Draw(r, "rows"))
		v := before.View()
		gone, err := v.Dropped(w.folder)
		if err := errors.Join(err, v.Close()); err != nil {
			r.Fatal(err)
		}
		if len(gone) > 0 && len(w.dropped()) == 0 {
			r.Fatalf("%v are dropped too early", gone)
		}
		if err := before.ApplyBatch(w.log); err != nil {
			r.Fatal(err)
		}
		if got, want := dump(t, db), dump(t, w.db); !bytes.Equal(got, want) {
			r.Fatalf("the stores differ:\n%s", diffLines(got, want))
		}
	})
}

// Who keeps the machine can end it after a batch of a prune, and the next one goes on from there.
func TestPruned(t *testing.T) {
	t.Parallel()
	w := newLevel(t)
	w.commit(nodeA, put("f", Base{}, file("c0")))
	for i := range 5 {
		w.commit(nodeA, edit("f", w.head(), file(fmt.Sprint("c", i+1))))
	}
	w.must(w.do(nodeA, TagCmd{Folder: w.folder, Name: "t", Revision: 3})) // so there are two runs
	before, db := restored(t, w.db)
	w.prune(RevisionRange{1, 5})
	ended, batches := errors.New("ended"), 0
	before.Pruned = func() error { batches++; return ended }
	if err := before.ApplyBatch(w.log); !errors.Is(err, ended) || batches != 1 {
		t.Fatalf("%v after %d batches", err, batches)
	}
	if bytes.Equal(dump(t, db), dump(t, w.db)) {
		t.Fatal("all was done")
	}
	m, err := NewMachine(before.dbs, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.ApplyBatch(w.log); err != nil {
		t.Fatal(err)
	}
	if got, want := dump(t, db), dump(t, w.db); !bytes.Equal(got, want) {
		t.Errorf("the stores differ:\n%s", diffLines(got, want))
	}
}

// breakOff does some rows of a prune, each in a batch of its own.
func breakOff(r *rapid.T, db *kv.DB, c PruneCmd, rows int) {
	d := reader{db}
	s, err := d.state(c.Folder)
	if err != nil {
		r.Fatal(err)
	}
	was, now, err := d.planPrune(c, s)
	if err != nil {
		r.Fatal(err)
	}
	p := sweeper{t: newTxn(db, 1), folder: c.Folder, marker: packPruned(was, now, sweepRange{})}
	all, prefix := folderKey(keyVersion, c.Folder), folderKey(keyRevision, c.Folder)
	for _, run := range now {
		if _, ok := was.firstNew(run); !ok {
			continue
		}
		if p.it, err = db.Iter(all, kv.PrefixEnd(all)); err != nil {
			r.Fatal(err)
		}
		p.b = db.NewBatch()
		err := d.each(revisionPrefix(c.Folder, run.First), revisionPrefix(c.Folder, run.Last+2), func(k, _ []byte) error {
			if rows--; rows < 0 {
				return errStop
			}
			return p.sweepPath(id.Path(k[len(prefix)+8:]), id.Revision(binary.BigEndian.Uint64(k[len(prefix):])), run)
		})
		if err != nil && !errors.Is(err, errStop) {
			r.Fatal(err)
		}
		if err := errors.Join(p.it.Close(), p.commit()); err != nil {
			r.Fatal(err)
		}
	}
	if err := p.t.close(); err != nil {
		r.Fatal(err)
	}
}
