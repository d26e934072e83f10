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
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A change is the transition that a commit makes in one case of the matrix.
type change struct {
	name      string
	old, want map[id.Path]entry.Entry
	move      *Move     // if set, it makes the whole change
	paths     []id.Path // paths that the user acts on
}

const padding = "................................................................" // room for the user's texts

// changes returns a change for each pair of entry kinds, plus moves and special cases.
func changes(s *store) (out []change) {
	type tree = map[id.Path]entry.Entry
	f := func(text string) entry.Entry { return s.file(text+padding, 0o644, 1000) }
	g := func(text string) entry.Entry { return s.file(text+padding, 0o600, 2000) }
	kinds := func(f func(string) entry.Entry, mode uint32, text string) map[string]tree {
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
		a, b := with(olds[from]), with(tree{"s": dirEntry(0o755)})
		a["s"] = b["s"]
		for p, e := range olds[from] {
			b[p.Rebase("d/p", "s/q")] = e
		}
		out = append(out, change{"move " + from, a, b, &Move{From: "d/p", To: "s/q"}, []id.Path{"d/p", "s/q"}})
	}
	a, b := with(tree{"d/p": f("one")}), with(tree{"d/p": s.file("one"+padding, 0o755, 1500)})
	out = append(out, change{"attributes", a, b, nil, []id.Path{"d/p"}})
	big := strings.Repeat("b", bigFile)
	out = append(out, change{"big file", with(tree{"d/p": f("small")}), with(tree{"d/p": f(big)}), nil, []id.Path{"d/p"}})
	return out
}

// An event is a user action that runs the nth time a window is reached.
type event struct {
	window string
	nth    int
	action string
	path   id.Path
}

func (e event) String() string {
	return fmt.Sprintf("%s %s at %s %d", e.action, e.path, strings.TrimPrefix(e.window, "materialize/"), e.nth)
}

// race is one case of the matrix.
type race struct {
	system   string
	change   change
	openMode string
	events   []event
}

// abbreviate strips the content of big files from a failure message.
func abbreviate(s string) string { return strings.ReplaceAll(s, strings.Repeat("b", 1000), "") }

func (r race) String() string {
	return fmt.Sprintf("%s, %s, %s: %v", r.system, r.change.name, r.openMode, r.events)
}

// hasLeases reports whether the filesystem of r supports leases.
func (r race) hasLeases() bool { return !strings.HasSuffix(r.system, "without exchange and leases") }

func (r race) has(window, action string) bool {
	return slices.ContainsFunc(r.events, func(e event) bool { return e.window == "materialize/"+window && e.action == action })
}

// matrix runs combinations of filesystem, change, window and user action. A window is the gap
// between checking a path and modifying it, and is identified by a failpoint. Failpoints are
// global, so matrix tests cannot run in parallel.
type matrix struct {
	t       *testing.T
	windows []string
	hit     map[string]int // number of user actions run in each window
	store   *store

	stride       int // one in stride cases is run
	weight       int // multiplies stride for slow changes
	races, cases int

	groups, shard, shards int                // sharding state; see inShard
	images, distinct      int                // numbers of kill images
	known                 map[string][]visit // windows that recovery reached, by image fingerprint
}

// openModes lists the keys of vfstest.OpenModes on platforms that have them.
var openModes []string

// newMatrix returns a matrix that runs one in stride cases. LOCKSTEP_LONG=1 runs all cases,
// LOCKSTEP_STRIDE=N overrides the stride, and LOCKSTEP_PART=I/N selects shard I of N.
func newMatrix(t *testing.T, stride int) *matrix {
	if longTests() {
		stride = 1
	}
	if v, err := strconv.Atoi(os.Getenv("LOCKSTEP_STRIDE")); err == nil {
		stride = v
	}
	m := &matrix{t: t, windows: windows(t), hit: map[string]int{}, store: newStore(), stride: stride, weight: 1, shard: 1, shards: 1}
	if v := os.Getenv("LOCKSTEP_PART"); v != "" {
		if _, err := fmt.Sscanf(v, "%d/%d", &m.shard, &m.shards); err != nil || m.shard < 1 || m.shard > m.shards {
			t.Fatalf("LOCKSTEP_PART=%s: want I/N, from 1/N to N/N", v)
		}
	}
	return m
}

// inShard reports whether the next group of cases belongs to the selected shard.
func (m *matrix) inShard() bool {
	m.groups++
	return m.groups%m.shards == m.shard%m.shards
}

// systems maps each filesystem under test to a constructor for a fixture and the user's view of
// it.
var systems = map[string]func(t testing.TB, s *store) (*fixture, disk){
	"mem":                             inMem("mem"),
	"mem without exchange and leases": inMem("mem without exchange and leases"),
}

func inMem(name string) func(t testing.TB, s *store) (*fixture, disk) {
	return func(t testing.TB, s *store) (*fixture, disk) {
		m := memfs.New(memSystems[name])
		d := memDisk(t, m.Root())
		return initFixture(t, s, d, &fixture{mem: m, fs: m}), d
	}
}

