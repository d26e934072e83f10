package materialize

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// crashImage is the state of the disk after a simulated crash.
type crashImage struct {
	mem      *memfs.FS
	label    string
	recorded map[id.Path]itemResult // results recorded before the crash
	wrote    bool                   // the user wrote userBytes before the crash
}

// hasUserBytes reports whether any file on the disk contains userBytes.
func (cr crashImage) hasUserBytes(t testing.TB) (found bool) {
	m := cr.mem.Plain()
	walk(t, m, "", func(p id.Path, st vfs.Stat) {
		found = found || st.Kind == vfs.File && strings.Contains(content(t, m, p), userBytes)
	})
	return found
}

var crashModes = map[string]memfs.CrashMode{"kill": memfs.Kill, "power loss": memfs.PowerLoss, "power loss with partial writeback": memfs.PartialPowerLoss}

// collectCrashes runs f and returns crash images taken before each mutating operation.
func collectCrashes(mem *memfs.FS, recorded *map[id.Path]itemResult, before func(n int), f func()) []crashImage {
	var out []crashImage
	n := 0
	mem.Hook(oneAtATime(func(c memfs.Call) error {
		if before != nil {
			before(n)
		}
		n++
		if !c.Op.Changes() {
			return nil
		}
		for name, mode := range crashModes {
			seeds := 1
			if mode == memfs.PartialPowerLoss {
				seeds = 3
			}
			for seed := range seeds {
				cr := crashImage{mem: mem.Crash(mode, uint64(seed)), label: fmt.Sprintf("%s (%d) before %d: %v", name, seed, n-1, c)}
				if recorded != nil {
					cr.recorded = *recorded
				}
				out = append(out, cr)
			}
		}
		return nil
	}))
	f()
	mem.Hook(nil)
	return out
}

// recoverFrom returns a copy of the scenario that has restarted and recovered from cr.
func (s *scenario) recoverFrom(t testing.TB, cr crashImage) *scenario {
	t.Helper()
	fx := &fixture{t: labelled{t, cr.label}, mem: cr.mem, fs: cr.mem, user: cr.mem.Plain(), store: newStore()}
	fx.bytes = s.bytes
	fx.restart()
	fx.must(fx.x.Recover(context.Background()))
	return &scenario{fixture: fx, old: s.old, want: s.want}
}

// TestCrashAnywhere crashes a commit before each operation. After Recover, every path must have
// its old or new version and match any recorded result. A retry must then complete without
// leaving or reingesting any files.
func TestCrashAnywhere(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]memfs.Options{
		"linux": {}, "reused inodes": {ReuseInodes: true}, "no exchange": {NoExchange: true, NoLeases: true},
		"both names": {KeepOldNames: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScenario(t, o)
			var recorded map[id.Path]itemResult
			all := collectCrashes(s.mem, &recorded, nil, func() {
				staged, err := s.x.Stage(context.Background(), s.items)
				s.must(err)
				_, err = s.x.Commit(staged, nil, func(rs []Result) error {
					recorded = map[id.Path]itemResult{}
					for _, r := range withItems(staged, rs) {
						recorded[r.Path] = r
					}
					return nil
				})
				s.must(err)
			})
			t.Logf("%d crashes", len(all))
			for i, cr := range all {
				if !longTests() && i%testutil.Scale(11, 4) != 0 {
					continue
				}
				s.checkCrash(t, cr)
			}
		})
	}
}

func (s *scenario) checkCrash(t *testing.T, cr crashImage) {
	t.Helper()
	// Recover must also tolerate crashing itself.
	if strings.HasPrefix(cr.label, "kill") {
		again := *s
		inner := cr.mem.Crash(memfs.Kill, 0)
		fx := &fixture{t: t, mem: inner, fs: inner, user: inner.Plain(), store: newStore()}
		fx.bytes = s.bytes
		fx.restart()
		list := collectCrashes(inner, nil, nil, func() { fx.must(fx.x.Recover(context.Background())) })
		for i, c2 := range list {
			if i%11 == 0 {
				c2.label = cr.label + ", then in Recover " + c2.label
				c2.recorded = cr.recorded
				again.checkRecovery(t, c2)
			}
		}
	}
	s.checkRecovery(t, cr)
}

