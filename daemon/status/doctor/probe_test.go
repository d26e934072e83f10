package doctor

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestProbe(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	if _, err := Probe(root); err == nil {
		t.Error("Probe succeeded without a .lockstep directory")
	}
	reserved := filepath.Join(root, ".lockstep")
	// Simulate the remains of an interrupted probe.
	if err := os.MkdirAll(filepath.Join(reserved, "probe"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(reserved, "probe", "a"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := Probe(root)
	if err != nil {
		t.Fatal(err)
	}
	if runtime.GOOS == "linux" && f.NoPermissions {
		t.Errorf("got %+v, want permissions", f)
	}
	for dir, want := range map[string]int{root: 1, reserved: 0} {
		if names, err := os.ReadDir(dir); err != nil || len(names) != want {
			t.Errorf("%s has %d entries after the probe, err = %v", dir, len(names), err)
		}
	}
}

func TestProbeDoesNotFollowSymlinks(t *testing.T) {
	t.Parallel()
	root, out := t.TempDir(), t.TempDir()
	if err := os.Symlink(out, filepath.Join(root, ".lockstep")); err != nil {
		t.Skipf("SKIPPED: no symlinks: %v", err)
	}
	if _, err := Probe(root); err == nil {
		t.Error("Probe followed a .lockstep symlink")
	}
	if names, err := os.ReadDir(out); err != nil || len(names) != 0 {
		t.Errorf("found %d entries outside the root, err = %v", len(names), err)
	}
}

func TestInspectHome(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	h := InspectHome(dir, false, nil)
	if h.Err != nil || h.Exposed != hasUnixModes || h.Disk.Known && h.Disk.Free == 0 {
		t.Errorf("%+v", h)
	}
	if h := InspectHome(filepath.Join(dir, "none"), true, nil); h.Err != nil || !h.Missing || h.Disk.Known {
		t.Errorf("missing home directory: got %+v", h)
	}
}
