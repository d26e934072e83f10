package meta

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Who deletes a directory, in which others have made something, and then makes a file of its name has a file in the
// place of that directory: where they have moved that meanwhile, the file is beside it, in one commit or in two.
func TestFileForADeletedDirectoryThatWasMoved(t *testing.T) {
	t.Parallel()
	for _, made := range []bool{false, true} { // they had made the directory anew
		w := newWorld(t)
		w.commit(nodeA, put("b", Base{}, dir()))
		b := w.head()
		if made {
			w.from(nodeA, b, del("b", b))
			w.from(nodeA, w.head(), put("b", w.head(), dir()))
		}
		w.from(nodeA, w.head(), put("b/in", Base{}, file("one")))
		w.from(nodeC, b, del("b", b))
		w.from(nodeA, w.head(), mv("b", "a", w.head()))
		w.from(nodeC, b, put("b", own(1), file("two")))
		beside := id.Path(fmt.Sprintf("a (conflict c r%d)", w.head().Revision))
		w.wantTree("a: /", string(beside)+": two", "a/in: one")
	}
}

// What both have deleted is nowhere: a directory that he makes of its name is not where others had moved it, nor one with his own there.
func TestMadeAnewWhereBothHadDeleted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")))
	b := w.head()
	w.from(nodeA, b, mv("a", "c", b))
	w.from(nodeA, w.head(), del("c", w.head()))
	w.from(nodeC, b, del("a", b))
	w.from(nodeC, b, put("c", Base{}, dir()))
	w.from(nodeC, b, put("a", own(1), dir()))
	w.from(nodeC, b, del("a", own(3)), put("a", own(4), link("x")))
	w.wantTree("a: -> x", "c: /")
}

// alike does one kind of thing as programs and daemons do it.
func (a *author) alike(t chooser, op string, p id.Path) {
	switch op {
	case "hear":
		a.hear()
	case "bring":
		a.hear()
		a.bring(t)
	case "chain":
		a.chain(t, p)
	default:
		a.replace(t, op, p)
	}
}

// chain renames p, and another file to its name, at once.
func (a *author) chain(t chooser, p id.Path) {
	q := oneOf(t, "with", a.under("")...)
	to, ok := a.free(t)
	if !ok || a.disk[p].Kind != File || a.disk[q].Kind != File || p == q {
		return
	}
	a.rename(p, to)
	a.rename(q, p)
	a.change(mv(p, to, a.base[p]), mv(q, p, a.base[q]))
}

// replace puts something of another kind, or another file, into the place of p, as a daemon proposes what programs do:
// a link made over it (ln -sf), or p itself renamed over what is at another path, which is a deletion and a
// put where that is no file.
func (a *author) replace(t chooser, op string, p id.Path) {
	e, to := a.disk[p], p
	if op == "over" {
		if to = oneOf(t, "over", a.under("")...); e.Kind == Dir || a.disk[to].Kind == Dir || to == p {
			return
		}
	} else {
		*a.n++
		e = link(fmt.Sprint("to ", *a.n))
	}
	var changes []Change
	if op == "over" {
		a.drop(p)
		changes = append(changes, del(p, a.base[p]))
		if e.Kind == File {
			e = a.content() // edited before it was renamed
		}
	}
	base := a.base[to]
	if a.disk[to].Kind == Dir {
		changes = append(changes, del(to, base))
		base = own(a.next + 1)
	}
	a.drop(to)
	a.disk[to] = e
	a.change(append(changes, put(to, base, e))...)
}

// hear takes what became of the proposals that were sent, as a daemon does before it brings what others did: what
// went as it said is of a revision from now on, and what did not keeps its sequence.
func (a *author) hear() {
	for _, o := range a.sent {
		special := make(map[id.Path]ChangeOutcome)
		for _, x := range o.Changes {
			special[x.Proposed] = x
			if x.Path != "" && x.Path != x.Proposed {
				a.went = append(a.went, redirect{x.Proposed, x.Path})
			}
		}
		for p, b := range a.base {
			if b != own(o.Sequence) {
				continue
			}
			now := Base{Revision: o.Revision, Hash: o.Hash}
			for q := p; q != ""; q = q.Dir() {
				x, ok := special[q]
				if !ok {
					continue
				}
				moved := x.Path != "" && x.Path != q || x.BasePath != "" && x.BasePath != q
				if moved || q != p && (x.Kind == Dropped || x.Kind == Unchanged || x.Kind == Merged && a.isOthers(p, o.Revision)) || x.Kind == Refused {
					now = Base{}
				} else if q == p {
					now = x.Base
				}
				break
			}
			if _, there := a.disk[p]; !there {
				delete(a.base, p)
			} else if now.Revision != 0 {
				a.base[p] = now
			}
		}
	}
	a.sent, a.acked = nil, a.next-id.Sequence(len(a.queue))
	for _, b := range a.base {
		if b.Own != 0 {
			a.acked = min(a.acked, b.Own-1)
		}
	}
}

