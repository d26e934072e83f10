package kv

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// disk wraps Pebble's filesystem to add file names to errors. It passes these unrecoverable
// errors to Options.Fatal instead of returning them:
//
//   - A failed sync, after which the state on disk is unknown.
//   - A failure to create or write the WAL of a running store.
//   - Any failure after pebble.Open starts flushing the replayed WAL. Open would close
//     resources that its background jobs still use, causing a panic.
//
// A write that finds the disk full waits instead; see StalledError.
type disk struct {
	vfs.FS
	dir   string      // of the store
	fatal func(error) // if nil, all errors are returned
	phase atomic.Int32
}

// Values of disk.phase.
const (
	running int32 = iota
	opening
	recovering // still opening, but background jobs may be running
)

func (d *disk) open(dir string, o *pebble.Options) (*pebble.DB, error) {
	d.phase.Store(opening)
	defer d.phase.Store(running)
	return pebble.Open(dir, o)
}

func (d *disk) onFlushBegin(pebble.FlushInfo) { d.phase.CompareAndSwap(opening, recovering) }

// checkError adds the file name to err. If the error is unrecoverable, it calls fatal and never
// returns.
func (d *disk) checkError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	err = withName(op, name, err)
	phase := d.phase.Load()
	inLiveLog := phase == running && strings.HasSuffix(name, ".log")
	isFatal := op == "sync" || phase == recovering || inLiveLog
	if d.fatal == nil || !isFatal {
		return err
	}
	d.fatal(fmt.Errorf("key-value store: %w", err))
	select {}
}

// withName adds the file name to err, unless it has one.
func withName(op, name string, err error) error {
	_, named := errors.AsType[*fs.PathError](err)
	if _, link := errors.AsType[*os.LinkError](err); named || link {
		return err
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// openFile wraps the file that open returns.
func (d *disk) openFile(op, name string, open func() (vfs.File, error)) (vfs.File, error) {
	var f vfs.File
	err := d.persist(op, name, func() (err error) {
		f, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	return diskFile{f, name, d}, nil
}

// Unwrap implements vfs.FS.
func (d *disk) Unwrap() vfs.FS { return d.FS }

// Create implements vfs.FS.
func (d *disk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.openFile("create", name, func() (vfs.File, error) { return d.FS.Create(name, c) })
	if err != nil || !strings.HasPrefix(d.PathBase(name), "MANIFEST-") {
		return f, err
	}
	// Pebble syncs the directory only after it has also created the marker that names the manifest.
	// If a power loss kept the marker alone, the store could not be opened.
	if err := d.syncDir(d.PathDir(name)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (d *disk) syncDir(name string) error {
	dir, err := d.OpenDir(name)
	if err != nil {
		return err
	}
	err = dir.Sync()
	return errors.Join(err, dir.Close())
}

// OpenReadWrite implements vfs.FS.
func (d *disk) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return d.openFile("open", name, func() (vfs.File, error) { return d.FS.OpenReadWrite(name, c, o...) })
}

// OpenDir implements vfs.FS.
func (d *disk) OpenDir(name string) (vfs.File, error) {
	return d.openFile("open", name, func() (vfs.File, error) { return d.FS.OpenDir(name) })
}

// ReuseForWrite implements vfs.FS.
func (d *disk) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.openFile("open", name, func() (vfs.File, error) { return d.FS.ReuseForWrite(old, name, c) })
}

// Rename implements vfs.FS.
func (d *disk) Rename(old, name string) error {
	return d.persist("rename", name, func() error { return d.FS.Rename(old, name) })
}

// List implements vfs.FS.
func (d *disk) List(dir string) ([]string, error) {
	names, err := d.FS.List(dir)
	return names, d.checkError("list", dir, err)
}

// GetDiskUsage implements vfs.FS.
func (d *disk) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	u, err := d.FS.GetDiskUsage(dir)
	if errors.Is(err, vfs.ErrUnsupported) { // Pebble tolerates this.
		return u, err
	}
	return u, d.checkError("statfs", dir, err)
}

type diskFile struct {
	vfs.File
	name string
	d    *disk
}

// Write implements vfs.File.
func (f diskFile) Write(p []byte) (int, error) {
	written := 0
	err := f.d.persist("write", f.name, func() error {
		n, err := f.File.Write(p[written:])
		written += n
		return err
	})
	return written, err
}

// Close implements vfs.File.
func (f diskFile) Close() error { return f.d.checkError("close", f.name, f.File.Close()) }

// Sync implements vfs.File.
func (f diskFile) Sync() error { return f.d.checkError("sync", f.name, f.File.Sync()) }

// SyncData implements vfs.File.
func (f diskFile) SyncData() error { return f.d.checkError("sync", f.name, f.File.SyncData()) }

// SyncTo implements vfs.File.
func (f diskFile) SyncTo(length int64) (bool, error) {
	full, err := f.File.SyncTo(length)
	return full, f.d.checkError("sync", f.name, err)
}

// isReadFailure reports whether err is EIO from a read. Failed writes do not imply that stored
// data was lost.
func isReadFailure(err error) bool {
	e, ok := errors.AsType[*fs.PathError](err)
	return ok && e.Op == "read" && errors.Is(e, syscall.EIO)
}