// memDisk returns the user's view of m. The directory "out" represents everything outside the
// folder.
func memDisk(t testing.TB, m *memfs.FS) disk {
	if err := errors.Join(m.Mkdir("out", 0o755), m.Mkdir("out/p", 0o755), m.Mkdir("out/q", 0o755)); err != nil {
		t.Fatal(err)
	}
	return memView(m)
}

func memView(m *memfs.FS) disk {
	return disk{
		in: m, out: m, prefix: "out", target: "out", wait: func() {}, ready: func() {}, cleanup: func() {},
		open:        func(p id.Path) (writer, error) { return m.OpenWriter(p) },
		moveOutside: func(p id.Path, name string) error { return m.Rename(p, id.Path("out").Join(name), vfs.NoReplace) },
	}
}

// initFixture finishes setting up fx on the disk d.
func initFixture(t testing.TB, s *store, d disk, fx *fixture) *fixture {
	s.clock = time.Now()
	fx.t, fx.user, fx.store = t, d.in, s
	fx.must(d.in.Mkdir(reserved, 0o755))
	fx.restart()
	return fx
}

// A visit identifies the nth time that a window was reached.
type visit struct {
	window string
	nth    int
}

// setFailpoints schedules events and, if onVisit is not nil, calls it in every window. Visits
// are appended to the returned slice as they occur.
func (m *matrix) setFailpoints(u *simUser, events []event, onVisit func(visit)) *[]visit {
	var mu sync.Mutex
	var all []visit
	count := map[string]int{}
	for _, name := range m.windows {
		failpoint.Set(name, func() error {
			mu.Lock()
			defer mu.Unlock()
			count[name]++
			all = append(all, visit{name, count[name]})
			for _, e := range events {
				if e.window == name && e.nth == count[name] {
					m.hit[name]++
					u.ignoreModes = u.ignoreModes || name == "materialize/mode-set"
					u.perform(e.action, e.path)
				}
			}
			if onVisit != nil {
				onVisit(visit{name, count[name]})
			}
			return nil
		})
	}
	return &all
}

// run runs and checks one race, and returns the windows that it reached.
func (m *matrix) run(r race) []visit {
	m.races++
	t := labelled{m.t, r.String()}
	m.store.resetCalls()
	w, d := systems[r.system](t, m.store)
	defer d.cleanup()
	u := &simUser{disk: d, t: t}
	apply := w.prepare(r.change)
	u.outside = u.outsideTree()
	u.originalIno = w.stat(r.change.paths[0]).Ino
	u.keepOpen(r.openMode, r.change.paths[0])
	visited := m.setFailpoints(u, r.events, nil)
	defer failpoint.Reset()
	res := apply()
	if r.hasLeases() { // Sweep must leave files alone while they are open or mapped.
		u.ready()
		w.advance(2 * time.Minute)
		_, err := w.x.Sweep(context.Background())
		w.must(err)
	}
	u.finish()
	w.sweepAll()
	failpoint.Reset()
	u.finish()
	w.sweepAll()
	// Skip the mode check if a second action may have overridden the mode, and in the windows
	// that the package comment lists as limitations.
	u.check(w.reingested, len(r.events) == 1 && !r.has("before-set", "chmod") && !r.has("before-rmdir", "chmod"))
	if !r.has("placed", "write preserving mtime") { // This is also a documented limitation.
		w.checkResults(res)
	}
	w.checkConverges(r.change.want)
	return *visited
}

// prepare creates the initial tree of c and returns a function that applies c.
func (fx *fixture) prepare(c change) func() map[id.Path]itemResult {
	fx.t.Helper()
	for _, p := range (&model{entries: c.old}).paths(false) {
		fx.create(p, c.old[p])
	}
	if c.move == nil {
		items := fx.diff(c.old, c.want)
		return func() map[id.Path]itemResult { return fx.run(items) }
	}
	m := Move{From: c.move.From, To: c.move.To, Expect: fx.stat(c.move.From)}
	return func() map[id.Path]itemResult {
		var r itemResult
		fx.must(fx.x.Move([]Move{m}, func(all []Result) error { r.Result = all[0]; return nil }))
		if r.Item = (&Item{Want: c.want[m.To], Was: c.old[m.From], Expect: m.Expect}); r.State != Done {
			return map[id.Path]itemResult{m.From: r}
		}
		return map[id.Path]itemResult{m.To: r}
	}
}

// sweepAll sweeps until no displaced files remain.
func (fx *fixture) sweepAll() {
	fx.t.Helper()
	for range 4 {
		fx.advance(2 * time.Minute)
		out, err := fx.x.Sweep(context.Background())
		fx.must(err)
		if out.Waiting == 0 {
			return
		}
	}
	fx.t.Errorf("displaced files remain after repeated sweeps")
}

