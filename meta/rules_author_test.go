package meta

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// author is a simulated node: a disk, what it recorded of it, and a queue of
// proposals that it has not sent. It knows nothing of what others do until it
// syncs.
type author struct {
	w      *world
	node   id.Node
	disk   map[id.Path]Entry
	base   map[id.Path]Base        // recorded, or own() of a queued change
	trees  map[id.Path]id.Sequence // its last move or deletion of a path
	queue  []CommitCmd
	next   id.Sequence
	acked  id.Sequence
	synced Base
	sent   []Outcome  // that it has not heard of
	went   []redirect // what it has heard to be elsewhere
	wrote  []id.Digest
	seen   map[id.Digest]bool
	// dropped are the files that it replaced or deleted since its last sync, and in
	// which commit.
	dropped map[droppedFile]id.Sequence
	fail    func(string, ...any)
	paths   []string // names that it uses at the top
	join    bool     // commits take in what else was changed, as long as it is elsewhere
	strict  bool     // bases are a daemon's, and a directory goes as one only where a daemon would have it so
	n       *int     // counts contents
}

type droppedFile struct {
	content id.Digest
	at      id.Path
}

func newAuthor(w *world, n id.Node, counter *int, names ...string) *author {
	return &author{w: w, node: n, disk: map[id.Path]Entry{}, base: map[id.Path]Base{}, trees: map[id.Path]id.Sequence{},
		seen: map[id.Digest]bool{}, dropped: map[droppedFile]id.Sequence{}, paths: names, n: counter}
}

// change queues a commit. Bases of what it touches become own(sequence).
func (a *author) change(changes ...Change) {
	if len(changes) == 0 {
		return
	}
	if a.strict {
		a.belowQueued(changes)
	}
	if last := len(a.queue) - 1; a.join && last >= 0 && apart(a.queue[last].Changes, changes) {
		a.queue[last].Changes = append(a.queue[last].Changes, changes...)
	} else {
		a.next++
		a.queue = append(a.queue, CommitCmd{Folder: a.w.folder, Origin: OriginEdit, Changes: changes, Acked: a.acked, Seen: a.synced})
	}
	for d, s := range a.dropped {
		if s == 0 {
			a.dropped[d] = a.next
		}
	}
	for _, c := range changes {
		if c.Op == OpMove {
			for p := range maps.Clone(a.disk) {
				if p.Within(c.Path) {
					a.base[p] = own(a.next)
				}
			}
			for p := range maps.Clone(a.base) {
				if p.Within(c.From) {
					a.base[p] = own(a.next)
				}
			}
		}
		for p := range a.base {
			if a.strict && c.Op == OpDelete && p.Below(c.Path) { // a daemon has no records there any more
				delete(a.base, p)
			}
		}
		a.base[c.Path] = own(a.next)
		if c.Op != OpPut {
			a.trees[c.Path], a.trees[c.From] = a.next, a.next
		}
	}
}

// belowQueued gives what is below a move or a deletion that is under way that one as its base, as a daemon does.
func (a *author) belowQueued(changes []Change) {
	heard := a.next - id.Sequence(len(a.queue)+len(a.sent))
	for i, c := range changes {
		for p := cmp.Or(c.From, c.Path); p != ""; p = p.Dir() {
			if s := a.trees[p]; s > max(heard, changes[i].Base.Own) {
				changes[i].Base = own(s)
			}
		}
	}
}

// apart reports whether no change of one is within, or above, what the other touches.
func apart(one, other []Change) bool {
	for _, c := range one {
		for _, d := range other {
			for _, p := range []id.Path{c.Path, c.From} {
				for _, q := range []id.Path{d.Path, d.From} {
					if p != "" && q != "" && (p.Within(q) || q.Within(p)) {
						return false
					}
				}
			}
		}
	}
	return len(other) == 1 // two name the commit that they are of
}

// under returns what the disk has within p, in byte order.
func (a *author) under(p id.Path) []id.Path {
	var out []id.Path
	for q := range a.disk {
		if q.Within(p) {
			out = append(out, q)
		}
	}
	slices.Sort(out)
	return out
}

// drop removes p from the disk, for the next change.
func (a *author) drop(p id.Path) {
	for _, q := range a.under(p) {
		a.dropped[droppedFile{a.disk[q].Content, q}] = 0
		delete(a.disk, q)
	}
}

