package cli

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// setAside is what lies in a synced folder's .lockstep/reverted: content or target by path.
func setAside(t *testing.T, folder string) map[string]string {
	t.Helper()
	got := map[string]string{}
	dirs, _ := filepath.Glob(filepath.Join(folder, ".lockstep/reverted/*"))
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(p string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			rel, _ := filepath.Rel(dir, p)
			if to, err := os.Readlink(p); err == nil {
				got[filepath.ToSlash(rel)] = "-> " + to
				return nil
			}
			b, err := os.ReadFile(p)
			got[filepath.ToSlash(rel)] = string(b)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return got
}

func equalAside(t *testing.T, folder string, want map[string]string) {
	t.Helper()
	got := setAside(t, folder)
	if len(got) != len(want) {
		t.Errorf("set aside: %q, want %q", got, want)
	}
	for p, data := range want {
		if got[p] != data {
			t.Errorf("set aside of %s: %q, want %q", p, got[p], data)
		}
	}
}

// TestRestoreIntoSyncedFolder: what --force replaces in a folder may be all that there is of an edit.
func TestRestoreIntoSyncedFolder(t *testing.T) {
	t.Parallel()
	posix(t)
	tree := []stored{
		{"d", "directory", "0755", ""}, {"d/dir", "directory", "0755", ""}, {"d/dir/in", "file", "0600", "inside\n"},
		{"d/link", "symlink", "0000", "there"}, {"d/same", "file", "0644", "same\n"}, {"d/text", "file", "0640", "text\n"},
	}
	for name, at := range map[string]struct{ folder, to string }{
		"the folder": {".", "."}, "a directory in it": {".", "sub/d"}, "a directory above it": {"sub/docs", "."},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			top := dest(t)
			folder, to := filepath.Join(top, at.folder), filepath.Join(top, at.to)
			below, list := to, tree // below is where the files are
			if at.to == "." && at.folder != "." {
				below, list = folder, nil
				for _, x := range tree {
					list = append(list, stored{strings.Replace(x.path, "d", "d/sub/docs", 1), x.kind, x.mode, x.data})
				}
			}
			w.tree("d", list)
			if err := os.MkdirAll(filepath.Join(folder, ".lockstep"), 0o700); err != nil {
				t.Fatal(err)
			}
			write(t, below+"/text", "my edit\n")
			write(t, below+"/same", "same\n")
			write(t, below+"/dir", "my file where a directory comes")
			if err := os.Symlink("my target", below+"/link"); err != nil {
				t.Fatal(err)
			}
			var res restoreResult
			if err := json.Unmarshal([]byte(w.run(t, 0, "restore", "docs:d@7", "--to", to, "--force", "--json")), &res); err != nil {
				t.Fatal(err)
			}
			got := disk(t, below)
			for _, s := range []string{`"text" 640 "text\n"`, `"dir/in" 600 "inside\n"`, `"link" -> there`} {
				if !strings.Contains(got, s) {
					t.Errorf("no %s in\n%s", s, got)
				}
			}
			rel, _ := filepath.Rel(folder, below)
			want := map[string]string{}
			for p, data := range map[string]string{"text": "my edit\n", "dir": "my file where a directory comes", "link": "-> my target"} {
				want[filepath.ToSlash(filepath.Join(rel, p))] = data
			}
			equalAside(t, folder, want)
			real, _ := filepath.EvalSymlinks(folder)
			if len(res.SetAsideIn) != 1 || filepath.Dir(res.SetAsideIn[0]) != filepath.Join(real, ".lockstep/reverted") || !strings.Contains(w.err.String(), res.SetAsideIn[0]) {
				t.Errorf("told %q, and on stderr %q", res.SetAsideIn, w.err.String())
			}
			noTemp(t, to)
		})
	}
}

