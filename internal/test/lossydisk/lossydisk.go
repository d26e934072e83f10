// Package lossydisk provides a test filesystem that can lose data on disk while it remains in
// the page cache.
//
// This is the state after a failed fsync: later calls succeed and cached reads return the data,
// but a power loss would destroy it. Tests use the package to check that recovery code bypasses
// the cache when it decides what is durable.
package lossydisk

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Disk is a loop-mounted ext4 filesystem. It is unmounted when the test finishes.
type Disk struct {
	// Dir is the mount point.
	Dir string

	t     testing.TB
	image string
}

// New mounts a 32 MiB disk. It skips the test unless it runs as root with LOCKSTEP_LONG set.
func New(t testing.TB) *Disk {
	t.Helper()
	if os.Getenv("LOCKSTEP_LONG") == "" || os.Getuid() != 0 {
		t.Skip("mounting needs root and LOCKSTEP_LONG=1")
	}
	dir := t.TempDir()
	d := &Disk{t: t, image: filepath.Join(dir, "image"), Dir: filepath.Join(dir, "disk")}
	d.run("truncate", "-s", "32M", d.image)
	d.run("mkfs.ext4", "-q", d.image)
	d.run("mkdir", d.Dir)
	d.run("mount", "-o", "loop", d.image, d.Dir)
	t.Cleanup(func() { d.run("umount", "--lazy", d.Dir) })
	return d
}

func (d *Disk) run(name string, args ...string) {
	d.t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		d.t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
}

// Lose zeroes the first occurrence of data in the disk image, leaving the filesystem's page
// cache intact. It fails the test if data was not written to the disk.
func (d *Disk) Lose(data []byte) {
	d.t.Helper()
	d.run("sync", "--file-system", d.Dir)
	all, err := os.ReadFile(d.image)
	if err != nil {
		d.t.Fatal(err)
	}
	at := bytes.Index(all, data)
	if at < 0 {
		d.t.Fatal("data not found in the disk image")
	}
	w, err := os.OpenFile(d.image, os.O_WRONLY, 0)
	if err != nil {
		d.t.Fatal(err)
	}
	defer w.Close()
	if _, err := w.WriteAt(make([]byte, len(data)), int64(at)); err != nil {
		d.t.Fatal(err)
	}
}
