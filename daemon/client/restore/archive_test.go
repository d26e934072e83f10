package restore

import (
	"errors"
	"io"
	"slices"
	"syscall"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// After a failure, crash or power loss at any step, the user's file is at its path or in the
// archive. It is never under a temporary name, which the next restore would delete.
func TestArchiveSurvivesCrash(t *testing.T) {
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
		for _, crash := range []memfs.CrashMode{memfs.Kill, memfs.PowerLoss, memfs.PartialPowerLoss} {
			for last, done := 0, false; !done; last++ {
				m := memfs.New(o)
				must(errors.Join(m.Mkdir(id.ReservedName, 0o700), m.Mkdir("d", 0o700)))
				put(m, "d/f", "mine")
				put(m, "d/temp", "version")
				must(m.SyncAll())
				var after *memfs.FS // the disk after a crash at the failing step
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
				err := (&archive{fs: m}).exchange("d/temp", "d/f")
				done = after == nil
				if done {
					must(err)
					after = m
				}
				m.Hook(nil)
				for what, f := range map[string]*memfs.FS{"the failure": m, "the crash": after} {
					if !containsFile(t, f, "d/f", "mine") && !containsFile(t, f, vfs.RevertedDir, "mine") {
						t.Errorf("%s, crash mode %v, after step %d: the edit is lost by %s", name, crash, last, what)
					}
				}
				if !done && !containsFile(t, m, "d/f", "mine") && !containsFile(t, m, "d/f", "version") {
					t.Errorf("%s, after step %d: nothing is at the path", name, last)
				}
			}
		}
	}
}

// containsFile reports whether any file at or under p contains data.
func containsFile(t *testing.T, f vfs.FS, p id.Path, data string) bool {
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
		return slices.ContainsFunc(names, func(n string) bool { return containsFile(t, f, p.Join(n), data) })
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