// free draws a path that is not on the disk, in a directory that is.
func (a *author) free(t chooser) (id.Path, bool) {
	dirs := []id.Path{""}
	for _, p := range a.under("") {
		if a.disk[p].Kind == Dir {
			dirs = append(dirs, p)
		}
	}
	d := oneOf(t, "dir", dirs...)
	if d.Depth() > 3 {
		return "", false
	}
	name := oneOf(t, "name", a.paths...)
	p := d.Join(name)
	_, taken := a.disk[p]
	return p, !taken
}

func (a *author) content() Entry {
	*a.n++
	e := file(fmt.Sprint("content ", *a.n))
	a.wrote = append(a.wrote, e.Content)
	a.seen[e.Content] = true
	return e
}

// act does one random thing on the disk and queues it.
func (a *author) act(t chooser) {
	a.do(t, oneOf(t, "op", "create", "mkdir", "edit", "edit", "chmod", "delete", "move", "move", "two"))
}

// do does one kind of thing to a random path.
func (a *author) do(t chooser, op string) {
	all := a.under("")
	if op == "create" || op == "mkdir" || len(all) == 0 {
		p, ok := a.free(t)
		if !ok {
			return
		}
		e := dir()
		if op != "mkdir" {
			e = a.content()
		}
		a.disk[p] = e
		a.change(put(p, a.base[p], e))
		return
	}
	a.doAt(t, op, oneOf(t, "path", all...))
}

// doAt does one kind of thing to what is at p.
func (a *author) doAt(t chooser, op string, p id.Path) {
	e := a.disk[p]
	if a.strict && e.Kind == Dir && op != "chmod" && op != "edit" && !a.covered(p) {
		if op != "swap" {
			a.pathByPath(t, op, p)
		}
		return
	}
	if !a.whole(p) {
		return
	}
	switch op {
	case "edit":
		if e.Kind != File {
			return
		}
		n := a.content()
		n.Mode = e.Mode
		a.drop(p)
		a.disk[p] = n
		a.change(edit(p, a.base[p], n))
	case "chmod":
		if e.Kind == Symlink {
			return
		}
		e.Mode ^= 0o11
		a.disk[p] = e
		a.change(Change{Op: OpPut, Path: p, Base: a.base[p], Entry: e, Mask: FieldMode})
	case "delete":
		a.drop(p)
		a.change(del(p, a.base[p]))
	case "move":
		to, ok := a.free(t)
		if !ok || to.Within(p) {
			return
		}
		a.rename(p, to)
		a.change(mv(p, to, a.base[p]))
	case "swap": // found at once, as a daemon proposes it
		q := oneOf(t, "with", a.under("")...)
		if q.Within(p) || p.Within(q) || a.strict && a.disk[q].Kind == Dir && !a.covered(q) {
			return
		}
		const aside = "aside"
		a.rename(p, aside)
		a.rename(q, p)
		a.rename(aside, q)
		a.change(mv(p, aside, a.base[p]), mv(q, p, a.base[q]), mv(aside, q, own(a.next+1)))
	case "two": // a file replaced by a directory, or the other way round
		a.drop(p)
		if e.Kind == Dir {
			a.disk[p] = a.content()
			a.change(del(p, a.base[p]), put(p, own(a.next+1), a.disk[p]))
			return
		}
		a.disk[p], a.disk[p+"/in"] = dir(), a.content()
		a.change(put(p, a.base[p], dir()), put(p+"/in", a.base[p+"/in"], a.disk[p+"/in"]))
	default:
		a.alike(t, op, p)
	}
}

func (a *author) rename(from, to id.Path) {
	for _, q := range a.under(from) {
		a.disk[q.Rebase(from, to)] = a.disk[q]
		delete(a.disk, q)
	}
}

// sendAll proposes all queued commits.
func (a *author) sendAll() {
	for len(a.queue) > 0 {
		a.send()
	}
}

// send proposes the oldest queued commit.
func (a *author) send() {
	c := a.queue[0]
	a.queue = a.queue[1:]
	before := a.w.live()
	o := a.w.must(a.w.do(a.node, c))
	after := a.w.live()
	if !a.w.quiet {
		a.w.transcript.WriteString(formatProposal(a.node, c, o) + a.w.headTree() + "\n\n")
	}
	if o.Sequence != a.next-id.Sequence(len(a.queue)) {
		a.w.t.Fatalf("sequence %d, queue of %d to %d", o.Sequence, len(a.queue), a.next)
	}
	for d, p := range before {
		if _, ok := after[d]; !ok && !a.gave(d, p, o.Sequence) {
			a.fail("%s made the content of %q disappear, which it had not replaced or deleted\n%s", a.node.Short(), p, a.w.transcript.String())
		}
	}
	for _, ch := range c.Changes {
		d := ch.Entry.Content
		if a.w.hadBefore(ch, o) {
			continue
		}
		if _, ok := after[d]; ch.Op == OpPut && ch.Mask&FieldContent != 0 && ch.Entry.Kind == File && !ok && !a.gave(d, ch.Path, o.Sequence) && !a.w.lost()[d] {
			a.fail("what %s wrote at %q is nowhere\n%s", a.node.Short(), ch.Path, a.w.transcript.String())
		}
	}
	a.asNew(o)
	a.sent = append(a.sent, o)
}

