package meta

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// renames is the rules of renames in terms of the files themselves, not of paths and
// tombstones: an author has certain files, and what it does to one concerns that one,
// wherever others have put it. All files are at the top and each writer's disk is a whole
// revision, not older than its own last one. Written from the specification, not from the code.
type renames struct {
	disks   []map[string]had // by revision, the last one is the head
	bases   []Base
	records []string // kind, and whether it was decided by rule
	last    map[int]int
	left    map[string]bool // the last file of that name was given another
	names   []string
}

// tracked is one file under all its names.
type tracked struct {
	at   string // its name, or its last one
	gone bool
	took bool // it was renamed to a name that another file had left for another
}

// had is a file as a disk had it.
type had struct {
	f *tracked
	e Entry
}

func (m *renames) head() map[string]had { return m.disks[len(m.disks)-1] }

// put places a file that is new to the head at p, or beside what is there.
func (m *renames) put(next map[string]had, node int, p string, f *tracked, e Entry, clash string) {
	if there, taken := next[p]; taken {
		if there.e == e {
			return
		}
		m.records = append(m.records, clash+" open")
		stem, _, _ := strings.Cut(p, " (")
		p = fmt.Sprintf("%s (conflict %c r%d)", stem, 'a'+rune(node), len(m.disks))
	}
	f.at, next[p] = p, had{f, e}
}

// follows reports whether what is done to the file that disk had at p goes where that is now, and
// not to what is at p: that took its place, and did not leave it a name that backups have.
func (m *renames) follows(disk, next map[string]had, p string) bool {
	f := disk[p].f
	x, taken := next[p]
	return !taken || x.f.took && (f.at == p || !strings.HasPrefix(f.at, p) || exchanged(disk, next, p))
}

// exchanged reports whether names went round: what is at p now had another on disk, what has that
// one now another again, and so on, back to p.
func exchanged(disk, next map[string]had, p string) bool {
	old := make(map[*tracked]string)
	for q, x := range disk {
		old[x.f] = q
	}
	at := old[next[p].f]
	for n := 0; at != "" && at != p && n < len(disk); n++ {
		at = old[next[at].f]
	}
	return at == p
}

// edit is a new content for the file that the disk had at p.
func (m *renames) edit(disk, next map[string]had, node int, p string, e Entry) {
	at, was := p, disk[p]
	if m.follows(disk, next, p) {
		at = was.f.at
	}
	now, there := next[at]
	switch {
	case there && now.e == was.e && (now.f == was.f || at == p):
		next[at] = had{now.f, e}
	case there && (now.f == was.f || at == p):
		m.put(next, node, at, new(tracked), e, "edit/edit")
	case there:
		m.put(next, node, at, new(tracked), e, "create/create")
	default:
		m.records = append(m.records, "edit/delete automatic")
		m.put(next, node, at, new(tracked), e, "")
	}
}

func (m *renames) remove(disk, next map[string]had, p string) {
	was := disk[p]
	now, there := next[p]
	switch {
	case there && now == was:
		now.f.gone, m.left[p] = true, false
		delete(next, p)
	case there && (was.f.at == p || !m.follows(disk, next, p)):
		m.records = append(m.records, "edit/delete automatic")
	}
}

func (m *renames) move(next map[string]had, node int, p, to string, was had) {
	f := was.f
	now, there := next[f.at]
	switch {
	case f.gone || !there || now.f != f:
		m.records = append(m.records, "edit/delete automatic")
		m.again(next, node, to, was.e)
	case f.at == p:
		delete(next, p)
		m.left[p] = true
		if over, taken := next[to]; taken && over.e == now.e {
			for _, d := range m.disks { // they are one now
				for q, x := range d {
					if x.f == f {
						d[q] = had{over.f, x.e}
					}
				}
			}
			return
		}
		m.put(next, node, to, f, now.e, "create/create")
		f.took = m.left[f.at]
	case f.at != to:
		m.records = append(m.records, "rename/rename automatic")
		if now.e != was.e {
			m.again(next, node, to, was.e)
		}
	}
}

// again puts what a renamed file was at its new name.
func (m *renames) again(next map[string]had, node int, to string, e Entry) {
	f := new(tracked)
	m.put(next, node, to, f, e, "create/create")
	f.took = m.left[f.at]
}

// swap exchanges two names in one commit, by way of another one. Files that are equal are
// what they were: nobody can tell, and history has no revision of it.
func (m *renames) swap(next map[string]had, node int, p, q string, was, other had) {
	if was.e == other.e && next[p] == was && next[q] == other {
		return
	}
	m.move(next, node, p, "aside", was)
	m.move(next, node, q, p, other)
	at := "aside"
	if _, there := next[at]; !there {
		at = was.f.at
	}
	m.move(next, node, at, q, next[at])
}

