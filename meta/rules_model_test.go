package meta

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// model is the conflict rules in plain maps, without a store or parents: every path is
// at the top. Moves go to names that never were, by somebody who has seen the head, and
// nobody who has not seen a move names what was moved (see stale): what is modelled of
// them is where records go. It is written from the specification, not from the code.
type model struct {
	rev     int
	paths   map[string][]modelVersion // oldest first
	records []*modelRecord
	history bool                   // conflicts=history
	rolled  string                 // the path of the last rollback
	sent    map[int][]modelOutcome // by node, outcomes in the order of sequences
	bases   []Base                 // by revision
	drops   prunedSet
}

type modelVersion struct {
	rev    int
	e      Entry // Absent for a tombstone
	node   int
	loser  bool   // a conflict copy, or built on one
	merged bool   // holds content that its author had not seen
	hidden bool   // no disk has it
	from   string // moved from there
	to     string // of a tombstone: moved to there
	back   int    // of a rollback: 1 and its target
}

// live is what the disks have of it.
func (v modelVersion) live() Entry {
	if v.hidden {
		return Entry{}
	}
	return v.e
}

// modelOutcome is what own(sequence) of one path stands for.
type modelOutcome struct {
	proposed, path string
	base           int  // -1: none
	head           int  // the revision after the proposal
	record         int  // by which it went elsewhere, counted from 1
	lacks          bool // its author has nothing by the name
	told           bool // it did not go as proposed
	deleted        bool
}

func (m *model) newest(p string) (modelVersion, bool) {
	v := m.paths[p]
	if len(v) == 0 {
		return modelVersion{}, false
	}
	return v[len(v)-1], true
}

func (m *model) at(p string, rev int) (out modelVersion) {
	for i, v := range m.paths[p] {
		if v.rev > rev {
			break
		}
		if out = v; m.gone(p, i) {
			out = modelVersion{}
		}
	}
	return out
}

// own reports whether v is what a node has made as he has it, by its name.
func (v modelVersion) own(node int) bool {
	return v.rev != 0 && v.node == node && !v.loser && !v.merged
}

// resolve returns what a node has by the name p: its path, base (-1 is none) and the revision since which it is there.
func (m *model) resolve(node int, p string, b Base) modelOutcome {
	if b.Own == 0 {
		return modelOutcome{path: p, base: cmp.Or(int(b.Revision), -1), head: int(b.Revision), lacks: b.IsNone()}
	}
	o := m.sent[node][b.Own-1]
	if o.proposed != p {
		v := m.at(p, o.head)
		o = modelOutcome{path: p, base: o.head, head: o.head, lacks: v.live().Kind == Absent || !v.own(node)}
	}
	if o.lacks && o.deleted && !slices.ContainsFunc(m.records, func(r *modelRecord) bool { return r.state == "open" && (r.path == o.path || r.copy == o.path) }) {
		o.path = p // he has deleted his copy, and its record has ended
	}
	if o.path == p {
		o.record = 0
	}
	if o.lacks {
		o.base = o.head
	}
	if o.base <= 0 { // the empty folder is no base
		o.base, o.lacks = -1, true
	}
	return o
}

// hasTwice reports whether a node has h, which is at p, by another name than ch has for it. seen is what the commit says of his disk.
func (m *model) hasTwice(node int, ch Change, p string, h modelVersion, seen int) bool {
	if p == string(ch.Path) && ch.Base.Own == 0 {
		return false
	}
	last := map[string]modelOutcome{}
	for _, o := range slices.Backward(m.sent[node]) {
		if seen != 0 && o.head != 0 && o.head <= seen {
			break
		}
		if _, ok := last[o.proposed]; ok || !o.told {
			continue
		}
		if last[o.proposed] = o; o.proposed != string(ch.Path) && o.path == p && !o.lacks && !o.deleted && o.base >= h.rev {
			return true
		}
	}
	return p != string(ch.Path) && h.own(node) && h.rev > max(seen, last[p].head)
}

