package vfs_test

import (
	"errors"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// A local user could replace a directory with a file just before the daemon sets its mode.
func TestChmodAppliesSetIDOnlyToDirectories(t *testing.T) {
	for name, f := range map[string]vfs.FS{
		"real":     must(t, vfs.OpenReal),
		"portable": must(t, vfs.OpenRootForTest),
		"memory":   memfs.New(memfs.Options{}),
	} {
		h, err := f.Create("file", 0o600)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(h.Close(), f.Mkdir("dir", 0o700)); err != nil {
			t.Fatal(err)
		}
		for p, want := range map[id.Path]uint32{"file": 0o755, "dir": 0o6755} {
			check := func(op string, err error) vfs.Stat {
				st, statErr := f.Lstat(p)
				if err := errors.Join(err, statErr); err != nil || st.Mode != want {
					t.Errorf("%s: %s(%q): mode %o, error %v; want mode %o", name, op, p, st.Mode, err, want)
				}
				return st
			}
			st := check("Chmod", f.Chmod(p, 0o6755))
			check("ChmodSame", f.ChmodSame(p, st, 0o6755))
		}
	}
}