func (s *scenario) checkRecovery(t *testing.T, cr crashImage) {
	t.Helper()
	r := s.recoverFrom(t, cr)
	got := tree(r.t, r.user)
	oldTree, newTree := r.treeOf(s.old), r.treeOf(s.want)
	disk := map[id.Path]entry.Entry{}
	for _, p := range allPaths(got, oldTree, newTree) {
		switch got[p] {
		case newTree[p]:
			disk[p] = s.want[p]
		case oldTree[p]:
			disk[p] = s.old[p]
		default:
			r.t.Errorf("%q = %q, want %q or %q", p, got[p], oldTree[p], newTree[p])
		}
		if disk[p].Kind == entry.Absent {
			delete(disk, p)
		}
	}
	for p, res := range cr.recorded {
		if st := r.stat(p); !st.SameIgnoringCTime(res.Stat) {
			r.t.Errorf("%q: recorded stat %+v, actual stat %+v", p, res.Stat, st)
		}
	}
	r.checkAllDone(r.run(r.diff(disk, s.want)))
	sameTree(r.t, tree(r.t, r.user), newTree)
	r.checkClean()
	if len(r.reingested) > 0 {
		r.t.Errorf("unexpectedly reingested %q", r.reingested)
	}
}

func allPaths(trees ...map[id.Path]string) []id.Path {
	seen := map[id.Path]bool{}
	var out []id.Path
	for _, tr := range trees {
		for p := range tr {
			if !seen[p] {
				seen[p] = true
				out = append(out, p)
			}
		}
	}
	return out
}

// A power loss can keep both names of every file that Commit or Recover moves to another directory.
// The next Recover must still leave a disk on which the work can go on, without any second name.
func TestPowerLossKeepsBothNames(t *testing.T) {
	t.Parallel()
	type entries map[id.Path]entry.Entry
	contents := newStore()
	small, other := contents.file("small", 0o644, 1), contents.file("other", 0o644, 2)
	big := contents.file(strings.Repeat("b", bigFile), 0o644, 3)
	for name, tc := range map[string]struct {
		old, want entries
		disk      memfs.Options
	}{
		"removal":               {old: entries{"f": small, "l": linkEntry("f")}},
		"edit and creation":     {old: entries{"f": small}, want: entries{"f": other, "g": small}},
		"big file":              {old: entries{"f": small}, want: entries{"f": big}},
		"edit without exchange": {entries{"f": small}, entries{"f": other}, memfs.Options{NoExchange: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tc.disk.KeepOldNames = true
			s := &scenario{fixture: newFixture(t, tc.disk), old: tc.old, want: tc.want}
			s.bytes = contents.bytes
			for p, e := range s.old {
				s.create(p, e)
			}
			s.must(s.user.SyncAll())
			for _, first := range flickers(s.fixture, func() { s.checkAllDone(s.run(s.diff(s.old, s.want))) }) {
				restarted := &fixture{t: labelled{t, first.label}, mem: first.mem, fs: first.mem, user: first.mem.Plain(), store: newStore()}
				restarted.restart()
				for _, second := range flickers(restarted, func() { restarted.must(restarted.x.Recover(t.Context())) }) {
					second.label = first.label + ", then " + second.label
					s.checkRecovery(t, second)
				}
			}
		})
	}
}

// flickers runs f, and returns what a power loss leaves after each rename if only the new directory has
// been synced, and at the end. Any program can sync a directory at any time.
func flickers(fx *fixture, f func()) (images []crashImage) {
	var renamed memfs.Call
	addImage := func() {
		if renamed.Op != memfs.OpRename {
			return
		}
		disk := fx.mem.Crash(memfs.Kill, 0)
		_ = disk.SyncDir(renamed.To.Dir()) // The directory is missing if the rename has failed.
		images = append(images, crashImage{mem: disk.Crash(memfs.PowerLoss, 0), label: fmt.Sprint("after ", renamed)})
	}
	fx.mem.Hook(oneAtATime(func(c memfs.Call) error {
		addImage()
		renamed = c
		return nil
	}))
	f()
	fx.mem.Hook(nil)
	addImage()
	return append(images, crashImage{mem: fx.mem.Crash(memfs.PowerLoss, 0), label: "at the end"})
}

// A write that races with a commit must survive a subsequent kill, Recover and Sweep.
func TestCrashInRace(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]memfs.Options{"linux": {}, "no exchange": {NoExchange: true, NoLeases: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stride, n := testutil.Scale(113, 61), 0
			if longTests() {
				stride = 3
			}
			for _, action := range []string{"replace", "write", "create", "directory", "child"} {
				for _, p := range racePaths {
					for at := n % stride; at < 120; at += stride {
						crashInRace(t, o, action, p, at)
						n++
					}
				}
			}
		})
	}
}

