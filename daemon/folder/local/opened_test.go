package local

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/internal/kv"
)

// TestLostLog checks that a lost log is detected, and that a corrupt count is ignored.
func TestLostLog(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	again := func() error {
		d, err := Open("local", Options{FS: fs})
		if err != nil {
			return err
		}
		return d.Close()
	}
	for range 3 {
		if err := again(); err != nil {
			t.Fatal(err)
		}
	}
	if n, err := readOpened(fs, "local/opened"); n != 3 || err != nil {
		t.Errorf("it was opened %d times, %v", n, err)
	}
	f, err := fs.Create("local/opened", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.Write([]byte("900 00000000\n"))
	if err := errors.Join(err, f.Close(), again()); err != nil {
		t.Errorf("with a damaged count: %v", err)
	}
	names, err := fs.List("local")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, ".log") {
			if err := fs.Remove("local/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := again(); !errors.Is(err, kv.ErrCorrupt) {
		t.Errorf("without its log: %v, want ErrCorrupt", err)
	}
}

// TestOpenedAfterCrashes checks that a crash during Open is never reported as corruption.
func TestOpenedAfterCrashes(t *testing.T) {
	t.Parallel()
	rnd, lost := rand.New(rand.NewPCG(1, 2)), rand.New(rand.NewPCG(3, 4))
	fs := vfs.NewCrashableMem()
	for range 60 {
		done := make(chan error, 1)
		go func() {
			d, err := Open("local", Options{FS: fs})
			if err == nil {
				err = errors.Join(d.SetNote("n", []byte("v"), rnd.IntN(2) == 0), d.Close())
			}
			done <- err
		}()
		crashed := fs
		for ended := false; !ended; {
			select {
			case err := <-done:
				if err != nil {
					t.Fatal(err)
				}
				ended = true
			default:
			}
			crashed = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: lost})
			if d, err := Open("local", Options{FS: crashed}); err != nil {
				t.Fatalf("after a crash: %v", err)
			} else if err := d.Close(); err != nil {
				t.Fatal(err)
			}
		}
		fs = crashed
	}
}
