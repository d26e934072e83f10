package materialize

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// scenario is a fixture with items that exercise every kind of step.
type scenario struct {
	*fixture
	old, want map[id.Path]entry.Entry
	items     []Item
}

const oldPrefix = "old bytes of the file "

func newScenario(t testing.TB, o memfs.Options) *scenario {
	fx := newFixture(t, o)
	f := func(name string) entry.Entry { return fx.file(oldPrefix+name, 0o644, 1000) }
	g := func(name string) entry.Entry { return fx.file("new bytes of "+name, 0o600, 2000) }
	s := &scenario{fixture: fx,
		old: map[id.Path]entry.Entry{
			"f": f("f"), "g": f("g"), "d": dirEntry(0o755), "d/x": f("dx"), "m": f("m"), "p": dirEntry(0o755), "p/q": f("pq"),
			"s1": f("s1"), "s2": f("s2"), "k": f("k"), "j": dirEntry(0o755), "j/a": f("ja"), "l": linkEntry("old"), "t": f("t"),
			"out": dirEntry(0o755), "out/x": f("out"), "out/q": f("outq"),
		},
		want: map[id.Path]entry.Entry{
			"f": g("f"), "h": g("h"), "d": dirEntry(0o755), "d/x": g("dx"), "d/y": g("dy"), "n": f("m"), "r": dirEntry(0o755), "r/q": f("pq"),
			"s1": f("s2"), "s2": f("s1"), "k": dirEntry(0o755), "k/z": g("kz"), "j": g("j"), "l": linkEntry("new"), "t": fx.file(oldPrefix+"t", 0o755, 1500),
			"out": dirEntry(0o755), "out/x": f("out"), "out/q": f("outq"),
		},
	}
	for _, p := range (&model{entries: s.old}).paths(false) {
		fx.create(p, s.old[p])
	}
	fx.must(fx.user.SyncAll())
	s.items = fx.diff(s.old, s.want)
	return s
}

const userBytes = "USERBYTES"

// memActions are non-blocking user actions on an in-memory filesystem. Each returns an optional
// function to call after the commit and reports whether it writes userBytes.
var memActions = map[string]func(m *memfs.FS, p id.Path) (end func(), wrote bool){
	"replace": func(m *memfs.FS, p id.Path) (func(), bool) {
		return nil, userFile(m, "usertmp") && m.Rename("usertmp", p, vfs.Replace) == nil
	},
	"write": func(m *memfs.FS, p id.Path) (func(), bool) {
		w, err := m.OpenWriter(p)
		if err != nil {
			return nil, false
		}
		w.WriteAt([]byte(userBytes), 0)
		w.Close()
		return nil, true
	},
	"open": func(m *memfs.FS, p id.Path) (func(), bool) {
		w, err := m.OpenWriter(p)
		if err != nil {
			return nil, false
		}
		return func() { w.WriteAt([]byte(userBytes), 0); w.Close() }, true
	},
	"delete": func(m *memfs.FS, p id.Path) (func(), bool) { _ = removeAll(m, p); return nil, false },
	"create": func(m *memfs.FS, p id.Path) (func(), bool) { return nil, userFile(m, p) },
	"directory": func(m *memfs.FS, p id.Path) (func(), bool) {
		_ = removeAll(m, p)
		return nil, m.Mkdir(p, 0o755) == nil && userFile(m, p.Join("mine"))
	},
	"child": func(m *memfs.FS, p id.Path) (func(), bool) { return nil, userFile(m, p.Join("mine")) },
	"away": func(m *memfs.FS, p id.Path) (func(), bool) {
		_ = m.Rename(p, "away", vfs.NoReplace)
		return nil, false
	},
	"symlink": func(m *memfs.FS, p id.Path) (func(), bool) {
		_ = m.Rename(p, "away", vfs.NoReplace)
		_ = m.Symlink("out", p)
		return nil, false
	},
}

func userFile(m *memfs.FS, p id.Path) bool {
	h, err := m.Create(p, 0o644)
	if err != nil {
		return false
	}
	_, err = h.WriteAt([]byte(userBytes), 0)
	return err == nil && h.Close() == nil
}

// TestRaces applies each action to each path before each filesystem operation of a commit. No
// write may be lost or hidden behind a recorded stat, and unrelated paths must not change.
func TestRaces(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]memfs.Options{
		"linux": {}, "reused inodes": {ReuseInodes: true}, "no leases": {NoLeases: true}, "no exchange": {NoExchange: true, NoLeases: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stride := 19
			if longTests() {
				stride = 1
			}
			runs, pairs := 0, 0
			for _, action := range slices.Sorted(maps.Keys(memActions)) {
				for _, p := range racePaths {
					if pairs++; pairs%testutil.Scale(17, 1) != 0 {
						continue
					}
					for at := runs % stride; ; at += stride {
						if !runRace(t, o, action, p, at) {
							break
						}
						runs++
					}
				}
			}
			t.Logf("%d races", runs)
		})
	}
}

var racePaths = []id.Path{"f", "g", "h", "d", "d/x", "d/y", "m", "n", "p", "p/q", "r", "r/q", "s1", "s2", "k", "k/z", "j", "j/a", "l", "t"}

