package manager

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/golden"
)

func TestWithin(t *testing.T) {
	for _, c := range []struct {
		p, dir string
		want   bool
	}{{"/a", "/a", true}, {"/a/b", "/a", true}, {"/ab", "/a", false}, {"/a", "/a/b", false}, {"/a", "/", true}} {
		if got := within(c.p, c.dir); got != c.want {
			t.Errorf("within(%q, %q) = %v", c.p, c.dir, got)
		}
	}
}

func TestForeignMarkerIsNotOverwritten(t *testing.T) {
	root := t.TempDir()
	one, two := id.NewFolder(), id.NewFolder()
	if err := writeMarker(root, one); err != nil {
		t.Fatal(err)
	}
	if err := writeMarker(root, one); err != nil {
		t.Errorf("the same folder again: %v", err)
	}
	if err := writeMarker(root, two); !errors.Is(err, errMarked) {
		t.Errorf("another folder: %v", err)
	}
	if err := folder.CheckRoot(root, one); err != nil {
		t.Errorf("the marker after the refusal: %v", err)
	}
}

func TestMarkerSearchIsBounded(t *testing.T) {
	root := t.TempDir()
	deep := mkdir(t, root, "a", "b", "c", "d")
	if err := writeMarker(deep, id.NewFolder()); err != nil {
		t.Fatal(err)
	}
	for limit, want := range map[int]string{maxWalk: deep, 5: deep, 4: "", 0: ""} {
		if got, err := findMarkerBelow(t.Context(), root, limit); err != nil || got != want {
			t.Errorf("limit %d: %q, %v, want %q", limit, got, err, want)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := findMarkerBelow(ctx, root, maxWalk); err == nil {
		t.Error("a canceled walk returned no error")
	}
}

// The marker format is fixed, and a corrupt marker is neither accepted nor overwritten.
func TestGoldenMarker(t *testing.T) {
	t.Parallel()
	root, f := t.TempDir(), id.Folder{0xf0, 1, 15: 0xff}
	if err := writeMarker(root, f); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(root, ".lockstep", "folder")
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	stored := golden.Text(t, "marker.golden", string(data))
	if err := folder.CheckRoot(root, f); err != nil {
		t.Error(err)
	}
	if err := writeMarker(root, f); err != nil {
		t.Errorf("mark again: %v", err)
	}
	for at := range len(stored) - 1 { // the last is the newline
		for _, bad := range []string{stored[:at], stored[:at] + "7" + stored[at+1:]} {
			if bad == stored {
				continue
			}
			if err := os.WriteFile(path, []byte(bad), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := folder.CheckRoot(root, f); err == nil {
				t.Errorf("marker %q was accepted for %s", bad, f)
			}
			if err := writeMarker(root, f); !errors.Is(err, errMarked) {
				t.Errorf("overwriting marker %q: got %v, want errMarked", bad, err)
			}
		}
	}
}

func mkdir(t *testing.T, parts ...string) string {
	t.Helper()
	dir := filepath.Join(parts...)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}
