package vfs_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	fusefs "github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// flaglessDriver takes every rename for a plain one, and reports success.
type flaglessDriver struct{ fuse.RawFileSystem }

func (d flaglessDriver) Rename(cancel <-chan struct{}, in *fuse.RenameIn, from, to string) fuse.Status {
	in.Flags = 0
	return d.RawFileSystem.Rename(cancel, in, from, to)
}

func TestDriverThatIgnoresExchange(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	disk, mounted := t.TempDir(), t.TempDir()
	root, err := fusefs.NewLoopbackRoot(disk)
	check(err)
	cached := &fusefs.Options{EntryTimeout: new(time.Hour), AttrTimeout: new(time.Hour)}
	driver := flaglessDriver{fusefs.NewNodeFS(root, cached)}
	server, err := fuse.NewServer(driver, mounted, &fuse.MountOptions{DirectMount: true})
	if err != nil {
		t.Skipf("FUSE is not available: %v", err)
	}
	go server.Serve()
	defer func() { check(server.Unmount()) }()
	check(server.WaitMount())
	f, err := vfs.OpenReal(mounted)
	check(err)
	defer f.Close()

	if got, err := vfs.Probe(f, "probe"); err != nil || !got.NoExchange {
		t.Errorf("the probe gives NoExchange = %t, %v; want true", got.NoExchange, err)
	}

	// A full disk prevents the probe. A target that then went missing would be deleted on every machine.
	check(os.WriteFile(filepath.Join(disk, "staged"), []byte("new"), 0o600))
	check(os.WriteFile(filepath.Join(disk, "target"), []byte("old"), 0o600))
	check(f.Rename("staged", "target", vfs.Exchange))
	if got, err := os.ReadFile(filepath.Join(disk, "target")); string(got) != "new" {
		t.Errorf("the target has %q, %v; want the new content", got, err)
	}
}
