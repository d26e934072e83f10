package materialize

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// memSystems configures the in-memory filesystems, on which kills can be simulated.
var memSystems = map[string]memfs.Options{
	"mem": {EnforceModes: true}, "mem without exchange and leases": {EnforceModes: true, NoExchange: true, NoLeases: true},
}

// killImage is the state of the disk and of the simulated user at a kill.
type killImage struct {
	events []event // user actions scheduled for the killed commit
	at     visit   // where the commit was killed
	mem    *memfs.FS
	marks  []mark
	texts  int // number of texts written; see simUser.nextText
}

func (k killImage) String() string {
	return fmt.Sprintf("%v, killed at %s %d", k.events, strings.TrimPrefix(k.at.window, "materialize/"), k.at.nth)
}

// killImages runs r and returns an image for a kill in each window.
func (m *matrix) killImages(r race) (all []killImage) {
	mem := memfs.New(memSystems[r.system])
	d := memDisk(m.t, mem.Root())
	m.store.resetCalls()
	fx := initFixture(labelled{m.t, r.String()}, m.store, d, &fixture{mem: mem, fs: mem})
	u := &simUser{disk: d, t: fx.t}
	apply := fx.prepare(r.change)
	m.setFailpoints(u, r.events, func(at visit) {
		all = append(all, killImage{r.events, at, mem.Crash(memfs.Kill, 0), slices.Clone(u.marks), u.n})
	})
	defer failpoint.Reset()
	apply()
	return all
}

// runRecovery recovers from k while the user performs the events of r. It returns the windows
// that it reached.
func (m *matrix) runRecovery(r race, k killImage) []visit {
	m.races++
	mem := k.mem.Crash(memfs.Kill, 0)
	d := memView(mem.Root())
	m.store.resetCalls()
	fx := &fixture{t: labelled{m.t, fmt.Sprintf("%v, then %v", k, r)}, mem: mem, fs: mem, user: d.in, store: m.store}
	fx.restart()
	u := &simUser{disk: d, t: fx.t, n: k.texts}
	texts := allTexts(fx.t, d.in)
	for _, k := range k.marks { // A writer that was blocked on a lease has not written yet.
		if k.text == "" || strings.Contains(texts, k.text) {
			u.marks = append(u.marks, k)
		}
	}
	u.outside = u.outsideTree()
	visited := m.setFailpoints(u, r.events, nil)
	defer failpoint.Reset()
	for _, e := range r.events {
		if e.window == "" {
			u.perform(e.action, e.path)
		}
	}
	fx.must(fx.x.Recover(context.Background()))
	failpoint.Reset()
	u.finish()
	fx.sweepAll()
	fx.must(fx.x.DropLeftovers()) // Expose any user data stranded in a staged file.
	u.check(fx.reingested, false)
	fx.checkConverges(r.change.want)
	return *visited
}

func allTexts(t testing.TB, fsys vfs.FS) string {
	var all strings.Builder
	walk(t, fsys, "", func(p id.Path, st vfs.Stat) {
		if st.Kind == vfs.File {
			all.WriteString(content(t, fsys, p))
		}
	})
	return all.String()
}

// readOnlyChanges returns changes that require temporarily adding permissions.
func readOnlyChanges(s *store) []change {
	type tree = map[id.Path]entry.Entry
	f, g := s.file("old"+padding, 0o644, 1000), s.file("new"+padding, 0o600, 2000)
	hidden := f
	hidden.Mode = 0o200
	return []change{
		{"file in a read-only directory", tree{"d": dirEntry(0o555), "d/p": f}, tree{"d": dirEntry(0o555), "d/p": g}, nil, []id.Path{"d/p", "d"}},
		{"delete in a read-only directory", tree{"d": dirEntry(0o555), "d/p": f}, tree{"d": dirEntry(0o555)}, nil, []id.Path{"d/p", "d"}},
		{"attributes of an unreadable file", tree{"d": dirEntry(0o755), "d/p": hidden}, tree{"d": dirEntry(0o755), "d/p": f}, nil, []id.Path{"d/p"}},
	}
}

// TestRecoveryRaceMatrix kills a commit in each window, with and without a preceding user
// action, and then races every action against the recovery.
func TestRecoveryRaceMatrix(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	m := newMatrix(t, 311)
	for _, c := range append(changes(m.store), readOnlyChanges(m.store)...) {
		if c.name == "big file" && m.stride > 1 {
			continue // These cases are about a hundred times slower.
		}
		for _, system := range slices.Sorted(maps.Keys(memSystems)) {
			if !m.inShard() {
				continue
			}
			r := race{system: system, change: c}
			m.known = map[string][]visit{}
			m.runAllRecoveries(r)
			for _, w := range m.run(r) {
				for _, action := range slices.Sorted(maps.Keys(userActions)) {
					if m.sample() {
						r.events = []event{{w.window, w.nth, action, c.paths[0]}}
						m.runAllRecoveries(r)
					}
				}
			}
		}
	}
	t.Logf("%d kill images, %d distinct", m.images, m.distinct)
	m.logCoverage()
}

// runAllRecoveries recovers from every kill image of r. Most images are equivalent, so it races
// user actions against the recovery only once per fingerprint.
func (m *matrix) runAllRecoveries(r race) {
	for _, k := range m.killImages(r) {
		r.events = nil
		m.images++
		visited, key := m.runRecovery(r, k), k.fingerprint(m.t)
		if was, ok := m.known[key]; ok {
			if !slices.Equal(visited, was) {
				m.t.Errorf("%v, then %v: recovery reached %v, but reached %v for an equivalent image", k, r, visited, was)
			}
			continue
		}
		m.known[key] = visited
		m.distinct++
		for _, w := range append(visited, visit{}) {
			for _, action := range slices.Sorted(maps.Keys(userActions)) {
				for _, p := range r.change.paths {
					if m.sample() {
						r.events = []event{{w.window, w.nth, action, p}}
						m.runRecovery(r, k)
					}
				}
			}
		}
	}
}