func crashInRace(t *testing.T, o memfs.Options, action string, p id.Path, at int) {
	s := newScenario(t, o)
	staged, err := s.x.Stage(context.Background(), s.items)
	s.must(err)
	n, wrote := 0, false
	var all []crashImage
	s.mem.Hook(oneAtATime(func(c memfs.Call) error {
		if n == at {
			_, wrote = memActions[action](s.user.(*memfs.FS), p)
		}
		n++
		// Only crash during the next few operations, while the race is being handled.
		if c.Op.Changes() && wrote && n < at+12 {
			all = append(all, crashImage{mem: s.mem.Crash(memfs.Kill, 0), label: fmt.Sprintf("%s %s at %d, killed before %d: %v", action, p, at, n-1, c), wrote: true})
		}
		return nil
	}))
	s.commit(staged)
	s.mem.Hook(nil)
	for _, cr := range all {
		if cr.hasUserBytes(t) { // A writer that was blocked on a lease has not written yet.
			s.recoverFrom(t, cr).check(nil, true)
		}
	}
}

// TestErrorAnywhere fails each operation of a commit in turn and checks that the results match
// the disk and that nothing is lost.
func TestErrorAnywhere(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
		for at := 1; ; at++ {
			s := newScenario(t, memfs.Options{})
			staged, err := s.x.Stage(context.Background(), s.items)
			s.must(err)
			ops := s.mem.Ops()
			s.mem.Fail("", "", at, cause)
			res, err := s.x.Commit(staged, nil, nil)
			end := s.mem.Ops()-ops < at
			s.mem.ClearFaults()
			s.t = labelled{t, fmt.Sprintf("%v at operation %d", cause, at)}
			if err != nil {
				if !errors.Is(err, cause) {
					s.t.Errorf("Commit returned %v, want the injected error", err)
				}
				s.restart()
				s.must(s.x.Recover(context.Background()))
			}
			got, oldTree, newTree := tree(t, s.user), s.treeOf(s.old), s.treeOf(s.want)
			for _, p := range allPaths(got, oldTree, newTree) {
				if p != "t" && got[p] != oldTree[p] && got[p] != newTree[p] {
					s.t.Errorf("%q = %q, want the old or new version", p, got[p])
				}
			}
			for _, r := range withItems(staged, res) {
				if err == nil && r.State == Done && got[r.Path] != newTree[r.Path] {
					s.t.Errorf("%q = %q, want the new version for a Done result", r.Path, got[r.Path])
				}
			}
			s.advance(200e9)
			_, err = s.x.Sweep(context.Background())
			s.must(err)
			if len(s.reingested) > 0 {
				s.t.Errorf("unexpectedly reingested %q", s.reingested)
			}
			if end {
				t.Logf("%v: %d operations", cause, at)
				break
			}
		}
	}
}

// A read-only directory that is made temporarily writable must end up read-only
// again, even after a crash.
func TestCrashWithReadOnlyDirectory(t *testing.T) {
	t.Parallel()
	type entries map[id.Path]entry.Entry
	fx := newFixture(t, memfs.Options{})
	f := fx.file("x", 0o644, 1)
	for name, tc := range map[string]struct {
		old, want entries
	}{
		"replacing a symlink": {
			entries{"a": dirEntry(0o505), "a/a": dirEntry(0o555), "b": linkEntry("x")},
			entries{"a": dirEntry(0o505), "b": dirEntry(0o555)},
		},
		"inside removed and new directories": {
			entries{"b": dirEntry(0o755), "b/a": dirEntry(0o555), "b/a/a": f},
			entries{"c": dirEntry(0o755), "c/a": dirEntry(0o555), "c/a/a": dirEntry(0o755)},
		},
	} {
		for _, noExchange := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/no exchange %v", name, noExchange), func(t *testing.T) {
				t.Parallel()
				fx := newFixture(t, memfs.Options{EnforceModes: true, NoExchange: noExchange})
				fx.file("x", 0o644, 1)
				s := &scenario{fixture: fx, old: tc.old, want: tc.want}
				for _, p := range (&model{entries: s.old}).paths(false) {
					if e := s.old[p]; e.Kind == entry.Dir {
						fx.create(p, dirEntry(0o700))
					} else {
						fx.create(p, e)
					}
				}
				for _, p := range (&model{entries: s.old}).paths(true) {
					fx.must(fx.user.Chmod(p, s.old[p].Mode))
				}
				fx.must(fx.user.SyncAll())
				all := collectCrashes(s.mem, nil, nil, func() { fx.checkAllDone(fx.run(fx.diff(s.old, s.want))) })
				sameTree(t, tree(t, fx.user), fx.treeOf(s.want))
				for _, cr := range all {
					s.checkRecovery(t, cr)
				}
			})
		}
	}
}

