package folder

import (
	"log/slog"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/materialize"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// What power cuts have torn on one day is kept beside each other, also where a file has become a
// directory or a directory a file since.
func TestTornOfOneDay(t *testing.T) {
	t.Parallel()
	f := memfs.New(memfs.Options{})
	e := &Engine{log: slog.New(slog.DiscardHandler)}
	for _, p := range []id.Path{"a", "a/b", "a/b", "a/b/c", "a"} {
		if err := vfs.Mkdirs(f, p.Dir()); err != nil {
			t.Fatal(err)
		}
		h, err := f.Create(p, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		_ = h.Close()
		st, err := f.Lstat(p)
		if err != nil {
			t.Fatal(err)
		}
		if moved, err := e.setTorn(f, materialize.DisplacedFile{Path: p, Stat: st}, nil); err != nil || !moved {
			t.Errorf("%s: moved: %v, %v", p, moved, err)
		}
		for d := p.Dir(); d != ""; d = d.Dir() {
			if err := f.Rmdir(d); err != nil {
				t.Fatal(err)
			}
		}
	}
}
