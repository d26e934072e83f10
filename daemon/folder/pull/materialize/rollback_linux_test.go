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
	"time"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A rename is reversed if its directory moves meanwhile. That takes back whatever the user has saved at the
// path since, which must not be discarded as if it were the staged entry.
func TestSaveDuringReversedRenameIsKept(t *testing.T) {
	// A save may return a function that finishes it after the commit.
	saves := map[string]func(fx *fixture, p string) (finish func()){
		"replace": func(fx *fixture, p string) func() {
			fx.must(os.Remove(p))
			fx.must(os.WriteFile(p, []byte(userBytes), 0o644))
			return nil
		},
		"write": func(fx *fixture, p string) func() {
			fx.must(os.WriteFile(p, []byte(userBytes), 0o644))
			return nil
		},
		"open and write later": func(fx *fixture, p string) func() {
			f, err := os.OpenFile(p, os.O_WRONLY, 0)
			fx.must(err)
			return func() {
				_, err := f.WriteString(userBytes)
				fx.must(errors.Join(err, f.Close()))
			}
		},
		"add a child": func(fx *fixture, p string) func() {
			fx.must(os.WriteFile(filepath.Join(p, "mine"), []byte(userBytes), 0o644))
			return nil
		},
	}
	fileSaves := []string{"replace", "write", "open and write later"}
	for _, c := range []struct {
		name       string
		old, want  entry.Kind
		noExchange bool
		saves      []string
	}{
		{name: "new file", want: entry.File, saves: fileSaves},
		{name: "new directory", want: entry.Dir, saves: []string{"replace", "add a child"}},
		// During an exchange, a lease holds off writers.
		{name: "edit", old: entry.File, want: entry.File, saves: []string{"replace"}},
		{name: "directory to file", old: entry.Dir, want: entry.File, saves: []string{"replace"}},
		{name: "edit without exchange", old: entry.File, want: entry.File, noExchange: true, saves: fileSaves},
		{name: "directory to file without exchange", old: entry.Dir, want: entry.File, noExchange: true, saves: fileSaves},
	} {
		for _, save := range c.saves {
			t.Run(c.name+"/"+save, func(t *testing.T) {
				root := t.TempDir()
				fx := newRealFixture(t, root)
				if c.noExchange {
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
				old := version(c.old, "old", 1)
				for _, p := range slices.Sorted(maps.Keys(old)) {
					fx.create(p, old[p])
				}
				before := fx.stat("d/p")
				items := fx.diff(old, version(c.want, "new", 2))

				var finish func()
				saved := false
				failpoint.Set("vfs/renamed", func() error {
					now := fx.stat("d/p")
					isInstalled := now.Kind != vfs.Absent && now.Ino != before.Ino
					if saved || !isInstalled {
						return nil
					}
					saved = true
					finish = saves[save](fx, filepath.Join(root, "d", "p"))
					fx.must(os.Rename(filepath.Join(root, "d"), filepath.Join(root, "moved")))
					return nil
				})
				defer failpoint.Set("vfs/renamed", nil)
				result := fx.run(items)["d/p"]
				if !saved {
					t.Skip("renames are not verified, because openat2 is not available")
				}
				if finish != nil {
					finish()
				}
				if result.State != Raced {
					t.Errorf("state %v, error %v; want Raced", result.State, result.Err)
				}

				fx.advance(2 * time.Minute)
				_, err := fx.x.Sweep(context.Background())
				fx.must(err)
				found := slices.AppendSeq(slices.Clone(fx.reingested), maps.Values(tree(t, fx.user)))
				if !slices.ContainsFunc(found, func(s string) bool { return strings.HasSuffix(s, userBytes) }) {
					t.Errorf("the save is neither in the folder nor reingested; found %q", found)
				}
				fx.checkClean()
			})
		}
	}
}