// isOthers reports whether a revision has another entry at p than the disk.
func (a *author) isOthers(p id.Path, r id.Revision) bool {
	v := a.w.m.View()
	defer v.Close()
	is, _, err := v.At(a.w.folder, p, r)
	if err != nil {
		a.w.t.Fatal(err)
	}
	return is.Entry.Kind != Absent && is.Entry != a.disk[p]
}

// bring takes some of what others did, as a daemon does while the rest is still to come: commits stay whole, and so
// does what they have in common.
func (a *author) bring(t chooser) {
	v := a.w.m.View()
	defer v.Close()
	links, head := map[id.Path]id.Path{}, a.w.head()
	var find func(p id.Path) id.Path
	find = func(p id.Path) id.Path {
		for p.Dir() != "" {
			p = p.Dir()
		}
		if q, ok := links[p]; ok && q != p {
			return find(q)
		}
		return p
	}
	for r := a.synced.Revision + 1; r <= head.Revision; r++ {
		first := id.Path("")
		if err := v.Changes(a.w.folder, r, func(x Version) error {
			for _, p := range []id.Path{x.Path, x.From, x.To} {
				if first == "" {
					first = p
				}
				if p != "" {
					links[find(p)] = find(first)
				}
			}
			return nil
		}); err != nil {
			a.w.t.Fatal(err)
		}
	}
	for _, x := range a.went {
		links[find(x.To)] = find(x.From)
	}
	from := find(id.Path(oneOf(t, "from", a.paths...)))
	for p, b := range a.base {
		if b.Own != 0 && find(p) == from {
			return // it has something under way there
		}
	}
	had := map[id.Path]Entry{}
	for p := range a.disk {
		if find(p) == from {
			had[p] = a.disk[p]
			delete(a.disk, p)
			delete(a.base, p)
		}
	}
	defer func() { // a move of its directory brings back what others have deleted since all of the disk was level: as his own
		for p, e := range had {
			if _, live := a.w.live()[e.Content]; e.Kind == File && !live {
				a.dropped[droppedFile{e.Content, p}] = 1
			}
		}
	}()
	if err := v.Tree(a.w.folder, "", head.Revision, func(x Version) error {
		if find(x.Path) == from {
			a.disk[x.Path], a.base[x.Path] = x.Entry, a.w.at(x.Revision)
		}
		return nil
	}); err != nil {
		a.w.t.Fatal(err)
	}
}

// whole reports whether p can be moved or deleted as one: a directory can whose newest changes its author has all
// seen up to one revision, which is the base then.
func (a *author) whole(p id.Path) bool {
	if a.disk[p].Kind != Dir {
		return true
	}
	for q, b := range a.base {
		if b.Own == 0 && b.Revision > a.synced.Revision && q.Within(p) {
			return false
		}
	}
	if a.base[p].Own == 0 {
		a.base[p] = a.synced
	}
	return true
}

// He makes a link of a directory that others have moved and deleted: his other one, which is where it was last, stays.
func TestLinkForTheEmptyOneOfTwoDirectories(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, mv("a", "c", b))
	w.from(nodeB, w.head(), del("c", w.head()))
	w.from(nodeA, b, put("c", Base{}, dir()), put("a/a", Base{}, dir()))
	w.from(nodeA, b, del("a", b), put("a", own(3), link("x")))
	w.wantTree("a: -> x", "c: /", "c/a: /")
}

// A directory that others had moved and deleted was made again for what its user put into it. He makes a link of it.
func TestLinkForADirectoryThatWasMadeAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, dir()))
	b := w.head()
	w.from(nodeB, b, mv("a", "c", b))
	w.from(nodeB, w.head(), del("c", w.head()))
	w.from(nodeA, b, put("a/a", Base{}, dir()))
	w.from(nodeA, b, rm("a/a", own(2)), put("a", b, link("x")))
	w.wantTree("c: -> x")
}
