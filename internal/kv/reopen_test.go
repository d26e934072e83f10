package kv

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// slowFS blocks compactions and can fail OpenDir.
type slowFS struct {
	vfs.FS
	started, resume chan struct{}
	refuse          atomic.Int32 // number of OpenDir calls to fail
}

func (f *slowFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == "pebble-compaction" {
		f.started <- struct{}{}
		<-f.resume
	}
	return f.FS.Create(name, c)
}

var errFewFiles = errors.New("too many open files")

func (f *slowFS) OpenDir(name string) (vfs.File, error) {
	if f.refuse.Add(-1) >= 0 {
		return nil, errFewFiles
	}
	return f.FS.OpenDir(name)
}

func TestReleaseMemoryDuringCompaction(t *testing.T) {
	fs := &slowFS{FS: vfs.NewMem(), started: make(chan struct{}), resume: make(chan struct{})}
	d := open(t, "kv", Options{FS: fs})
	for range 8 { // Pebble compacts at four tables and stalls writes at twelve.
		set(t, d, false, "a", "b")
		if err := d.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	<-fs.started
	if err := d.ReleaseMemory(); !errors.Is(err, ErrBusy) {
		t.Errorf("ReleaseMemory during a compaction = %v, want ErrBusy", err)
	}
	close(fs.resume)
	go func() { // Unblock any further compactions.
		for range fs.started {
		}
	}()
	for err := ErrBusy; err != nil; err = d.ReleaseMemory() {
		if !errors.Is(err, ErrBusy) {
			t.Fatal(err)
		}
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	close(fs.started)
}

func TestReleaseMemoryRetriesOpen(t *testing.T) {
	t.Parallel()
	fs := &slowFS{FS: vfs.NewMem()}
	d := open(t, "kv", Options{FS: fs})
	set(t, d, false, "a")
	fs.refuse.Store(3)
	if err := d.ReleaseMemory(); err != nil {
		t.Fatal(err)
	}
	if got := keys(t, d, "", ""); len(got) != 1 {
		t.Errorf("it holds %v", got)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}