// checkResults checks that no item failed and that no recorded stat hides a change by the user.
func (fx *fixture) checkResults(res map[id.Path]itemResult) {
	fx.t.Helper()
	got := tree(fx.t, fx.user)
	for p, r := range res {
		st := fx.stat(p)
		if r.State == Done && !r.Rescan && st.Same(r.Stat) {
			if want := fx.treeOf(map[id.Path]entry.Entry{p: r.Want})[p]; got[p] != want {
				fx.t.Errorf("%q is recorded as %q, but the disk has %q", p, want, got[p])
			}
		}
		if r.State != Done && st.Same(r.Expect) {
			if was := fx.treeOf(map[id.Path]entry.Entry{p: r.Was})[p]; got[p] != was {
				fx.t.Errorf("%q (%v) is still recorded as %q, but the disk has %q", p, r.State, was, got[p])
			}
		}
		if r.State == Blocked {
			fx.t.Errorf("%q failed: %v", p, r.Err)
		}
	}
}

// checkConverges rescans the disk and checks that a second commit produces want.
func (fx *fixture) checkConverges(want map[id.Path]entry.Entry) {
	fx.t.Helper()
	now := map[id.Path]entry.Entry{}
	walk(fx.t, fx.user, "", func(p id.Path, st vfs.Stat) {
		if p.Within(reserved) {
			return
		}
		switch st.Kind {
		case vfs.Dir:
			now[p] = dirEntry(st.Mode)
		case vfs.Symlink:
			target, err := fx.user.Readlink(p)
			fx.must(err)
			now[p] = linkEntry(target)
		default:
			now[p] = fx.file(content(fx.t, fx.user, p), st.Mode, st.MTime.UnixNano())
		}
	})
	fx.checkAllDone(fx.run(fx.diff(now, want)))
	sameTree(fx.t, tree(fx.t, fx.user), fx.treeOf(want))
	fx.checkClean()
}

// keepOpen opens p in the given open mode until finish is called.
func (u *simUser) keepOpen(how string, p id.Path) {
	if how == "" || how == "nobody" {
		return
	}
	last, err := u.openAs(how, p)
	if err != nil {
		u.t.Fatal(err)
	}
	text, at := u.nextText()
	if how == "writing" || how == "mapped" {
		u.expectText(p, text)
	}
	end := sync.OnceFunc(func() { last(text, at) })
	u.deferred = append(u.deferred, end)
	if strings.HasSuffix(how, "lease") {
		u.releaseLease = end
	}
}

// secondActions are the actions tried while the effect of a first action is being rolled back.
var secondActions = []string{"open, write later", "write preserving mtime", "replace", "delete", "rename", "chmod", "child", "move parent outside", "replace parent with symlink"}

// displacedWindows are the windows in which the original file may already be in .lockstep.
var displacedWindows = []string{
	"materialize/exchanged", "materialize/displaced", "materialize/before-keep", "materialize/moved-aside", "materialize/placed",
	"materialize/before-sync", "materialize/before-record", "materialize/recorded", "materialize/before-drop",
}

// firstEvents returns every event that can start a race at w.
func (r race) firstEvents(w visit) (out []event) {
	for _, action := range slices.Sorted(maps.Keys(userActions)) {
		for _, p := range r.change.paths {
			out = append(out, event{w.window, w.nth, action, p})
		}
	}
	if r.hasLeases() && r.change.old[r.change.paths[0]].Kind == entry.File && slices.Contains(displacedWindows, w.window) {
		for _, action := range writeActions {
			out = append(out, event{w.window, w.nth, action, displacedPath})
		}
	}
	return out
}

// runAll runs every action in every window of r, and a second action in each window that only
// the first one makes reachable.
func (m *matrix) runAll(r race) {
	base := m.run(r)
	for _, w := range base {
		for _, first := range r.firstEvents(w) {
			if !m.sample() {
				continue
			}
			at := first.path
			if at == displacedPath {
				at = r.change.paths[0]
			}
			r.events = []event{first}
			for _, next := range m.run(r) {
				if slices.Contains(base, next) {
					continue
				}
				for _, action := range secondActions {
					if m.cases++; m.cases%max(1, m.stride/10) == 0 {
						r.events = []event{first, {next.window, next.nth, action, at}}
						m.run(r)
					}
				}
			}
		}
	}
}

// sample reports whether the next case should run.
func (m *matrix) sample() bool {
	m.cases++
	return m.cases%(m.stride*m.weight) == 0
}

// TestRaceMatrix races every user action against every window of every change.
func TestRaceMatrix(t *testing.T) {
	m := newMatrix(t, testutil.Scale(1009, 151))
	for _, c := range append(changes(m.store), readOnlyChanges(m.store)...) {
		if m.weight = 1; c.name == "big file" && m.stride > 1 {
			m.weight = 20
		}
		for _, system := range slices.Sorted(maps.Keys(systems)) {
			if m.inShard() {
				m.runAll(race{system: system, change: c})
			}
			if c.old[c.paths[0]].Kind != entry.File || strings.HasPrefix(system, "mem") {
				continue
			}
			for _, hold := range openModes {
				if m.inShard() {
					m.runAll(race{system: system, change: c, openMode: hold})
				}
			}
		}
	}
	m.logCoverage()
}

// logCoverage logs how many actions ran in each window.
func (m *matrix) logCoverage() {
	m.t.Logf("%d races of %d, part %d of %d", m.races, m.cases, m.shard, m.shards)
	for _, name := range m.windows {
		m.t.Logf("%-36s %d", name, m.hit[name])
	}
}
