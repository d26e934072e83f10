package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// A cached directory that has moved out of the root must become inaccessible when the TTL
// expires.
func TestDirCacheExpires(t *testing.T) {
	t.Parallel()
	root, outside := t.TempDir(), t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(root, "d"), 0o755), os.WriteFile(filepath.Join(root, "d/a"), nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	f, err := OpenReal(root)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	cache := NewDirCache(f)
	defer cache.Close()
	if st, err := cache.Lstat("d/a"); err != nil || st.Kind != File {
		t.Fatalf("d/a: %s, %v", st.Kind, err)
	}
	if err := os.Rename(filepath.Join(root, "d"), filepath.Join(outside, "d")); err != nil {
		t.Fatal(err)
	}
	n, ok := cache.(*realDirCache)
	if !ok {
		t.Skip("openat2 is not available")
	}
	n.openedAt = n.openedAt.Add(-dirCacheTTL)
	if h, err := cache.Open("d/a"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Open = %v, %v; want ErrNotExist", h, err)
	}
}

// Rename must not modify a pooled directory that has moved out of the root, and must find the
// directory that replaces it.
func TestDirPoolDetectsMovedDirectory(t *testing.T) {
	t.Parallel()
	f, root := openTest(t)
	if _, ok := f.(*realFS); !ok {
		t.Skip("openat2 is not available")
	}
	outside := filepath.Join(t.TempDir(), "outside")
	file := func(p, text string) {
		t.Helper()
		must(t, os.MkdirAll(filepath.Dir(p), 0o755))
		must(t, os.WriteFile(p, []byte(text), 0o600))
	}
	checkContent := func(p, want string) {
		t.Helper()
		if got, _ := os.ReadFile(p); string(got) != want {
			t.Errorf("%s contains %q, want %q", p, got, want)
		}
	}
	file(filepath.Join(root, "d", "f"), "old")
	file(filepath.Join(root, "s", "new"), "new")
	h := NewDirPool(f)
	defer h.Close()
	for _, p := range []id.Path{"d/f", "s/new"} {
		if st, err := h.Lstat(p); err != nil || st.Kind != File {
			t.Fatalf("%s: %v, %v", p, st.Kind, err)
		}
	}
	must(t, os.Rename(filepath.Join(root, "d"), outside))
	for _, m := range []RenameMode{Exchange, NoReplace} {
		from, to := id.Path("s/new"), id.Path("d/f")
		if m == NoReplace {
			if _, err := h.Lstat("s/new"); err != nil {
				t.Fatal(err)
			}
			from, to = "d/f", "s/other"
		}
		if err := h.Rename(from, to, m); !errors.Is(err, ErrEscape) && !errors.Is(err, os.ErrNotExist) {
			t.Errorf("Rename with mode %d: got %v, want ErrEscape or ErrNotExist", m, err)
		}
		checkContent(filepath.Join(outside, "f"), "old")
		checkContent(filepath.Join(root, "s", "new"), "new")
	}
	file(filepath.Join(root, "d", "f"), "newer")
	must(t, h.Rename("s/new", "d/f", Exchange))
	checkContent(filepath.Join(root, "s", "new"), "newer")
	checkContent(filepath.Join(root, "d", "f"), "new")
	checkContent(filepath.Join(outside, "f"), "old")
}
