package kv

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestFullDiskStallsWrites makes every other operation that needs space fail, from the recovery of
// the WAL to flushes. With retries, the store must work as usual.
func TestFullDiskStallsWrites(t *testing.T) {
	t.Parallel()
	mem := crashedStore(t).(*vfs.MemFS)
	var attempts, stalls atomic.Int32
	fail := errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpRename, errorfs.OpReuseForWrite:
			if attempts.Add(1)%2 == 1 {
				return syscall.ENOSPC
			}
		default:
		}
		return nil
	})
	retry := func(err error) {
		stalled, ok := errors.AsType[*StalledError](err)
		if !ok {
			panic(err) // The test would hang.
		}
		stalls.Add(1)
		stalled.Retry()
	}
	d := open(t, "db", Options{FS: errorfs.Wrap(mem, fail), Fatal: retry})
	const added = 20
	for i := range added {
		set(t, d, true, fmt.Sprint("key", i))
		if i%3 > 0 {
			continue
		}
		if err := d.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	recovered := open(t, "db", Options{FS: crash(mem)})
	if got := keys(t, recovered, "", ""); len(got) != added+2 || stalls.Load() == 0 {
		t.Errorf("after %d stalls and a crash, the keys are %q", stalls.Load(), got)
	}
	if err := errors.Join(d.Close(), recovered.Close()); err != nil {
		t.Error(err)
	}
}
