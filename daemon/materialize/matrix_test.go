package materialize

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// change is what a commit does in one case of the matrix.
type change struct {
	name      string
	old, want map[id.Path]meta.Entry
	moves     map[id.Path]id.Path
	paths     []id.Path // where the user gets in its way
}

const padding = "................................................................" // room for the user's texts

// changes are one for each pair of kinds, and the moves.
func changes(s *store) (out []change) {
	type tree = map[id.Path]meta.Entry
	f := func(text string) meta.Entry { return s.file(text+padding, 0o644, 1000) }
	g := func(text string) meta.Entry { return s.file(text+padding, 0o600, 2000) }
	kinds := func(f func(string) meta.Entry, mode uint32, text string) map[string]tree {
		return map[string]tree{
			"nothing": {}, "file": {"d/p": f(text)}, "symlink": {"d/p": linkEntry(text)},
			"directory": {"d/p": dirEntry(mode), "d/p/c": f(text + "c")}, "empty directory": {"d/p": dirEntry(mode)},
		}
	}
	with := func(t tree) tree {
		t = maps.Clone(t)
		t["d"] = dirEntry(0o755)
		return t
	}
	olds, news := kinds(f, 0o755, "old"), kinds(g, 0o700, "new")
	for _, from := range slices.Sorted(maps.Keys(olds)) {
		for _, to := range slices.Sorted(maps.Keys(news)) {
			if from == "nothing" && to == "nothing" {
				continue
			}
			out = append(out, change{name: from + " to " + to, old: with(olds[from]), want: with(news[to]), paths: []id.Path{"d/p"}})
		}
		if from == "nothing" {
			continue
		}
		// What is at from moves to s/q, where there is nothing, a file or a directory.
		for _, at := range []string{"nothing", "file", "empty directory"} {
			a, b := with(olds[from]), tree{"d": dirEntry(0o755), "s": dirEntry(0o755)}
			a["s"] = b["s"]
			moves := map[id.Path]id.Path{}
			for p, e := range olds[from] {
				b[p.Rebase("d/p", "s/q")] = e
				moves[p.Rebase("d/p", "s/q")] = p
			}
			if e, ok := olds[at]["d/p"]; ok {
				a["s/q"] = e
			}
			out = append(out, change{name: "move " + from + " onto " + at, old: a, want: b, moves: moves, paths: []id.Path{"d/p", "s/q"}})
		}
	}
	a, b := with(tree{"d/p": f("one"), "d/q": f("two")}), with(tree{"d/p": f("two"), "d/q": f("one")})
	out = append(out, change{"swap", a, b, map[id.Path]id.Path{"d/p": "d/q", "d/q": "d/p"}, []id.Path{"d/p", "d/q"}})
	a, b = with(tree{"d/p": f("one")}), with(tree{"d/p": s.file("one"+padding, 0o755, 1500)})
	out = append(out, change{"attributes", a, b, nil, []id.Path{"d/p"}})
	big := strings.Repeat("b", bigFile)
	out = append(out, change{"big file", with(tree{"d/p": f("small")}), with(tree{"d/p": f(big)}), nil, []id.Path{"d/p"}})
	return out
}

// event is what the user does at the nth time that a window is open.
type event struct {
	window string
	nth    int
	deed   string
	path   id.Path
}

func (e event) String() string {
	return fmt.Sprintf("%s %s at %s %d", e.deed, e.path, strings.TrimPrefix(e.window, "materialize/"), e.nth)
}

// race is one case of the matrix.
type race struct {
	system string
	change change
	hold   string
	events []event
}

// short keeps what a failure says readable.
func short(s string) string { return strings.ReplaceAll(s, strings.Repeat("b", 1000), "") }

func (r race) String() string {
	return fmt.Sprintf("%s, %s, %s: %v", r.system, r.change.name, r.hold, r.events)
}

// leases reports whether the system tells of who has a file open for writing.
func (r race) leases() bool { return !strings.HasSuffix(r.system, "without exchange and leases") }

func (r race) has(window, deed string) bool {
	return slices.ContainsFunc(r.events, func(e event) bool { return e.window == "materialize/"+window && e.deed == deed })
}

// matrix runs races one after the other, for failpoints are the process's.
type matrix struct {
	t     *testing.T
	names []string
	hit   map[string]int // windows in which the user did something
	store *store

	stride       int // one case of so many is run
	weight       int // of those of a change that takes long
	races, cases int

	parts, part, of int               // of so many parts, one of so many is run
	disks, others   int               // after a kill, and those of them that are unlike all before
	known           map[string][]seen // disks after a kill, by their looks, and what the next start came to there
}

// ways are how another program has the file; see holds.
var ways []string

