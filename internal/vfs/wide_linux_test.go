package vfs

import (
	"math"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/filetime"
)

// These tests matter most with GOARCH=386.

func onBothImplementations(t *testing.T, test func(t *testing.T, f FS, dir string)) {
	for name, open := range map[string]func(string) (FS, error){"real": OpenReal, "portable": openRoot} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			f, err := open(dir)
			must(t, err)
			defer f.Close()
			test(t, f, dir)
		})
	}
}

func TestFileAbove4GiB(t *testing.T) {
	t.Parallel()
	onBothImplementations(t, func(t *testing.T, f FS, _ string) {
		const offset = 1 << 32
		created, err := f.Create("f", 0o600)
		must(t, err)
		defer created.Close()
		_, err = created.WriteAt([]byte("a"), offset)
		must(t, err)

		reopened, err := f.Reopen("f")
		must(t, err)
		defer reopened.Close()
		_, err = reopened.WriteAt([]byte("b"), offset+1)
		must(t, err)

		opened, err := f.Open("f")
		must(t, err)
		defer opened.Close()
		got := make([]byte, 2)
		_, err = opened.ReadAt(got, offset)
		must(t, err)
		st, err := opened.Stat()
		must(t, err)
		if string(got) != "ab" || st.Size != offset+2 {
			t.Errorf("read %q from a file of %d bytes", got, st.Size)
		}
	})
}

func TestMTimeAfter2038(t *testing.T) {
	t.Parallel()
	onBothImplementations(t, func(t *testing.T, f FS, dir string) {
		h, err := f.Create("f", 0o600)
		must(t, err)
		defer h.Close()
		// Ask another program, so that a fault of ours cannot make the test skip.
		if err := exec.Command("touch", "-d", "2040-01-01", dir+"/f").Run(); err != nil {
			t.Skip("touch cannot set a time after 2038:", err)
		}
		var probe unix.Statx_t
		err = unix.Statx(unix.AT_FDCWD, dir+"/f", 0, unix.STATX_MTIME, &probe)
		if err != nil || probe.Mtime.Sec <= math.MaxInt32 {
			t.Skip("the system has 32-bit timestamps")
		}

		setByPath := func(mtime filetime.Time) error { return f.SetMTime("f", mtime) }
		for year, set := range map[int]func(filetime.Time) error{2050: h.SetMTime, 2110: setByPath} {
			want := filetime.Of(time.Date(year, 1, 1, 0, 0, 0, 5, time.UTC))
			must(t, set(want))
			byPath, err := f.Lstat("f")
			must(t, err)
			open, err := h.Stat()
			must(t, err)
			if byPath.MTime != want || open.MTime != want {
				t.Errorf("mtimes are %v and %v, want %v", byPath.MTime, open.MTime, want)
			}
			must(t, f.ChmodSame("f", byPath, 0o640))
		}
	})
}
