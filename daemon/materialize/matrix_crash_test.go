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
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// memories are the systems on which a commit is killed.
var memories = map[string]memfs.Options{
	"mem": {EnforceModes: true}, "mem without exchange and leases": {EnforceModes: true, NoExchange: true, NoLeases: true},
}

// dead is the disk as a kill leaves it, and what the user had done by then.
type dead struct {
	did   []event // before
	at    seen    // the window in which it was killed
	mem   *memfs.FS
	marks []mark
	texts int // that he had written; see person.next
}

func (k dead) String() string {
	return fmt.Sprintf("%v, killed at %s %d", k.did, strings.TrimPrefix(k.at.window, "materialize/"), k.at.nth)
}

// killed has a commit killed in each window, and returns the disks.
func (m *matrix) killed(r race) (all []dead) {
	mem := memfs.New(memories[r.system])
	d := memDisk(m.t, mem.Root())
	m.store.forgets()
	w := onDisk(labelled{m.t, r.String()}, m.store, d, &world{mem: mem, fs: mem})
	u := &person{disk: d, t: w.t}
	items := w.starts(r.change)
	m.arm(u, r.events, func(at seen) {
		all = append(all, dead{r.events, at, mem.Crash(memfs.Kill, 0), slices.Clone(u.marks), u.n})
	})
	defer failpoint.Reset()
	s, err := w.x.Stage(context.Background(), items)
	w.must(err)
	w.commit(s)
	return all
}

// recovers starts on what a kill has left, with the user at work meanwhile, and returns the
// windows that were open.
func (m *matrix) recovers(r race, k dead) []seen {
	m.races++
	mem := k.mem.Crash(memfs.Kill, 0)
	d := memView(mem.Root())
	m.store.forgets()
	w := &world{t: labelled{m.t, fmt.Sprintf("%v, then %v", k, r)}, mem: mem, fs: mem, user: d.in, store: m.store}
	w.restart()
	u := &person{disk: d, t: w.t, n: k.texts}
	texts := allTexts(w.t, d.in)
	for _, k := range k.marks { // who waited for a lease has written nothing
		if k.text == "" || strings.Contains(texts, k.text) {
			u.marks = append(u.marks, k)
		}
	}
	u.outside = u.outTree()
	open := m.arm(u, r.events, nil)
	defer failpoint.Reset()
	for _, e := range r.events {
		if e.window == "" {
			u.does(e.deed, e.path)
		}
	}
	w.must(w.x.Recover(context.Background()))
	failpoint.Reset()
	u.ends()
	w.sweeps()
	w.must(w.x.DropLeftovers()) // else what he wrote into a stage would not be missed
	u.check(w.returned, false)
	w.converges(r.change.want)
	return *open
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

// readOnly are changes for which the user's directory, or file, is opened up for a while.
func readOnly(s *store) []change {
	type tree = map[id.Path]meta.Entry
	f, g := s.file("old"+padding, 0o644, 1000), s.file("new"+padding, 0o600, 2000)
	hidden := f
	hidden.Mode = 0o200
	return []change{
		{"file in a read-only directory", tree{"d": dirEntry(0o555), "d/p": f}, tree{"d": dirEntry(0o555), "d/p": g}, nil, []id.Path{"d/p", "d"}},
		{"delete in a read-only directory", tree{"d": dirEntry(0o555), "d/p": f}, tree{"d": dirEntry(0o555)}, nil, []id.Path{"d/p", "d"}},
		{"attributes of an unreadable file", tree{"d": dirEntry(0o755), "d/p": hidden}, tree{"d": dirEntry(0o755), "d/p": f}, nil, []id.Path{"d/p"}},
	}
}

// TestB03WindowsAfterKill kills a commit in each of its windows, with and without a deed of
// the user's before, and has him do everything while the next start puts things right.
func TestB03WindowsAfterKill(t *testing.T) {
	m := newMatrix(t, 311)
	for _, c := range append(changes(m.store), readOnly(m.store)...) {
		if c.name == "big file" && m.stride > 1 {
			continue // its disks take a hundred times longer
		}
		for _, system := range slices.Sorted(maps.Keys(memories)) {
			if !m.mine() {
				continue
			}
			r := race{system: system, change: c}
			m.known = map[string][]seen{}
			m.afterKill(r)
			for _, w := range m.run(r) {
				for _, deed := range slices.Sorted(maps.Keys(deeds)) {
					if m.turn() {
						r.events = []event{{w.window, w.nth, deed, c.paths[0]}}
						m.afterKill(r)
					}
				}
			}
		}
	}
	t.Logf("%d disks after a kill, %d of them not the same as another", m.disks, m.others)
	m.tells()
}

// afterKill has the user do everything before and while the next start recovers. Most kills
// leave a disk as another one did: there too the next start must put things right, but what
// the user does meanwhile has been tried; see looks.
func (m *matrix) afterKill(r race) {
	for _, k := range m.killed(r) {
		r.events = nil
		m.disks++
		open, look := m.recovers(r, k), k.looks(m.t)
		if was, ok := m.known[look]; ok {
			if !slices.Equal(open, was) {
				m.t.Errorf("%v, then %v: the next start comes to %v, and on a disk that looks the same to %v", k, r, open, was)
			}
			continue
		}
		m.known[look] = open
		m.others++
		for _, w := range append(open, seen{}) {
			for _, deed := range slices.Sorted(maps.Keys(deeds)) {
				for _, p := range r.change.paths {
					if m.turn() {
						r.events = []event{{w.window, w.nth, deed, p}}
						m.recovers(r, k)
					}
				}
			}
		}
	}
}