// Recover must not mistake a partially staged file for the user's data. It would then install
// the partial content or reingest it as a local change.
func TestCrashWithMissingContent(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]memfs.Options{
		"linux": {}, "reused inodes": {ReuseInodes: true}, "no exchange": {NoExchange: true, NoLeases: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx := newFixture(t, o)
			gone := func(n string) entry.Entry {
				e := fx.file("nobody has "+n, 0o644, 5)
				fx.missing[e.Hash] = true
				return e
			}
			was := map[id.Path]entry.Entry{
				"a": fx.file("old a", 0o644, 1), "d": dirEntry(0o755), "d/h": fx.file("old h", 0o644, 1), "k": dirEntry(0o755), "z": fx.file("old z", 0o644, 1),
			}
			want := map[id.Path]entry.Entry{
				"a": fx.file("new a", 0o644, 2), "d": dirEntry(0o755), "d/h": gone("h"), "d/new": gone("new"), "k": gone("k"),
				"sub": dirEntry(0o755), "sub/gone": gone("sub"), "sub/there": fx.file("there", 0o644, 2),
			}
			s := &scenario{fixture: fx, old: was, want: want}
			for _, p := range (&model{entries: was}).paths(false) {
				fx.create(p, was[p])
			}
			fx.must(fx.user.SyncAll())
			s.items = fx.diff(was, want)
			all := collectCrashes(fx.mem, nil, nil, func() { fx.run(s.items) })
			for _, cr := range all {
				r := s.recoverFrom(t, cr)
				got, then, now := tree(r.t, r.user), r.treeOf(was), r.treeOf(want)
				for _, p := range allPaths(got, then, now) {
					if g := got[p]; g != then[p] && g != now[p] || strings.Contains(g, "part") {
						r.t.Errorf("%q = %q, want %q or %q", p, g, then[p], now[p])
					}
				}
				r.checkClean()
				if len(r.reingested) > 0 {
					r.t.Errorf("unexpectedly reingested %q", r.reingested)
				}
			}
			t.Logf("%d crashes", len(all))
		})
	}
}

// The user replaces a file during the exchange, the daemon is killed, and the user renames the
// parent directory. Recover must still succeed and preserve the user's file.
func TestRecoverWithMissingParent(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]memfs.Options{"linux": {}, "no exchange": {NoExchange: true, NoLeases: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tried := 0
			for at := 0; at < 120; at += testutil.Scale(5, 1) {
				s := newScenario(t, o)
				staged, err := s.x.Stage(context.Background(), s.items)
				s.must(err)
				n, wrote := 0, false
				var all []crashImage
				s.mem.Hook(oneAtATime(func(c memfs.Call) error {
					if n == at {
						_, wrote = memActions["replace"](s.user.(*memfs.FS), "d/x")
					}
					n++
					if c.Op.Changes() && wrote && n < at+12 {
						all = append(all, crashImage{mem: s.mem.Crash(memfs.Kill, 0), label: fmt.Sprintf("at %d, killed before %d: %v", at, n-1, c)})
					}
					return nil
				}))
				s.commit(staged)
				s.mem.Hook(nil)
				for _, cr := range all {
					if !cr.hasUserBytes(t) {
						continue
					}
					if err := cr.mem.Plain().Rename("d", "away", vfs.NoReplace); err != nil {
						continue
					}
					tried++
					r := s.recoverFrom(t, cr)
					r.advance(200e9)
					_, err := r.x.Sweep(context.Background())
					r.must(err)
					if !cr.hasUserBytes(t) && !strings.Contains(strings.Join(r.reingested, "\n"), userBytes) {
						r.t.Errorf("the user's write was lost; reingested %q", r.reingested)
					}
				}
			}
			if tried == 0 {
				t.Error("no case was tried")
			}
			t.Logf("%d cases", tried)
		})
	}
}
