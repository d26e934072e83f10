package memfs

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"sync"
	"syscall"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Op names an operation for hooks and injected errors.
type Op string

// The operations of vfs.FS and vfs.Handle. OpChmod and OpSetMTime apply to both.
const (
	OpLstat     Op = "lstat"
	OpReadDir   Op = "readdir"
	OpOpen      Op = "open"
	OpCreate    Op = "create"
	OpMkdir     Op = "mkdir"
	OpSymlink   Op = "symlink"
	OpReadlink  Op = "readlink"
	OpUnlink    Op = "unlink"
	OpRmdir     Op = "rmdir"
	OpRename    Op = "rename"
	OpChmod     Op = "chmod"
	OpSetMTime  Op = "setmtime"
	OpSyncDir   Op = "syncdir"
	OpSyncAll   Op = "syncall"
	OpFreeBytes Op = "statfs"
	OpRead      Op = "read"
	OpWrite     Op = "write"
	OpTruncate  Op = "truncate"
	OpStat      Op = "stat"
	OpSync      Op = "sync"
	OpLease     Op = "lease"
	OpClose     Op = "close"
)

// Changes reports whether op can modify the filesystem or make changes durable.
func (op Op) Changes() bool {
	switch op {
	case OpCreate, OpMkdir, OpSymlink, OpUnlink, OpRmdir, OpRename, OpChmod, OpSetMTime,
		OpSyncDir, OpSyncAll, OpWrite, OpTruncate, OpSync:
		return true
	}
	return false
}

// Call describes one filesystem operation.
type Call struct {
	Op   Op
	Path id.Path // for a handle, the path at which it was opened
	To   id.Path // target of a rename
	N    int     // sequence number, starting at 1
}

// String formats the call, for example as "rename a -> b".
func (c Call) String() string {
	if c.Op == OpRename {
		return fmt.Sprintf("%s %s -> %s", c.Op, c.Path, c.To)
	}
	return fmt.Sprintf("%s %s", c.Op, c.Path)
}

// ErrInjected is the default error for Fail.
var ErrInjected = errors.New("injected failure")

type faults struct {
	mu    sync.Mutex // guards the fields below
	hook  func(Call) error
	rules []*rule
	calls int
	count map[Op]int
}

type rule struct {
	op      Op
	pattern string
	nth     int
	seen    int
	err     error
}

// Hook sets a function to call before each operation, or removes it if f is nil. If f returns
// an error, the operation fails with it. No lock is held, so f may run concurrently and may
// call Crash or use the filesystem through Plain.
func (m *FS) Hook(f func(Call) error) {
	m.faults.mu.Lock()
	defer m.faults.mu.Unlock()
	m.faults.hook = f
}

// Observe sets a function to call after each successful modification through any view, in
// order, or removes it if f is nil. It must not block or use the filesystem.
func (m *FS) Observe(f func(Call)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.observe = f
}

// Fail makes the nth subsequent matching operation fail with err, counting from 1. If nth is 0,
// every match fails. A nil err means ErrInjected.
//
// The pattern has the syntax of path.Match and is compared with the path and with the target of
// a rename. An empty op or pattern matches everything.
//
// A failed Close leaves the handle open. A failed Sync leaves the file clean but not durable.
func (m *FS) Fail(op Op, pattern string, nth int, err error) {
	if _, perr := path.Match(pattern, ""); perr != nil {
		panic(perr)
	}
	if err == nil {
		err = ErrInjected
	}
	m.faults.mu.Lock()
	defer m.faults.mu.Unlock()
	m.faults.rules = append(m.faults.rules, &rule{op: op, pattern: pattern, nth: nth, err: err})
}

// ClearFaults removes all rules added by Fail.
func (m *FS) ClearFaults() {
	m.faults.mu.Lock()
	defer m.faults.mu.Unlock()
	m.faults.rules = nil
}

// Ops returns the number of operations attempted, including failed ones.
func (m *FS) Ops() int {
	m.faults.mu.Lock()
	defer m.faults.mu.Unlock()
	return m.faults.calls
}

// OpCount returns the number of times that op was attempted.
func (m *FS) OpCount(op Op) int {
	m.faults.mu.Lock()
	defer m.faults.mu.Unlock()
	return m.faults.count[op]
}

// Stop makes all later operations through this view fail with err, or fs.ErrClosed if err is
// nil. It keeps the goroutines of a simulated dead process from modifying the disk. Crash still
// works.
func (m *FS) Stop(err error) {
	if err == nil {
		err = fs.ErrClosed
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopped = err
}

func (m *FS) before(c Call) error {
	f := m.faults
	if f == nil {
		return nil
	}
	f.mu.Lock()
	f.calls++
	c.N = f.calls
	if f.count == nil {
		f.count = map[Op]int{}
	}
	f.count[c.Op]++
	hook := f.hook
	var err error
	for _, r := range f.rules {
		if r.matches(c) && err == nil {
			err = r.err
		}
	}
	f.mu.Unlock()
	if hook != nil {
		if herr := hook(c); herr != nil {
			return herr
		}
	}
	return err
}

func (r *rule) matches(c Call) bool {
	if r.op != "" && r.op != c.Op {
		return false
	}
	if r.pattern != "" {
		a, _ := path.Match(r.pattern, string(c.Path))
		b, _ := path.Match(r.pattern, string(c.To))
		if !a && !(b && c.Op == OpRename) {
			return false
		}
	}
	r.seen++
	return r.nth == 0 || r.seen == r.nth
}

// MakeOther creates a special file, such as a FIFO, at p.
func (m *FS) MakeOther(p id.Path) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, err := m.createInode(p, vfs.Other, 0o644)
	return err
}

// Mount sets whether the directory p is a mount point. Operations at or below a mount point
// fail with vfs.ErrMount.
func (m *FS) Mount(p id.Path, on bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	d, err := m.dir(p.Dir())
	if err != nil {
		return err
	}
	n := d.entries[m.key(p.Base())].node
	if n == nil || n.kind != vfs.Dir {
		return syscall.ENOTDIR
	}
	n.mount = on
	return nil
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
