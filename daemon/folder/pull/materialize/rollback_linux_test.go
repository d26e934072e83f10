package materialize

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/internal/vfs/vfstest"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// reversal is an install at d/p whose rename is reversed, because the user moves d meanwhile.
type reversal struct {
	name       string
	old, want  entry.Kind
	noExchange bool
	saves      []string // the keys of reversalSaves that are possible during the rename
}

var fileSaves = []string{"replace", "write", "open and write later"}

var reversals = []reversal{
	{name: "new file", want: entry.File, saves: fileSaves},
	{name: "new directory", want: entry.Dir, saves: []string{"replace", "add a child"}},
	// During an exchange, a lease holds off writers.
	{name: "edit", old: entry.File, want: entry.File, saves: []string{"replace"}},
	{name: "directory to file", old: entry.Dir, want: entry.File, saves: []string{"replace"}},
	{name: "edit without exchange", old: entry.File, want: entry.File, noExchange: true, saves: fileSaves},
	{name: "directory to file without exchange", old: entry.Dir, want: entry.File, noExchange: true, saves: fileSaves},
}

// A userSave writes userBytes at or below path. It may return a function that finishes it after the commit.
type userSave func(fx *fixture, path string) (finish func())

var reversalSaves = map[string]userSave{
	"replace": func(fx *fixture, path string) func() {
		fx.must(os.Remove(path))
		fx.must(os.WriteFile(path, []byte(userBytes), 0o644))
		return nil
	},
	"write": func(fx *fixture, path string) func() {
		fx.must(os.WriteFile(path, []byte(userBytes), 0o644))
		return nil
	},
	"open and write later": func(fx *fixture, path string) func() {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		fx.must(err)
		return func() {
			_, err := f.WriteString(userBytes)
			fx.must(errors.Join(err, f.Close()))
		}
	},
	"add a child": func(fx *fixture, path string) func() {
		fx.must(os.WriteFile(filepath.Join(path, "mine"), []byte(userBytes), 0o644))
		return nil
	},
}

// run commits the install, and calls save while the new entry is visible. Failpoints are global, so callers
// must not run in parallel.
func (r reversal) run(t *testing.T, save userSave) *fixture {
	vfstest.SkipWithoutOpenat2(t)
	root := t.TempDir()
	fx := newRealFixture(t, root)
	if r.noExchange {
		fx.fs = basicFS{fx.fs}
		fx.dir = ""
	}
	version := func(kind entry.Kind, text string, mtime int64) map[id.Path]entry.Entry {
		entries := map[id.Path]entry.Entry{"d": dirEntry(0o755)}
		switch kind {
		case entry.File:
			entries["d/p"] = fx.file(text, 0o644, mtime)
		case entry.Dir:
			entries["d/p"] = dirEntry(0o755)
		}
		return entries
	}
	old := version(r.old, "old", 1)
	for _, p := range slices.Sorted(maps.Keys(old)) {
		fx.create(p, old[p])
	}
	before := fx.stat("d/p")
	items := fx.diff(old, version(r.want, "new", 2))

	var finish func()
	moved := false
	failpoint.Set("vfs/renamed", func() error {
		now := fx.stat("d/p")
		isInstalled := now.Kind != vfs.Absent && now.Ino != before.Ino
		if moved || !isInstalled {
			return nil
		}
		moved = true
		finish = save(fx, filepath.Join(root, "d", "p"))
		fx.must(os.Rename(filepath.Join(root, "d"), filepath.Join(root, "moved")))
		return nil
	})
	defer failpoint.Set("vfs/renamed", nil)
	result := fx.run(items)["d/p"]
	if !moved {
		t.Fatal("the install never renamed the new entry into place")
	}
	if finish != nil {
		finish()
	}
	if result.State != Raced {
		t.Errorf("state %v, error %v; want Raced", result.State, result.Err)
	}
	return fx
}

// withAndWithoutRestart runs the reversal and then sweeps, once directly and once after a restart.
func (r reversal) withAndWithoutRestart(t *testing.T, name string, save userSave, check func(*fixture)) {
	for _, then := range []string{"sweep", "restart"} {
		t.Run(name+"/"+then, func(t *testing.T) {
			fx := r.run(t, save)
			if then == "restart" {
				fx.restart()
				fx.must(fx.x.Recover(context.Background()))
			}
			fx.checkClean()
			check(fx)
		})
	}
}

// A reversed rename takes back whatever the user has saved at the path, which must not be discarded as if it
// were the staged entry.
func TestReversedRenameKeepsSave(t *testing.T) {
	for _, r := range reversals {
		for _, save := range r.saves {
			r.withAndWithoutRestart(t, r.name+"/"+save, reversalSaves[save], func(fx *fixture) {
				found := slices.AppendSeq(slices.Clone(fx.reingested), maps.Values(tree(fx.t, fx.user)))
				if !slices.ContainsFunc(found, func(s string) bool { return strings.HasSuffix(s, userBytes) }) {
					fx.t.Errorf("the save is neither in the folder nor reingested; found %q", found)
				}
			})
		}
	}
}

// If the user has only moved the directory, the staged entry must not be taken for a save.
func TestReversedRenameInventsNoSave(t *testing.T) {
	saveNothing := func(*fixture, string) func() { return nil }
	for _, r := range reversals {
		r.withAndWithoutRestart(t, r.name, saveNothing, func(fx *fixture) {
			if len(fx.reingested) > 0 {
				fx.t.Errorf("unexpectedly reingested %q", fx.reingested)
			}
			for p := range tree(fx.t, fx.user) {
				if p != "moved" && p != "moved/p" {
					fx.t.Errorf("%q has appeared", p)
				}
			}
		})
	}
}
