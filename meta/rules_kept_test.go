package meta

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// What somebody wrote stays at the head, or with an open record where losers make no
// copies, until somebody who had it on his disk replaces or deletes it there (G3, G4).
// The authors have few names, long queues and old bases, and their commits arrive in any
// order. author.send looks after each commit, at what it took from the head and at what
// it brought.
func TestKeptProperty(t *testing.T) {
	t.Parallel()
	histories(t, 2000, 16, kept("edit", "move", "create", "delete", "edit", "move", "mkdir", "chmod", "two"))
}

// The same where names change places.
func TestKeptSwapsProperty(t *testing.T) {
	t.Parallel()
	histories(t, 1000, 16, kept("swap", "edit", "move", "create", "delete", "swap"))
}

func kept(ops ...string) func(*world, *dice) {
	return func(w *world, d *dice) { keepTogether(w, d, ops, nil) }
}

// The same where revisions are dropped all the time, those too that queued changes were
// made from.
func TestKeptPrunedProperty(t *testing.T) {
	t.Parallel()
	histories(t, 400, 16, func(w *world, d *dice) {
		keepTogether(w, d, []string{"edit", "move", "create", "delete", "edit", "move", "mkdir", "chmod", "two", "swap"}, immediatePruner{w})
	})
}

// The same where their versions go later, between the commits.
func TestKeptSweptProperty(t *testing.T) {
	t.Parallel()
	histories(t, 400, 16, func(w *world, d *dice) {
		keepTogether(w, d, []string{"edit", "move", "create", "delete", "edit", "move", "mkdir", "chmod", "two", "swap"}, deferredPruner{w})
		w.finishSweep()
	})
}

func keepTogether(w *world, d *dice, ops []string, prunes pruner) {
	if d.choose(4, "history") == 3 {
		w.historyMode()
	}
	n := 0
	var all []*author
	join, check := d.choose(2, "join") == 1, d.choose(8, "check") == 7
	for _, node := range []id.Node{nodeA, nodeB, nodeC} {
		a := newAuthor(w, node, &n, "a", "b", "c")
		a.fail, a.join = w.t.Fatalf, join
		all = append(all, a)
	}
	for range d.choose(4, "files") {
		all[0].do(d, oneOf(d, "kind", "create", "create", "create", "mkdir"))
	}
	for len(all[0].queue) > 0 {
		all[0].send()
	}
	for _, a := range all {
		a.sync()
	}
	for d.next() {
		if prunes != nil && d.choose(2, "prune") == 1 {
			prunes.some(d)
		}
		a := all[d.choose(len(all), "who")]
		switch d.choose(8, "what") {
		case 6:
			if len(a.queue) > 0 {
				a.send()
			}
		case 7:
			a.sendAll()
			a.sync()
		default:
			a.do(d, oneOf(d, "op", ops...))
		}
	}
	for _, a := range all {
		for len(a.queue) > 0 {
			a.send()
			if prunes != nil {
				prunes.all()
			}
		}
	}
	if check {
		w.checkInvariants()
	}
}

// What others wrote moves along with a directory that its author renames there and back, and is
// not what he replaces: he had deleted the version before, and makes a new file of that name.
func TestMadeAnewInWhatCameBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	b := w.head()
	w.commit(nodeA, edit("d/f", b, file("two")))
	w.from(nodeB, b, del("d/f", b))
	w.from(nodeB, b, mv("d", "e", b))
	w.from(nodeB, b, mv("e", "d", own(2)))
	w.from(nodeB, b, put("d/f", own(2), file("three")))
	w.wantTree("d: /", "d/f: two", "d/f (conflict b r5): three")
}
