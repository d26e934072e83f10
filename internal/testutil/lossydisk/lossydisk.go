// Package lossydisk gives tests a disk that has lost what the kernel still has in memory. For tests only.
//
// After a sync that failed the kernel may say that all is well from then on, and give back from its memory what
// the next power cut takes. What counts as durable has to be read from the disk.
package lossydisk

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Disk is an ext4 filesystem in a file, mounted until the test ends.
type Disk struct {
	// Dir is where it is mounted.
	Dir string

	t     testing.TB
	image string
}

// New mounts a disk of 32 MiB. It skips the test without root's rights and LOCKSTEP_LONG=1.
func New(t testing.TB) *Disk {
	t.Helper()
	if os.Getenv("LOCKSTEP_LONG") == "" || os.Getuid() != 0 {
		t.Skip("SKIPPED: needs root, for a disk of its own; and LOCKSTEP_LONG=1")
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

// Lose overwrites data, which was written to a file of the disk, with zeros on the disk alone.
func (d *Disk) Lose(data []byte) {
	d.t.Helper()
	d.run("sync", "--file-system", d.Dir)
	all, err := os.ReadFile(d.image)
	if err != nil {
		d.t.Fatal(err)
	}
	at := bytes.Index(all, data)
	if at < 0 {
		d.t.Fatal("the disk does not hold what was written")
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
