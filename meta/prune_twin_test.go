package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// TestPrunedTwinProperty applies the same log with and without its prunes. If the histories
// diverge, the pruned one must still have all of the twin's content, at worst as conflict
// copies.
func TestPrunedTwinProperty(t *testing.T) {
	t.Parallel()
	checkTwins(t, func(w *world) pruner { return immediatePruner{w} })
}

// TestSweptTwinProperty is like TestPrunedTwinProperty but interleaves deferred sweeps with the
// commits.
func TestSweptTwinProperty(t *testing.T) {
	t.Parallel()
	checkTwins(t, func(w *world) pruner { return deferredPruner{w} })
}

func checkTwins(t *testing.T, newPruner func(*world) pruner) {
	same, diverged := 0, 0
	histories(t, 80, 16, func(in *world, d *dice) {
		w, twin := newUncheckedWorld(in.t), newUncheckedWorld(in.t)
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
				newPruner(w).some(d)
			}
			a := all[d.choose(len(all), "who")]
			switch d.choose(8, "what") {
			case 5, 6:
				if len(a.queue) > 0 {
					a.send()
				}
			case 7:
				a.sendAll()
				if w.divergedFrom(twin, all) { // sync would clear the author's record of replaced content
					diverged++
					return
				}
				a.sync()
			default:
				a.do(d, oneOf(d, "op", "edit", "move", "create", "delete", "edit", "move", "mkdir", "two"))
			}
			if w.divergedFrom(twin, all) {
				diverged++
				return
			}
		}
		for _, a := range all { // send the remaining queues with as much pruned as possible
			for len(a.queue) > 0 {
				newPruner(w).all()
				if a.send(); w.divergedFrom(twin, all) {
					diverged++
					return
				}
			}
		}
		same++
	})
	t.Logf("%d histories matched their twin, %d diverged", same, diverged)
}

// replayInto applies w's new log entries to twin, omitting prunes.
func (w *world) replayInto(twin *world) {
	for _, e := range w.log {
		if e.Index <= twin.m.AppliedIndex() {
			continue
		}
		if x, err := decodeLogEntry(e.Data); err != nil {
			w.t.Fatal(err)
		} else if x.env.Node == nodeD && x.env.Sequence != 0 {
			e.Data = nil
		}
		if err := twin.m.Apply(e.Index, e.Data); err != nil {
			w.t.Fatal(err)
		}
	}
}

// divergedFrom reports whether w's head hash differs from twin's, after which the two cannot
// share proposals. If so, it sends all queued changes and checks that w has not lost any
// content that twin has.
func (w *world) divergedFrom(twin *world, all []*author) bool {
	w.t.Helper()
	if w.replayInto(twin); w.head() == twin.head() {
		return false
	}
	for _, a := range all {
		a.sendAll()
	}
	have, lost := w.live(), w.lost()
	for _, a := range all {
		for f, s := range a.dropped { // content that an author has knowingly replaced
			if s != 0 {
				have[f.content] = ""
			}
		}
	}
	for d, p := range twin.live() {
		if _, ok := have[d]; !ok && !lost[d] {
			w.t.Fatalf("%s\ncontent of %q was lost by pruning; the unpruned tree is:\n%s", w.transcript.String(), p, twin.headTree())
		}
	}
	return true
}