// apply does a commit of one change.
func (m *model) apply(node int, ch Change) {
	r, name := m.resolve(node, string(ch.Path), ch.Base), string(ch.Path)
	p, loser := r.path, r.path != name
	h, _ := m.newest(p)
	// Nothing hidden is in the way of a directory, which is on every disk that has it.
	lost := h.hidden && loser && (ch.Op == OpDelete || ch.Entry.Kind != Dir)
	if !lost {
		h.e = h.live()
	}
	var was Entry
	if !r.lacks {
		was = m.at(p, r.base).e
	}
	known := !r.lacks && h.rev <= r.base || r.base >= 0 && !loser && h.own(node) && h.rev > r.head
	if h.e.Kind == Absent {
		if known || r.lacks || m.at(p, r.base).hidden {
			was = Entry{}
		}
		known = was.Kind == Absent && h.rev <= r.base
	}
	seen := 0
	if m.at(name, int(ch.Base.Revision)).e.Kind == Dir && ch.Entry.Kind != Dir { // see world.commit
		seen = int(ch.Base.Revision)
	}
	twice := h.e.Kind != Absent && !lost && m.hasTwice(node, ch, p, h, seen)
	o := modelOutcome{proposed: name, path: p, base: m.rev, record: r.record, told: true, deleted: ch.Op == OpDelete}
	records := len(m.records)
	write := func(q string, v modelVersion) {
		m.rev++
		v.rev, v.node = m.rev, node
		var again *modelRecord
		if lost && q == p {
			v.hidden = true
			again = m.reopened(r.record, p, v.e)
		}
		m.paths[q] = append(m.paths[q], v)
		o.path, o.base = q, m.rev
		o.told = q != name || len(m.records) != records || ch.Op == OpPut && h.e.Kind != Absent && !known
		m.settle(q)
		if again != nil {
			m.records = append(m.records, again)
			o.record = len(m.records)
		}
	}
	switch {
	case ch.Op == OpPut:
		m.put(node, r, was, known, h, ch, &o, func(q string, v modelVersion) {
			if twice && q == p && !v.e.SameContent(h.e) { // his other one stays
				m.clash(node, p, Entry{}, h, ch, write)
				o.record = len(m.records)
				return
			}
			write(q, v)
		})
	case h.e.Kind == Absent || h.hidden:
		o.lacks = r.lacks || !h.hidden
	case twice:
		o.path, o.lacks = name, true
	case known || h.e.Kind == Dir && was.Kind == Dir:
		write(p, modelVersion{})
		o.lacks = true
	default:
		if !r.lacks && m.at(p, r.base).live().Kind != Absent {
			m.automatic(p)
		}
		o.base, o.lacks, o.record = r.base, r.lacks, 0
	}
	o.head = m.rev
	m.sent[node] = append(m.sent[node], o)
}

