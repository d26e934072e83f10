package kv

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// crashedStore returns the filesystem of a store that crashed with two batches in its WAL.
func crashedStore(t *testing.T) vfs.FS {
	t.Helper()
	mem := vfs.NewCrashableMem()
	d := open(t, "db", Options{FS: mem})
	defer d.Close()
	set(t, d, true, "a", "b", "c")
	b := d.NewBatch()
	b.Delete([]byte("b"))
	for i := range 100 { // Many tombstones trigger background statistics collection.
		b.Delete(fmt.Appendf(nil, "b%d", i))
	}
	if err := b.Commit(true); err != nil {
		t.Fatal(err)
	}
	return crash(mem)
}

// TestFailedOpen fails each filesystem operation of Open in turn. No failure may panic, be
// reported as corruption or lose data.
func TestFailedOpen(t *testing.T) {
	t.Parallel()
	for n, hit := int32(1), true; hit; n++ {
		mem := crashedStore(t).(*vfs.MemFS)
		var ops atomic.Int32
		what := make(chan errorfs.Op, 1)
		fail := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if ops.Add(1) != n {
				return nil
			}
			what <- op
			switch op.Kind { // Include the path, as package os does.
			case errorfs.OpFileRead, errorfs.OpFileReadAt:
				return &fs.PathError{Op: "read", Path: op.Path, Err: syscall.EIO}
			case errorfs.OpGetDiskUsage:
			default:
				if op.Kind.ReadOrWrite() == errorfs.OpIsRead {
					return &fs.PathError{Op: "stat", Path: op.Path, Err: syscall.EIO}
				}
			}
			return syscall.EIO
		})
		ended := make(chan error, 2)
		go func() {
			d, err := Open("db", Options{FS: errorfs.Wrap(mem, fail), Fatal: func(err error) { ended <- err }})
			if err == nil {
				err = d.Close()
			}
			ended <- err
		}()
		err := <-ended
		var op errorfs.Op
		select {
		case op = <-what:
		default:
			hit = false
		}
		if errors.Is(err, ErrCorrupt) || err != nil && !strings.Contains(err.Error(), "db") && !strings.Contains(err.Error(), " "+op.Path+":") {
			t.Errorf("operation %d, of kind %d on %s: %v", n, op.Kind, op.Path, err)
		}
		d := open(t, "db", Options{FS: crash(mem)})
		if got := strings.Join(keys(t, d, "", ""), " "); got != "a c" {
			t.Errorf("operation %d (kind %d on %s): keys after reopening = %q", n, op.Kind, op.Path, got)
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestOnlyReadFailuresAreCorruption(t *testing.T) {
	for _, op := range []string{"read", "write"} {
		mem := crashedStore(t)
		fail := errorfs.InjectorFunc(func(o errorfs.Op) error {
			if strings.HasSuffix(o.Path, ".log") && (o.Kind == errorfs.OpFileRead) == (op == "read") {
				return &fs.PathError{Op: op, Path: o.Path, Err: syscall.EIO}
			}
			return nil
		})
		if _, err := Open("db", Options{FS: errorfs.Wrap(mem, fail)}); err == nil || errors.Is(err, ErrCorrupt) != (op == "read") {
			t.Errorf("%s fails: %v", op, err)
		}
	}
}

func TestWALRotationFailureIsFatal(t *testing.T) {
	for kind, after := range map[errorfs.OpKind]int{errorfs.OpCreate: 10, errorfs.OpReuseForWrite: 2000} { // WAL files are recycled later on.
		var failing, hit atomic.Bool
		fail := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if failing.Load() && op.Kind == kind && strings.HasSuffix(op.Path, ".log") {
				hit.Store(true)
				return &fs.PathError{Op: "make", Path: op.Path, Err: syscall.EIO}
			}
			return nil
		})
		ended := make(chan error, 1)
		d := open(t, "db", Options{FS: errorfs.Wrap(vfs.NewMem(), fail), MemtableBytes: 256 << 10, Fatal: func(err error) { ended <- err }})
		go func() { // This goroutine blocks forever after the fatal error.
			for i := 0; ; i++ {
				failing.Store(i > after)
				b := d.NewBatch()
				b.Set(fmt.Append(nil, i), make([]byte, 1000))
				if err := b.Commit(false); err != nil {
					ended <- err
					return
				}
			}
		}()
		if err := <-ended; !errors.Is(err, syscall.EIO) || !strings.Contains(err.Error(), ".log") || !hit.Load() {
			t.Errorf("operation of kind %d: ended with %v", kind, err)
		}
	}
}

// A power loss can keep a new marker and drop an older directory entry, unless that was synced.
func TestManifestIsDurableBeforeItsMarker(t *testing.T) {
	mem := crashedStore(t).(*vfs.MemFS)
	var markers atomic.Int32
	inspect := errorfs.InjectorFunc(func(op errorfs.Op) error {
		_, number, isMarker := strings.Cut(op.Path, ".MANIFEST-")
		if op.Kind != errorfs.OpCreate || !isMarker {
			return nil
		}
		markers.Add(1)
		if _, err := crash(mem).Stat("db/MANIFEST-" + number); err != nil {
			t.Errorf("after a crash at %s: %v", op.Path, err)
		}
		return nil
	})
	if err := open(t, "db", Options{FS: errorfs.Wrap(mem, inspect)}).Close(); err != nil {
		t.Fatal(err)
	}
	if markers.Load() == 0 {
		t.Error("no marker was created")
	}
}
