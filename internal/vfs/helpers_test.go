package vfs

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// OpenRootForTest opens the portable implementation on any platform.
var OpenRootForTest = openRoot

func idPath(s string) id.Path { return id.Path(s) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, f FS, p id.Path, content string, sync bool) {
	t.Helper()
	h, err := f.Create(p, 0o644)
	must(t, err)
	_, err = h.Write([]byte(content))
	must(t, err)
	if sync {
		must(t, h.Sync())
	}
	must(t, h.Close())
}