func (m *model) put(node int, r modelOutcome, was Entry, known bool, h modelVersion, ch Change, o *modelOutcome, write func(string, modelVersion)) {
	p, base, loser := r.path, r.base, r.path != string(ch.Path)
	none := base < 0 || r.lacks && h.e.Kind != Absent // he knew nothing of what is there
	lost := h.hidden && loser
	content0 := func(v modelVersion) Entry {
		if lost {
			return v.e
		}
		return v.live()
	}
	mix := func(mask Fields) Entry {
		if ch.Entry.Kind != h.e.Kind {
			return ch.Entry
		}
		out := h.e
		if mask&FieldContent != 0 {
			out.Content, out.Size, out.Target = ch.Entry.Content, ch.Entry.Size, ch.Entry.Target
		}
		if mask&FieldMode != 0 {
			out.Mode = ch.Entry.Mode
		}
		if mask&FieldMTime != 0 {
			out.MTime = ch.Entry.MTime
		}
		return out
	}
	set := func(e Entry, unseen bool) {
		if e != h.e {
			write(p, modelVersion{e: e, loser: loser, merged: unseen})
		}
	}
	mask := ch.Mask
	if none {
		was = Entry{}
	}
	from := was
	if known {
		from = h.e
	}
	if !from.SameContent(ch.Entry) {
		mask |= FieldContent
	}
	content := mask&FieldContent != 0
	if !known && !none && !(content && h.e.SameContent(ch.Entry)) {
		for i := len(m.paths[p]) - 1; i >= 0; i-- {
			v := m.paths[p][i]
			attributes := content || (mask&FieldMode == 0 || v.e.Mode == ch.Entry.Mode) && (mask&FieldMTime == 0 || v.e.MTime == ch.Entry.MTime)
			other := v.node == node && !v.own(node) && v.back == 0 && v.e.Kind != Dir && !loser && h.e.Kind == Absent // his, by another name
			if v.rev > base && !m.gone(p, i) && content0(v).SameContent(ch.Entry) && attributes && !other {
				o.base = v.rev
				return
			}
		}
	}
	switch {
	case h.e.Kind == Absent:
		if !known && base >= 0 && was.Kind != Absent {
			m.automatic(p)
		}
		write(p, modelVersion{e: ch.Entry, loser: loser})
	case known:
		if ch.Entry.Kind == h.e.Kind || mask&FieldContent != 0 {
			set(mix(mask), false)
		}
	case h.e.Kind == Dir && ch.Entry.Kind == Dir:
		if !none {
			set(mix(mask), false)
		}
	case h.e.SameContent(ch.Entry):
		if none {
			break
		}
		mask &^= FieldContent
		if ch.Mask&FieldContent != 0 || !was.SameContent(ch.Entry) {
			if h.e.Mode != was.Mode {
				mask &^= FieldMode
			}
			if h.e.MTime != was.MTime {
				mask &^= FieldMTime
			}
		}
		set(mix(mask), false)
	case mask&FieldContent == 0:
		if h.e.Kind == ch.Entry.Kind {
			set(mix(mask), true)
		}
		o.base = base
	case was.Kind != Absent && was.SameContent(h.e):
		set(mix(mask), false)
	default:
		for i := len(m.paths[p]) - 1; i >= 0; i-- {
			if v := m.paths[p][i]; none && !loser && v.rev > base && !m.gone(p, i) && content0(v).SameContent(ch.Entry) {
				o.base = v.rev
				return
			}
		}
		m.clash(node, p, was, h, ch, write)
		o.record = len(m.records)
	}
}

func (m *model) clash(node int, p string, was Entry, h modelVersion, ch Change, write func(string, modelVersion)) {
	kind := "edit/edit"
	if was.Kind == Absent {
		kind = "create/create"
	}
	if h.e.Kind != ch.Entry.Kind {
		kind = "kind"
	}
	stem, _, _ := strings.Cut(p, " (")
	q := fmt.Sprintf("%s (conflict %s r%d)", stem, string('a'+rune(node)), m.rev+1)
	hidden := m.history && ch.Entry.Kind != Dir
	write(q, modelVersion{e: ch.Entry, loser: true, hidden: hidden})
	m.records = append(m.records, &modelRecord{kind: kind, path: p, copy: q, hidden: hidden, was: ch.Entry, state: "open"})
}

func (m *model) tree() string {
	var out []string
	for p := range m.paths {
		if v, _ := m.newest(p); v.live().Kind != Absent {
			out = append(out, fmt.Sprintf("%s: %s %d", p, show(v.e), v.e.MTime))
		}
	}
	slices.Sort(out)
	return strings.Join(out, "\n")
}

// The state machine does what the model says, for any number of histories: see histories.
func TestModelProperty(t *testing.T) {
	t.Parallel()
	histories(t, 1200, 25, func(w *world, d *dice) { modelled(w, d, false) })
}

