package materialize

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/memfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// An entry can carry setuid and setgid bits if an older or malicious node committed it.
func TestSetuidAndSetgidAreNeverInstalled(t *testing.T) {
	t.Parallel()
	w := newWorld(t, memfs.Options{})
	before := map[id.Path]meta.Entry{
		"chmod":    w.file("same", 0o644, 1),
		"replaced": w.file("old", 0o644, 1),
	}
	w.allDone(w.run(w.diff(nil, before, nil)))
	after := map[id.Path]meta.Entry{
		"chmod":    w.file("same", 0o4755, 1),
		"replaced": w.file("new", 0o2755, 2),
		"created":  w.file("created", 0o6755, 2),
	}
	w.allDone(w.run(w.diff(before, after, nil)))
	for p := range after {
		if st, err := w.user.Lstat(p); err != nil || st.Mode != 0o755 {
			t.Errorf("%s: mode %o, error %v; want mode 755", p, st.Mode, err)
		}
	}
}
