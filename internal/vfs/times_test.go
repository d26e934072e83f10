package vfs_test

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// An mtime that overflows int64 nanoseconds is clamped, and the clamped value can be set again.
func TestExtremeMTimes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	name := filepath.Join(dir, "f")
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for at, want := range map[time.Time]int64{
		time.Date(2400, 1, 1, 0, 0, 0, 0, time.UTC):  math.MaxInt64,
		time.Date(2260, 1, 1, 0, 0, 0, 5, time.UTC):  time.Date(2260, 1, 1, 0, 0, 0, 5, time.UTC).UnixNano(),
		time.Date(1902, 1, 1, 0, 0, 0, 10, time.UTC): time.Date(1902, 1, 1, 0, 0, 0, 10, time.UTC).UnixNano(),
	} {
		if err := os.Chtimes(name, at, at); err != nil {
			t.Fatal(err)
		}
		if fi, err := os.Stat(name); err != nil || !fi.ModTime().Equal(at) {
			t.Skipf("the filesystem cannot store %v: %v", at, err)
		}
		f, err := vfs.OpenReal(dir)
		if err != nil {
			t.Fatal(err)
		}
		st, err := f.Lstat("f")
		if err != nil || st.MTime != want {
			t.Errorf("%v: Lstat mtime = %d, want %d (error %v)", at, st.MTime, want, err)
		}
		h, err := f.Open("f")
		if err != nil {
			t.Fatal(err)
		}
		open, err := h.Stat()
		if err != nil || open.MTime != want {
			t.Errorf("%v: Stat mtime = %d, want %d (error %v)", at, open.MTime, want, err)
		}
		if err := errors.Join(h.SetMTime(want), h.Close(), f.Close()); err != nil {
			t.Error(err)
		}
	}
}