func modelled(w *world, d *dice, prunes bool) {
	nodes := []id.Node{nodeA, nodeB, nodeC}
	m := &model{paths: map[string][]modelVersion{}, sent: map[int][]modelOutcome{}, bases: []Base{{}}}
	names := []string{"x", "y"}
	if m.history = d.choose(2, "history") == 1; m.history {
		w.historyMode()
	}
	for step := 0; d.next(); step++ {
		if prunes && d.choose(2, "prune") == 1 {
			w.pruned(d, m)
		}
		n := d.choose(3, "node")
		ch := Change{Op: OpPut, Path: id.Path(oneOf(d, "path", names...))}
		switch d.choose(4, "base") {
		case 1, 2:
			if m.rev > 0 {
				ch.Base = m.bases[1+d.choose(m.rev, "revision")]
			}
		case 3:
			if k := len(m.sent[n]); k > 0 {
				ch.Base = own(id.Sequence(1 + d.choose(k, "own")))
			}
		}
		switch d.choose(10, "op") {
		case 8, 9:
			ch.Op = OpDelete
		case 7:
			ch.Entry = Entry{Kind: Dir, Mode: uint32(0o700 + d.choose(2, "mode"))}
		default:
			ch.Entry = contents[d.choose(len(contents), "content")]
			if ch.Entry.Kind == File {
				ch.Entry.Mode += uint32(d.choose(2, "mode"))
				ch.Entry.MTime = int64(step*10 + n)
			}
		}
		if ch.Op == OpPut {
			ch.Mask = oneOf(d, "mask", FieldsAll, FieldContent|FieldMTime, FieldMode)
		}
		o := w.modelStep(d, m, nodes, n, ch)
		if o.Revision != 0 {
			m.bases = append(m.bases, Base{Revision: o.Revision, Hash: o.Hash})
		}
		for p := range m.paths {
			if !slices.Contains(names, p) {
				names = append(names, p)
			}
		}
		slices.Sort(names)
		if len(m.bases) != m.rev+1 || !w.agrees(m) {
			w.t.Fatalf("%s\nrevision %s, model %d\nmachine:\n%s\nmodel:\n%s", w.transcript.String(), w.head().Revision, m.rev, w.fullTree(), m.tree())
		}
	}
	var lines []string
	for _, x := range m.records {
		lines = append(lines, x.String())
	}
	if got, want := w.recordLines(), strings.Join(lines, "\n"); got != want {
		w.t.Fatalf("%s\nrecords:\n%s\nmodel:\n%s", w.transcript.String(), got, want)
	}
}

// contents are a few files, and links.
var contents = []Entry{file("c0"), file("c1"), file("c2"), file("c3"), link("l0"), link("l1")}

// agrees reports whether the head is what the model has.
func (w *world) agrees(m *model) bool {
	left := 0
	for p := range m.paths {
		if v, _ := m.newest(p); v.live().Kind != Absent {
			left++
		}
	}
	same := true
	v := w.m.View()
	defer v.Close()
	if err := v.Tree(w.folder, "", ^id.Revision(0), func(x Version) error {
		is, _ := m.newest(string(x.Path))
		same = same && is.live() == x.Entry
		left--
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	return same && left == 0
}

func (w *world) fullTree() string {
	v := w.m.View()
	defer v.Close()
	var out []string
	if err := v.Tree(w.folder, "", ^id.Revision(0), func(x Version) error {
		out = append(out, fmt.Sprintf("%s: %s %d", x.Path, show(x.Entry), x.Entry.MTime))
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	slices.Sort(out)
	return strings.Join(out, "\n")
}

func (w *world) recordLines() string {
	v := w.m.View()
	defer v.Close()
	var out []string
	if err := v.Conflicts(w.folder, func(c Conflict) error {
		line := strings.TrimSpace(fmt.Sprintf("%s %s %s", c.Kind, c.Path, c.CopyPath))
		out = append(out, strings.TrimSpace(line+" "+c.State.String()+" "+c.Resolution))
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	return strings.Join(out, "\n")
}
