package meta

import (
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// A writer alone never makes a conflict, however long its queue.
func TestAloneProperty(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		w := newUncheckedWorld(t)
		n := 0
		a := newAuthor(w, nodeA, &n, "a", "b", "c")
		a.fail, a.join = r.Fatalf, rapid.Bool().Draw(r, "join")
		prunes := rapid.Bool().Draw(r, "prunes")
		for range rapid.IntRange(1, 12).Draw(r, "rounds") {
			if prunes {
				w.pruneSome(rapidChooser{r})
			}
			for range rapid.IntRange(1, 6).Draw(r, "acts") {
				a.act(rapidChooser{r})
			}
			for i := rapid.IntRange(0, len(a.queue)).Draw(r, "sends"); i > 0; i-- {
				a.send()
				if prunes {
					w.pruneAll()
				}
			}
			if len(a.queue) == 0 {
				if got, want := w.headTree(), a.tree(); got != want {
					r.Fatalf("head:\n%s\ndisk:\n%s", got, want)
				}
				if rapid.Bool().Draw(r, "sync") {
					a.sync()
				}
			}
		}
		a.sendAll()
		if got, want := w.headTree(), a.tree(); got != want {
			r.Fatalf("head:\n%s\ndisk:\n%s", got, want)
		}
		if n := w.conflictCount(); n != 0 {
			r.Fatalf("%d conflicts of one writer alone", n)
		}
		w.checkInvariants()
	})
}

// Several writers: nothing that was written is missing in history, and the head
// is a tree. Writers who keep to names of their own make no conflict.
func TestTogetherProperty(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		w := newUncheckedWorld(t)
		if rapid.Bool().Draw(r, "history") {
			w.historyMode()
		}
		n := 0
		apart, join := rapid.Bool().Draw(r, "apart"), rapid.Bool().Draw(r, "join")
		var all []*author
		for i, node := range []id.Node{nodeA, nodeB, nodeC} {
			a := newAuthor(w, node, &n, "a", "b")
			a.fail, a.join = r.Fatalf, join
			if apart {
				a.paths = []string{string('k' + rune(i)), string('p' + rune(i))}
			}
			all = append(all, a)
		}
		for range rapid.IntRange(1, 25).Draw(r, "steps") {
			a := all[rapid.IntRange(0, len(all)-1).Draw(r, "who")]
			switch rapid.IntRange(0, 5).Draw(r, "what") {
			case 0, 1, 2:
				if apart {
					a.actApart(rapidChooser{r})
				} else {
					a.act(rapidChooser{r})
				}
			case 3:
				if len(a.queue) > 0 {
					a.send()
				}
			case 4:
				a.sendAll()
				a.sync()
			case 5:
				if len(a.queue) == 0 && w.resolveSome(r, a.node) {
					a.next++
				}
			}
		}
		have := make(map[id.Digest]bool)
		for _, a := range all {
			a.sendAll()
		}
		v := w.m.View()
		defer v.Close()
		head, err := v.Head(w.folder)
		if err != nil {
			t.Fatal(err)
		}
		for rev := id.Revision(1); rev <= head.Revision; rev++ {
			if err := v.Changes(w.folder, rev, func(x Version) error { have[x.Entry.Content], have[x.Lost.Content] = true, true; return nil }); err != nil {
				t.Fatal(err)
			}
		}
		for _, a := range all {
			for _, c := range a.wrote {
				if !have[c] {
					r.Fatalf("%s is lost", c.Short())
				}
			}
		}
		if apart && w.conflictCount() != 0 {
			r.Fatalf("conflicts of writers apart")
		}
		w.checkInvariants()
	})
}

// actApart is act without a directory of somebody else's.
func (a *author) actApart(t chooser) {
	mine := maps.Clone(a.disk)
	for p := range mine {
		if !slices.Contains(a.paths, p.First()) {
			delete(a.disk, p)
		}
	}
	a.act(t)
	for p, e := range mine {
		if !slices.Contains(a.paths, p.First()) {
			a.disk[p] = e
		}
	}
}