// hadBefore reports whether ch puts what its path was in an older revision, after its base: by the design that is nothing.
func (w *world) hadBefore(ch Change, o Outcome) bool {
	i := slices.IndexFunc(o.Changes, func(x ChangeOutcome) bool { return x.Proposed == ch.Path && x.Kind == Unchanged })
	if i < 0 || o.Changes[i].Base.Revision <= ch.Base.Revision {
		return false
	}
	v := w.m.View()
	defer v.Close()
	was, _, err := v.At(w.folder, ch.Path, o.Changes[i].Base.Revision)
	return err == nil && was.Entry.SameContent(ch.Entry)
}

// asNew proposes again what is not in history, as a daemon does: its bytes count as new, and as what it
// had moved there.
func (a *author) asNew(o Outcome) {
	for _, x := range o.Changes {
		if x.Kind != Refused {
			continue
		}
		var again []Change
		for _, p := range a.under(x.Proposed) {
			if a.base[p] == own(o.Sequence) {
				again = append(again, put(p, own(o.Sequence), a.disk[p]))
			}
		}
		a.change(again...)
	}
}

// gave reports whether the author had replaced or deleted a content, up to its commit s: at p, or where
// it had no copy of it there the last one, or one with that very commit.
func (a *author) gave(d id.Digest, p id.Path, s id.Sequence) bool {
	in := a.dropped[droppedFile{d, p}]
	if in == 0 {
		for f, n := range a.dropped {
			if f.content == d && in != s && (n > in || n == s) {
				in = n
			}
		}
	}
	return in != 0 && in <= s
}

// lost are the contents that open records keep without a copy.
func (w *world) lost() map[id.Digest]bool {
	out := make(map[id.Digest]bool)
	v := w.m.View()
	defer v.Close()
	if err := v.Conflicts(w.folder, func(x Conflict) error {
		if !x.Hidden || x.State != ConflictOpen {
			return nil
		}
		s, err := v.Sides(x)
		out[s.Other.Entry.Content] = true
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
	return out
}

// liveAt are the contents of a folder's head after an entry of the log.
type liveAt struct {
	folder id.Folder
	index  uint64
	at     map[id.Digest]id.Path
}

// live are the contents at the head; not to be changed.
func (w *world) live() map[id.Digest]id.Path {
	if c := w.lastLive; c.folder == w.folder && c.index == w.index {
		return c.at
	}
	out := make(map[id.Digest]id.Path)
	w.lastLive = liveAt{w.folder, w.index, out}
	v := w.m.View()
	defer v.Close()
	if err := v.Tree(w.folder, "", ^id.Revision(0), func(x Version) error {
		if x.Entry.Kind == File {
			out[x.Entry.Content] = x.Path
		}
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	return out
}

// sync makes the disk the head. The queue must be empty.
func (a *author) sync() { a.syncTo(a.w.head()) }

func (a *author) syncTo(head Base) {
	a.acked, a.sent, a.went = a.next, nil, nil
	clear(a.disk)
	clear(a.base)
	clear(a.dropped)
	a.synced = head
	v := a.w.m.View()
	defer v.Close()
	if err := v.Tree(a.w.folder, "", head.Revision, func(x Version) error {
		a.disk[x.Path], a.base[x.Path] = x.Entry, head
		a.seen[x.Entry.Content] = true
		return nil
	}); err != nil {
		a.w.t.Fatal(err)
	}
}

func (a *author) tree() string {
	var out []string
	for _, p := range a.under("") {
		out = append(out, string(p)+": "+show(a.disk[p])+" "+a.disk[p].Content.Short())
	}
	return strings.Join(out, "\n")
}

func (w *world) headTree() string {
	b := newAuthor(w, id.Node{}, nil)
	b.sync()
	return b.tree()
}

func (w *world) conflictCount() (n int) {
	v := w.m.View()
	defer v.Close()
	if err := v.Conflicts(w.folder, func(Conflict) error { n++; return nil }); err != nil {
		w.t.Fatal(err)
	}
	return n
}
