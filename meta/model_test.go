package meta

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// model is the conflict rules in plain maps, without a store or parents: every path is
// at the top. Moves go to names that never were, by somebody who has seen the head, and
// nobody who has not seen a move names what was moved (see stale): what is modelled of
// them is where records go. It is written from DESIGN.md, not from the code.
type model struct {
	rev     int
	paths   map[string][]modelVersion // oldest first
	records []*modelRecord
	history bool                   // conflicts=history
	rolled  string                 // the path of the last rollback
	sent    map[int][]modelOutcome // by node, outcomes in the order of sequences
	bases   []Base                 // by revision
	drops   dropped
	dirs    []modelDir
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
	by     string // what its author calls it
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
	base           int         // -1: none
	head           int         // the revision after the proposal
	record         int         // by which it went elsewhere, counted from 1
	how            OutcomeKind // Accepted: as it was proposed; Unchanged: a put that came to nothing where it said; else 0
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

// resolve returns path and base, and the record that the path comes from; base -1 is none.
func (m *model) resolve(node int, p string, b Base) (path string, base int, loser bool, record int) {
	switch {
	case b.Own == 0 && b.Revision == 0:
		return p, -1, false, 0
	case b.Own == 0:
		return p, int(b.Revision), false, 0
	}
	o := m.sent[node][b.Own-1]
	if o.proposed == p {
		if o.path != p {
			record = o.record
		}
		if o.base <= 0 {
			return o.path, -1, o.path != p, record // the empty folder is no base
		}
		return o.path, o.base, o.path != p, record
	}
	if v := m.at(p, o.head); v.live().Kind != Absent && v.rev != o.head && (v.node != node || v.loser || v.merged) {
		return p, -1, false, 0
	}
	if o.head == 0 {
		return p, -1, false, 0
	}
	return p, o.head, false, 0
}

// apply does a commit of one change and returns the revision it made, 0 for none.
func (m *model) apply(node int, ch Change) {
	p, base, loser, record := m.resolve(node, string(ch.Path), ch.Base)
	h, _ := m.newest(p)
	// Nothing hidden is in the way of a directory, which is on every disk that has it.
	lost := h.hidden && loser && (ch.Op == OpDelete || ch.Entry.Kind != Dir)
	if !lost {
		h.e = h.live()
	}
	// What the author has there under another name is no version of what it names.
	foreign := h.e.Kind != Absent && p != string(ch.Path) && h.node == node && !h.loser && !h.merged && h.by != string(ch.Path) &&
		!(h.e.Kind == Dir && m.hasBy(node, p, string(ch.Path)))
	known := !foreign && (h.rev == 0 || base >= 0 && (h.rev <= base || h.node == node && !h.loser && !h.merged))
	o := modelOutcome{proposed: string(ch.Path), path: p, base: m.rev, record: record}
	write := func(q string, v modelVersion) {
		m.rev++
		v.rev, v.node, v.by = m.rev, node, string(ch.Path)
		var again *modelRecord
		if lost && q == p {
			v.hidden = true
			again = m.reopened(record, p, v.e)
		}
		m.paths[q] = append(m.paths[q], v)
		o.path, o.base = q, m.rev
		if known && q == string(ch.Path) {
			o.how = Accepted
		}
		m.settle(q)
		if again != nil {
			m.records = append(m.records, again)
			o.record = len(m.records)
		}
	}
	if ch.Entry.Kind != Dir {
		m.sees(node, string(ch.Path), ch.Base)
	}
	twice := h.e.Kind == Dir && m.hasElsewhere(node, ch, p, base)
	defer func() { m.nameDir(node, string(ch.Path), o.path, ch.Op == OpPut && ch.Entry.Kind == Dir) }()
	if ch.Op == OpDelete {
		switch {
		case h.e.Kind == Absent || h.hidden:
		case twice:
			o.base = base
		case foreign && h.e.Kind == Dir:
			o.path, o.base = string(ch.Path), -1 // others deleted what it names, too: what is there is another
		case known:
			write(p, modelVersion{})
		default:
			was := Entry{}
			if base >= 0 {
				was = m.at(p, base).live()
			}
			his := ch.Base.Own != 0 && base >= 0 && (h.node == node && !h.merged || m.hasBy(node, p, string(ch.Path)))
			if h.e.Kind == Dir && (was.Kind == Dir || his) {
				write(p, modelVersion{})
				break
			}
			if was.Kind != Absent {
				m.automatic(p)
			}
			o.base = base
		}
		o.head = m.rev
		m.sent[node] = append(m.sent[node], o)
		return
	}
	if foreign {
		if !h.e.SameContent(ch.Entry) && !(h.e.Kind == Dir && ch.Entry.Kind == Dir) {
			m.clash(node, p, Entry{}, h, ch, write)
			o.record = len(m.records)
		}
	} else {
		rev := m.rev
		m.put(node, p, base, known, loser, h, ch, &o, func(q string, v modelVersion) {
			if twice && q == p && v.e.Kind != Dir { // his other directory stays
				m.clash(node, p, Entry{}, h, ch, write)
				o.record = len(m.records)
				return
			}
			write(q, v)
		})
		if m.rev == rev && p == string(ch.Path) {
			o.how = Unchanged
		}
	}
	o.head = m.rev
	m.sent[node] = append(m.sent[node], o)
}

func (m *model) put(node int, p string, base int, known, loser bool, h modelVersion, ch Change, o *modelOutcome, write func(string, modelVersion)) {
	lost := h.hidden && loser
	content0 := func(v modelVersion) Entry {
		if lost {
			return v.e
		}
		return v.live()
	}
	var was Entry
	if base >= 0 {
		was = m.at(p, base).e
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
	from := was
	if known {
		from = h.e
	}
	if !from.SameContent(ch.Entry) {
		mask |= FieldContent
	}
	content := mask&FieldContent != 0
	if !known && base >= 0 && !(content && h.e.SameContent(ch.Entry)) {
		for i := len(m.paths[p]) - 1; i >= 0; i-- {
			v := m.paths[p][i]
			attributes := content || (mask&FieldMode == 0 || v.e.Mode == ch.Entry.Mode) && (mask&FieldMTime == 0 || v.e.MTime == ch.Entry.MTime)
			if v.rev > base && !m.gone(p, i) && content0(v).SameContent(ch.Entry) && attributes {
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
		if base >= 0 {
			set(mix(mask), false)
		}
	case h.e.SameContent(ch.Entry):
		if base < 0 {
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
			if v := m.paths[p][i]; base < 0 && !m.gone(p, i) && content0(v).SameContent(ch.Entry) {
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
			w.t.Fatalf("%s\nrevision %s, model %d\nmachine:\n%s\nmodel:\n%s", w.story.String(), w.head().Revision, m.rev, w.fullTree(), m.tree())
		}
	}
	var lines []string
	for _, x := range m.records {
		lines = append(lines, x.String())
	}
	if got, want := w.recordLines(), strings.Join(lines, "\n"); got != want {
		w.t.Fatalf("%s\nrecords:\n%s\nmodel:\n%s", w.story.String(), got, want)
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
