package home_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/home"
)

func TestWatchNoticesALostHome(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not let a home directory that is in use be deleted or moved")
	}
	t.Parallel()
	for name, lose := range map[string]func(dir string) error{
		"deleted": os.RemoveAll,
		"replaced by a copy": func(dir string) error {
			return errors.Join(os.Rename(dir, dir+".old"), os.CopyFS(dir, os.DirFS(dir+".old")))
		},
		"without a store": func(dir string) error { return os.Remove(home.Dir(dir).RaftDir()) },
	} {
		t.Run(name, func(t *testing.T) {
			h := home.Dir(filepath.Join(t.TempDir(), "home"))
			if err := errors.Join(os.MkdirAll(h.RaftDir(), 0o700), os.WriteFile(h.LockFile(), nil, 0o600)); err != nil {
				t.Fatal(err)
			}
			watch, err := h.Watch()
			if err != nil {
				t.Fatal(err)
			}
			defer watch.Close()
			if err := errors.Join(watch.Check(h.RaftDir()), lose(string(h))); err != nil {
				t.Fatal(err)
			}
			if err := watch.Check(h.RaftDir()); !errors.Is(err, home.ErrLost) {
				t.Errorf("got %v, want ErrLost", err)
			}
		})
	}
}