// newMatrix runs one of so many cases, unless the long form is asked for, and one part of
// them if LOCKSTEP_PART says so.
func newMatrix(t *testing.T, stride int) *matrix {
	if longTests() {
		stride = 1
	}
	if v, err := strconv.Atoi(os.Getenv("LOCKSTEP_STRIDE")); err == nil {
		stride = v
	}
	m := &matrix{t: t, names: windows(t), hit: map[string]int{}, store: newStore(), stride: stride, weight: 1, part: 1, of: 1}
	if v := os.Getenv("LOCKSTEP_PART"); v != "" {
		if _, err := fmt.Sscanf(v, "%d/%d", &m.part, &m.of); err != nil || m.part < 1 || m.part > m.of {
			t.Fatalf("LOCKSTEP_PART=%s: want I/N, from 1/N to N/N", v)
		}
	}
	return m
}

// mine reports whether the next change, on the next system, belongs to this run.
func (m *matrix) mine() bool {
	m.parts++
	return m.parts%m.of == m.part%m.of
}

// systems make a folder and a person's view of it.
var systems = map[string]func(t testing.TB, s *store) (*world, disk){
	"mem":                             inMem("mem"),
	"mem without exchange and leases": inMem("mem without exchange and leases"),
}

func inMem(name string) func(t testing.TB, s *store) (*world, disk) {
	return func(t testing.TB, s *store) (*world, disk) {
		m := memfs.New(memories[name])
		d := memDisk(t, m.Root())
		return onDisk(t, s, d, &world{mem: m, fs: m}), d
	}
}

// memDisk is the disk of a person in memory, where outside is a directory that no change
// concerns.
func memDisk(t testing.TB, m *memfs.FS) disk {
	if err := errors.Join(m.Mkdir("out", 0o755), m.Mkdir("out/p", 0o755), m.Mkdir("out/q", 0o755)); err != nil {
		t.Fatal(err)
	}
	return memView(m)
}

func memView(m *memfs.FS) disk {
	return disk{
		in: m, out: m, prefix: "out", target: "out", wait: func() {}, ready: func() {}, done: func() {},
		open:   func(p id.Path) (writer, error) { return m.OpenWriter(p) },
		moveTo: func(p id.Path, name string) error { return m.Rename(p, id.Path("out").Join(name), vfs.NoReplace) },
	}
}

// onDisk completes a world that a person shares.
func onDisk(t testing.TB, s *store, d disk, w *world) *world {
	s.clock = time.Now()
	w.t, w.user, w.store = t, d.in, s
	w.must(d.in.Mkdir(reserved, 0o755))
	w.restart()
	return w
}

// seen is a window that was open.
type seen struct {
	window string
	nth    int
}

// arm has the events happen, and also called in each window, and returns what was open.
func (m *matrix) arm(u *person, events []event, also func(seen)) *[]seen {
	var mu sync.Mutex
	var all []seen
	count := map[string]int{}
	for _, name := range m.names {
		failpoint.Set(name, func() error {
			mu.Lock()
			defer mu.Unlock()
			count[name]++
			all = append(all, seen{name, count[name]})
			for _, e := range events {
				if e.window == name && e.nth == count[name] {
					m.hit[name]++
					u.half = u.half || name == "materialize/mode-set"
					u.does(e.deed, e.path)
				}
			}
			if also != nil {
				also(seen{name, count[name]})
			}
			return nil
		})
	}
	return &all
}

// run has a race, and returns the windows that were open.
func (m *matrix) run(r race) []seen {
	m.races++
	t := labelled{m.t, r.String()}
	m.store.forgets()
	w, d := systems[r.system](t, m.store)
	defer d.done()
	u := &person{disk: d, t: t}
	items := w.starts(r.change)
	u.outside = u.outTree()
	u.first = w.stat(r.change.paths[0]).Ino
	u.holds(r.hold, r.change.paths[0])
	open := m.arm(u, r.events, nil)
	defer failpoint.Reset()
	s, err := w.x.Stage(context.Background(), items)
	w.must(err)
	res := w.commit(s)
	if r.leases() { // what his programs have open or mapped has to wait for them
		u.ready()
		w.advance(2 * time.Minute)
		_, err := w.x.Sweep(context.Background())
		w.must(err)
	}
	u.ends()
	w.sweeps()
	failpoint.Reset()
	u.ends()
	w.sweeps()
	// A mode that is set twice is the user's to lose, and so is one in these windows, as
	// DESIGN.md says.
	u.check(w.returned, len(r.events) == 1 && !r.has("before-set", "chmod") && !r.has("before-rmdir", "chmod"))
	if !r.has("placed", "write behind the mtime") { // as DESIGN.md says
		w.told(res)
	}
	w.converges(r.change.want)
	return *open
}

// starts puts what a change begins with on the disk, and returns its items.
func (w *world) starts(c change) []Item {
	w.t.Helper()
	for _, p := range (&model{entries: c.old}).paths(false) {
		w.make(p, c.old[p])
	}
	return w.diff(c.old, c.want, c.moves)
}

// sweeps until nothing is kept any more.
func (w *world) sweeps() {
	w.t.Helper()
	for range 4 {
		w.advance(2 * time.Minute)
		out, err := w.x.Sweep(context.Background())
		w.must(err)
		if out.Waiting == 0 {
			return
		}
	}
	w.t.Errorf("files are still kept")
}