// Files that are equal change places: for the machine and the model nothing has changed, and
// what is done to one afterwards is done where it is.
func TestEqualFilesChangePlaces(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	one, two := file("one"), file("two")
	w.commit(nodeA, put("x", Base{}, one), put("y", Base{}, one))
	b := w.head()
	if o := w.from(nodeA, b, mv("x", "t", b), mv("y", "x", b), mv("t", "y", own(2))); o.Revision != 0 {
		t.Errorf("revision %d of nothing", o.Revision)
	}
	w.from(nodeA, b, edit("x", b, two))
	w.wantTree("x: two", "y: one")
	w.wantConflicts()
	x, y := had{&tracked{at: "x"}, one}, had{&tracked{at: "y"}, one}
	m, disk := &renames{left: map[string]bool{}}, map[string]had{"x": x, "y": y}
	next := maps.Clone(disk)
	m.swap(next, 0, "x", "y", x, y)
	m.edit(disk, next, 0, "x", two)
	if next["x"].e != two || next["y"].e != one || len(m.records) != 0 {
		t.Errorf("the model has %v, %q", next, m.records)
	}
}

func TestRenamesModelProperty(t *testing.T) {
	t.Parallel()
	histories(t, 800, 20, renamed("x", "y", "z"))
}

// The same where one of the names is one that backups of another have.
func TestBackupsModelProperty(t *testing.T) {
	t.Parallel()
	histories(t, 800, 20, renamed("x", "y", "x~"))
}

func renamed(names ...string) func(*world, *dice) {
	return func(w *world, d *dice) {
		m := &renames{disks: []map[string]had{{}}, bases: []Base{{}}, last: map[int]int{}, left: map[string]bool{}, names: names}
		for step := 0; d.next(); step++ {
			m.step(w, d, step)
		}
	}
}

// step does one change to both and compares them.
func (m *renames) step(w *world, d *dice, step int) {
	n := d.choose(3, "node")
	head := len(m.disks) - 1
	seen := head - d.choose(head-m.last[n]+1, "behind")
	disk, next := m.disks[seen], make(map[string]had)
	for p, x := range m.head() {
		next[p] = x
	}
	p, to := oneOf(d, "path", m.names...), oneOf(d, "to", m.names...)
	was, there := disk[p]
	_, taken := disk[to]
	e := file(fmt.Sprint("step ", step))
	var ch Change
	var more []Change
	switch op := d.choose(4, "op"); {
	case !there:
		ch = put(id.Path(p), Base{}, e)
		m.put(next, n, p, new(tracked), e, "create/create")
	case op == 0 && !taken:
		ch = mv(id.Path(p), id.Path(to), m.bases[seen])
		m.move(next, n, p, to, was)
	case op == 0 && p != to:
		b := m.bases[seen]
		ch, more = mv(id.Path(p), "aside", b), []Change{mv(id.Path(to), id.Path(p), b), mv("aside", id.Path(to), own(w.seqs[[]id.Node{nodeA, nodeB, nodeC}[n]][w.folder]+1))}
		m.swap(next, n, p, to, was, disk[to])
	case op == 1:
		ch = del(id.Path(p), m.bases[seen])
		m.remove(disk, next, p)
	default:
		ch = edit(id.Path(p), m.bases[seen], e)
		m.edit(disk, next, n, p, e)
	}
	o := w.from([]id.Node{nodeA, nodeB, nodeC}[n], m.bases[seen], append([]Change{ch}, more...)...)
	w.logf("%c at %d: %d %s %s %s\n", 'a'+rune(n), seen, ch.Op, ch.From, ch.Path, ch.Entry.Content.Short())
	if o.Revision != 0 {
		m.disks, m.bases = append(m.disks, next), append(m.bases, Base{Revision: o.Revision, Hash: o.Hash})
	}
	m.last[n] = len(m.disks) - 1 // also where others' change stood: his disk cannot be as before his own
	same, left := true, len(next)
	v := w.m.View()
	defer v.Close()
	if err := v.Tree(w.folder, "", ^id.Revision(0), func(x Version) error {
		same = same && next[string(x.Path)].e == x.Entry
		left--
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	var records []string
	if err := v.Conflicts(w.folder, func(x Conflict) error {
		state := "open"
		if x.State == ConflictAutomatic {
			state = "automatic"
		}
		records = append(records, x.Kind.String()+" "+state)
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	if got := strings.Join(records, "\n"); !same || left != 0 || got != strings.Join(m.records, "\n") {
		w.t.Fatalf("%s\nmachine: %v\n%s\nmodel: %v\n%s", w.transcript.String(), w.live(), got, next, strings.Join(m.records, "\n"))
	}
}