// runRace applies the action before operation number at, and reports whether the commit reached
// that operation.
func runRace(t *testing.T, o memfs.Options, action string, p id.Path, at int) bool {
	s := newScenario(t, o)
	staged, err := s.x.Stage(context.Background(), s.items)
	s.must(err)
	n, wrote := 0, false
	var end func()
	var op memfs.Call
	s.mem.Hook(oneAtATime(func(c memfs.Call) error {
		if n == at {
			op = c
			end, wrote = memActions[action](s.user.(*memfs.FS), p)
		}
		n++
		return nil
	}))
	res := s.commit(staged)
	s.mem.Hook(nil)
	if end != nil {
		end()
	}
	s.t = labelled{t, fmt.Sprintf("%s %s at %d, before %v", action, p, at, op)}
	s.check(res, wrote)
	return n > at
}

// labelled prefixes test failures with the name of the case.
type labelled struct {
	testing.TB
	label string
}

// Helper does nothing. The label identifies the case, and recording callers would take a tenth
// of the matrix's run time.
func (l labelled) Helper() {}

func (l labelled) Errorf(f string, a ...any) {
	l.TB.Helper()
	l.TB.Error(abbreviate(l.label + ": " + fmt.Sprintf(f, a...)))
}
func (l labelled) Fatal(a ...any) {
	l.TB.Helper()
	l.TB.Fatal(abbreviate(l.label + ": " + fmt.Sprint(a...)))
}

func (s *scenario) check(res map[id.Path]itemResult, wrote bool) {
	s.t.Helper()
	for range 3 {
		s.advance(2 * time.Minute)
		_, err := s.x.Sweep(context.Background())
		s.must(err)
	}
	got := tree(s.t, s.user)
	all := strings.Join(s.reingested, "\n")
	for _, c := range got {
		all += "\n" + c
	}
	if wrote && !strings.Contains(all, userBytes) {
		s.t.Errorf("the user's write was lost")
	}
	for p, r := range res {
		st := s.stat(p)
		switch {
		case r.State == Done && !r.Rescan && st.Same(r.Stat):
			if want := s.treeOf(map[id.Path]entry.Entry{p: r.Want})[p]; got[p] != want {
				s.t.Errorf("%q is recorded as %q, but the disk has %q", p, want, got[p])
			}
		case r.State != Done && st.Same(r.Expect):
			if was := s.treeOf(map[id.Path]entry.Entry{p: r.Was})[p]; got[p] != was {
				s.t.Errorf("%q (%v) is still recorded as %q, but the disk has %q", p, r.State, was, got[p])
			}
		}
		if r.State == Blocked {
			s.t.Errorf("%q failed: %v", p, r.Err)
		}
	}
	for _, p := range []id.Path{"out/x", "out/q"} {
		if want := s.treeOf(s.old)[p]; got[p] != want {
			s.t.Errorf("unrelated file %q changed to %q", p, got[p])
		}
	}
	for _, p := range []id.Path{"out/y", "out/z"} {
		if got[p] != "" {
			s.t.Errorf("%q was created through a symlink", p)
		}
	}
	if err := s.x.DropLeftovers(); err != nil {
		s.t.Error(err)
	}
	walk(s.t, s.user, reserved, func(p id.Path, _ vfs.Stat) {
		if p != tmpDir && p != keptDir {
			s.t.Errorf("%q was not cleaned up", p)
		}
	})
}

// A file that is open for writing is left alone and does not block other items.
func TestOpenForWriting(t *testing.T) {
	t.Parallel()
	for _, p := range []id.Path{"f", "g", "d/x", "m", "s1", "k", "t"} {
		s := newScenario(t, memfs.Options{})
		wr, err := s.mem.OpenWriter(p)
		s.must(err)
		res := s.run(s.items)
		if res[p].State != Busy && res[p].State != Raced {
			t.Errorf("%q: %v %v", p, res[p].State, res[p].Err)
		}
		if got, want := s.stat(p), s.items[indexOf(s.items, p)].Expect; got.Ino != want.Ino {
			t.Errorf("%q was replaced while open for writing", p)
		}
		if p != "f" && res["f"].State != Done {
			t.Errorf("with %q open, f has state %v, want done", p, res["f"].State)
		}
		wr.WriteAt([]byte(userBytes), 0)
		wr.Close()
		s.check(res, true)
	}
}

func indexOf(items []Item, p id.Path) int {
	for i := range items {
		if items[i].Path == p {
			return i
		}
	}
	return -1
}

// A parent directory that is replaced by a symlink must not be followed.
func TestParentBecomesSymlink(t *testing.T) {
	t.Parallel()
	s := newScenario(t, memfs.Options{})
	staged, err := s.x.Stage(context.Background(), s.items)
	s.must(err)
	s.must(s.user.Rename("d", "away", vfs.NoReplace))
	s.must(s.user.Symlink("out", "d"))
	res := s.commit(staged)
	for _, p := range []id.Path{"d/x", "d/y"} {
		if res[p].State != Raced || !errors.Is(res[p].Err, vfs.ErrEscape) && !errors.Is(res[p].Err, fs.ErrNotExist) {
			t.Errorf("%q: %v %v", p, res[p].State, res[p].Err)
		}
	}
	s.check(res, false)
}