// told checks that what is recorded hides nothing that the user did.
func (w *world) told(res map[id.Path]Result) {
	w.t.Helper()
	got := tree(w.t, w.user)
	for p, r := range res {
		st := w.stat(p)
		if r.State == Done && !r.Dirty && st.Same(r.Stat) {
			if want := w.wanted(map[id.Path]meta.Entry{p: r.Want})[p]; got[p] != want {
				w.t.Errorf("%q is recorded as %q and is %q", p, want, got[p])
			}
		}
		if r.State != Done && st.Same(r.Expect) {
			if was := w.wanted(map[id.Path]meta.Entry{p: r.Was})[p]; got[p] != was {
				w.t.Errorf("%q (%v) was recorded as %q and is %q", p, r.State, was, got[p])
			}
		}
		if r.State == Failed {
			w.t.Errorf("%q failed: %v", p, r.Err)
		}
	}
}

// converges brings what is wanted again, once the user's changes are known.
func (w *world) converges(want map[id.Path]meta.Entry) {
	w.t.Helper()
	now := map[id.Path]meta.Entry{}
	walk(w.t, w.user, "", func(p id.Path, st vfs.Stat) {
		if p.Within(reserved) {
			return
		}
		switch st.Kind {
		case vfs.Dir:
			now[p] = dirEntry(st.Mode)
		case vfs.Symlink:
			target, err := w.user.Readlink(p)
			w.must(err)
			now[p] = linkEntry(target)
		default:
			now[p] = w.file(content(w.t, w.user, p), st.Mode, st.MTime)
		}
	})
	w.allDone(w.run(w.diff(now, want, nil)))
	sameTree(w.t, tree(w.t, w.user), w.wanted(want))
	w.clean()
}

// holds has another program hold the file at p.
func (u *person) holds(how string, p id.Path) {
	if how == "" || how == "nobody" {
		return
	}
	last, err := u.hold(how, p)
	if err != nil {
		u.t.Fatal(err)
	}
	text, at := u.next()
	if how == "writing" || how == "mapped" {
		u.wrote(p, text)
	}
	end := sync.OnceFunc(func() { last(text, at) })
	u.late = append(u.late, end)
	if strings.HasSuffix(how, "lease") {
		u.held = end // his other programs would wait for it
	}
}

// again are what a user does a second time in the same race, while what he did before is
// being put right.
var again = []string{"open, write later", "write behind the mtime", "replace", "delete", "away", "chmod", "child", "parent out", "parent a symlink"}

// afterwards are the windows in which a file that was at the path may lie in Lockstep's directory.
var afterwards = []string{
	"materialize/exchanged", "materialize/displaced", "materialize/before-keep", "materialize/moved-aside", "materialize/placed",
	"materialize/before-sync", "materialize/before-record", "materialize/recorded", "materialize/before-drop",
}

// firsts are what the user may do first in a window.
func (r race) firsts(w seen) (out []event) {
	for _, deed := range slices.Sorted(maps.Keys(deeds)) {
		for _, p := range r.change.paths {
			out = append(out, event{w.window, w.nth, deed, p})
		}
	}
	if r.leases() && r.change.old[r.change.paths[0]].Kind == meta.File && slices.Contains(afterwards, w.window) {
		for _, deed := range writings {
			out = append(out, event{w.window, w.nth, deed, displaced})
		}
	}
	return out
}

// all has the user do everything in every window of one change, and again in those that
// only his deeds open.
func (m *matrix) all(r race) {
	base := m.run(r)
	for _, w := range base {
		for _, first := range r.firsts(w) {
			if !m.turn() {
				continue
			}
			at := first.path
			if at == displaced {
				at = r.change.paths[0]
			}
			r.events = []event{first}
			for _, next := range m.run(r) {
				if slices.Contains(base, next) {
					continue
				}
				for _, deed := range again {
					if m.cases++; m.cases%max(1, m.stride/10) == 0 {
						r.events = []event{first, {next.window, next.nth, deed, at}}
						m.run(r)
					}
				}
			}
		}
	}
}

// turn reports whether the next case is not left out of a short run.
func (m *matrix) turn() bool {
	m.cases++
	return m.cases%(m.stride*m.weight) == 0
}

// TestB03Windows has the user do everything in every window between a look at the disk and
// its change.
func TestB03Windows(t *testing.T) {
	m := newMatrix(t, 151)
	for _, c := range append(changes(m.store), readOnly(m.store)...) {
		if m.weight = 1; c.name == "big file" && m.stride > 1 {
			m.weight = 20
		}
		for _, system := range slices.Sorted(maps.Keys(systems)) {
			if m.mine() {
				m.all(race{system: system, change: c})
			}
			if c.old[c.paths[0]].Kind != meta.File || strings.HasPrefix(system, "mem") {
				continue
			}
			for _, hold := range ways {
				if m.mine() {
					m.all(race{system: system, change: c, hold: hold})
				}
			}
		}
	}
	m.tells()
}

// tells what was run.
func (m *matrix) tells() {
	m.t.Logf("%d races of %d, part %d of %d", m.races, m.cases, m.part, m.of)
	for _, name := range m.names {
		m.t.Logf("%-36s %d", name, m.hit[name])
	}
}