// TestRestoreOverLateSave: what was saved since restore has looked is kept too, and a
// directory that was made since then stays.
func TestRestoreOverLateSave(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.tree("", []stored{{"a", "file", "0644", "version"}, {"b", "file", "0644", "version"}, {"c", "file", "0644", "version"}})
	to := dest(t)
	for _, name := range []string{"a", "b", "c"} {
		write(t, filepath.Join(to, name), "old")
	}
	write(t, filepath.Join(to, ".lockstep/id"), "")
	cat := w.fake.OnCat
	w.fake.OnCat = func(r control.CatRequest, start func(control.CatInfo) io.Writer) error {
		p := filepath.Join(to, string(r.Target.Rel))
		switch r.Target.Rel {
		case "a":
			write(t, p, "saved meanwhile")
		case "b", "c":
			if err := os.Remove(p); err != nil {
				t.Error(err)
			}
			if r.Target.Rel == "b" {
				write(t, filepath.Join(p, "in"), "made meanwhile")
			}
		}
		return cat(r, start)
	}
	w.run(t, 1, "restore", "docs@7", "--to", to, "--force")
	if !strings.Contains(w.err.String(), "b: a directory is there") {
		t.Errorf("%s", w.err.String())
	}
	for p, want := range map[string]string{"a": "version", "b/in": "made meanwhile", "c": "version"} {
		if b, _ := os.ReadFile(filepath.Join(to, p)); string(b) != want {
			t.Errorf("%s: %q, want %q", p, b, want)
		}
	}
	equalAside(t, to, map[string]string{"a": "saved meanwhile"})
	noTemp(t, to)
}

// TestAsideCutShort: whichever step fails, or is the last before a kill or a power cut, what the
// user had is at its path or aside, and never under a name that the next restore removes.
func TestAsideCutShort(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	put := func(f vfs.FS, p id.Path, data string) {
		t.Helper()
		h, err := f.Create(p, 0o600)
		must(err)
		_, err = io.WriteString(h, data)
		must(errors.Join(err, h.Sync(), h.Close()))
	}
	for name, o := range map[string]memfs.Options{"exchange": {}, "no exchange": {NoExchange: true}} {
		for _, crash := range []memfs.CrashMode{memfs.Kill, memfs.PowerCut, memfs.PowerCutSome} {
			for last, done := 0, false; !done; last++ {
				m := memfs.New(o)
				must(errors.Join(m.Mkdir(id.ReservedName, 0o700), m.Mkdir("d", 0o700)))
				put(m, "d/f", "mine")
				put(m, "d/temp", "version")
				must(m.SyncAll())
				var after *memfs.FS // as it is when the step after the last one would begin
				n := 0
				m.Hook(func(c memfs.Call) error {
					if !c.Op.Changes() {
						return nil
					}
					if n++; n == last+1 {
						after = m.Crash(crash, uint64(last))
						return syscall.ENOSPC
					}
					return nil
				})
				err := (&aside{fs: m}).exchange("d/temp", "d/f")
				done = after == nil
				if done {
					must(err)
					after = m
				}
				m.Hook(nil)
				for what, f := range map[string]*memfs.FS{"the failure": m, "the crash": after} {
					if !holds(t, f, "d/f", "mine") && !holds(t, f, vfs.AsideName, "mine") {
						t.Errorf("%s, crash mode %v, after step %d: the edit is lost by %s", name, crash, last, what)
					}
				}
				if !done && !holds(t, m, "d/f", "mine") && !holds(t, m, "d/f", "version") {
					t.Errorf("%s, after step %d: nothing is at the path", name, last)
				}
			}
		}
	}
}

// holds reports whether a file at p, or below it, has the content.
func holds(t *testing.T, f vfs.FS, p id.Path, data string) bool {
	t.Helper()
	st, err := f.Lstat(p)
	if err != nil {
		t.Fatal(err)
	}
	switch st.Kind {
	case vfs.Dir:
		names, err := f.ReadDir(p)
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(names, func(n string) bool { return holds(t, f, p.Join(n), data) })
	case vfs.File:
		h, err := f.Open(p)
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		b, err := io.ReadAll(h)
		return err == nil && string(b) == data
	}
	return false
}
