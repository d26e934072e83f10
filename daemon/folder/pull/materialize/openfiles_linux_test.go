package materialize

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A write to a mapped page that is already dirty changes no timestamp. Sweep must not lose such
// a write to a displaced file.
func TestSweepPreservesMappedWrite(t *testing.T) {
	for _, before := range []string{"old", "mine"} {
		t.Run(before, func(t *testing.T) {
			fx := newRealFixture(t, t.TempDir()) // Avoid tmpfs, where mapped writes may never update timestamps.
			old, now := fx.file("old"+padding, 0o644, 1), fx.file("new"+padding, 0o644, 2)
			fx.create("f", old)
			res := fx.run(fx.diff(map[id.Path]entry.Entry{"f": old}, map[id.Path]entry.Entry{"f": now}))
			f, err := os.OpenFile(filepath.Join(fx.dir, string(res["f"].Displaced)), os.O_RDWR, 0)
			fx.must(err)
			page, err := unix.Mmap(int(f.Fd()), 0, 64, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
			fx.must(errors.Join(err, f.Close()))
			copy(page, "---")
			copy(page, before)
			last := sync.OnceValue(func() error {
				copy(page[8:], "LAST")
				return unix.Munmap(page)
			})
			t.Cleanup(failpoint.Reset)
			failpoint.Set("materialize/before-drop", last)
			fx.advance(2 * time.Minute)
			_, err = fx.x.Sweep(context.Background())
			fx.must(err)
			fx.must(last()) // Write now if Sweep did not reach the failpoint.
			fx.sweepAll()
			if all := strings.Join(fx.reingested, "\n"); !strings.Contains(all, "LAST") {
				t.Errorf("the last write was lost; reingested %q", all)
			}
		})
	}
}

// A displaced file that is open for writing must be rescued before its chunks are overwritten.
func TestSweepRescuesOpenFile(t *testing.T) {
	fx := newRealFixture(t, t.TempDir())
	old, now := fx.file("old"+padding, 0o644, 1), fx.file("new"+padding, 0o644, 2)
	fx.create("f", old)
	res := fx.run(fx.diff(map[id.Path]entry.Entry{"f": old}, map[id.Path]entry.Entry{"f": now}))
	f, err := os.OpenFile(filepath.Join(fx.dir, string(res["f"].Displaced)), os.O_RDWR, 0)
	fx.must(err)
	defer f.Close()
	fx.must(os.Chmod(f.Name(), 0o600)) // Change the stat so that Sweep cannot trust it.
	for _, more := range []string{"", "it grows"} {
		_, err = f.WriteAt([]byte(more), int64(old.Size))
		fx.must(err)
		fx.x.resetRescued()
		fx.resetCalls()
		fx.advance(2 * time.Minute)
		_, err = fx.x.Sweep(context.Background())
		fx.must(err)
		if !slices.Contains(fx.rescued, id.Path("f")) {
			t.Errorf("rescued %q, want f", fx.rescued)
		}
	}
	// A rescue is retried if the disk was full, but not if the chunks were overwritten.
	for _, tc := range []struct {
		err   error
		tries int
	}{{syscall.ENOSPC, 3}, {fmt.Errorf("a chunk: %w", ErrChanged), 1}} {
		fx.x.resetRescued()
		fx.resetCalls()
		fx.handlerErr = tc.err
		for range 3 {
			fx.advance(time.Minute)
			_, err = fx.x.Sweep(context.Background())
			fx.must(err)
		}
		if len(fx.rescued) != tc.tries {
			t.Errorf("%v: rescued %d times, want %d", tc.err, len(fx.rescued), tc.tries)
		}
	}
}

// Restarts must not postpone the sweep, because every member has to remember the proposals on
// which displaced files are based.
func TestRestartDoesNotPostponeSweep(t *testing.T) {
	fx := newRealFixture(t, t.TempDir())
	fx.clock = time.Now()
	old, now := fx.file("old"+padding, 0o644, 1), fx.file("new"+padding, 0o644, 2)
	fx.create("f", old)
	fx.run(fx.diff(map[id.Path]entry.Entry{"f": old}, map[id.Path]entry.Entry{"f": now}))
	for _, left := range []int{1, 1, 0} {
		fx.advance(25 * time.Second)
		fx.restart()
		fx.must(fx.x.Recover(context.Background()))
		out, err := fx.x.Sweep(context.Background())
		fx.must(err)
		if out.Waiting != left {
			t.Errorf("Sweep = %+v, want %d waiting", out, left)
		}
	}
}

// resetRescued forgets which files were rescued, as a restart would.
func (x *Executor) resetRescued() {
	for _, k := range x.displaced {
		k.rescued = false
	}
}

// killableFS rejects all modifications once dead is set. It simulates a kill on a real
// filesystem, where other programs can map files.
type killableFS struct {
	vfs.FS
	dead *atomic.Bool
}

func (m killableFS) do(f func() error) error {
	if m.dead.Load() {
		return failpoint.ErrInjected
	}
	return f()
}

func (m killableFS) Rename(from, to id.Path, how vfs.RenameMode) error {
	return m.do(func() error { return m.FS.Rename(from, to, how) })
}
func (m killableFS) Unlink(p id.Path) error { return m.do(func() error { return m.FS.Unlink(p) }) }
func (m killableFS) Rmdir(p id.Path) error  { return m.do(func() error { return m.FS.Rmdir(p) }) }
func (m killableFS) Mkdir(p id.Path, mode uint32) error {
	return m.do(func() error { return m.FS.Mkdir(p, mode) })
}
func (m killableFS) Symlink(target string, p id.Path) error {
	return m.do(func() error { return m.FS.Symlink(target, p) })
}
func (m killableFS) Chmod(p id.Path, mode uint32) error {
	return m.do(func() error { return m.FS.Chmod(p, mode) })
}
func (m killableFS) ChmodSame(p id.Path, was vfs.Stat, mode uint32) error {
	return m.do(func() error { return m.FS.ChmodSame(p, was, mode) })
}
func (m killableFS) SetMTime(p id.Path, t filetime.Time) error {
	return m.do(func() error { return m.FS.SetMTime(p, t) })
}
func (m killableFS) Create(p id.Path, mode uint32) (h vfs.Handle, err error) {
	err = m.do(func() error { h, err = m.FS.Create(p, mode); return err })
	return killableHandle{h, m}, err
}
func (m killableFS) Open(p id.Path) (vfs.Handle, error) {
	h, err := m.FS.Open(p)
	if err != nil {
		return nil, err
	}
	return killableHandle{h, m}, nil
}

type killableHandle struct {
	vfs.Handle
	m killableFS
}

func (h killableHandle) Chmod(mode uint32) error {
	return h.m.do(func() error { return h.Handle.Chmod(mode) })
}
func (h killableHandle) SetMTime(t filetime.Time) error {
	return h.m.do(func() error { return h.Handle.SetMTime(t) })
}

// existingFile returns a regular file that exists before the change, or "" if there is none.
func (c change) existingFile() id.Path {
	for _, p := range []id.Path{c.paths[0], c.paths[0].Join("c")} {
		if c.old[p].Kind == entry.File {
			return p
		}
	}
	return ""
}

// recoverWhileOpen kills a commit at the given window, opens the old and new files as
// r.openMode specifies, and recovers. The files are written and closed at the window closeAt,
// or after recovery if it is not reached. It returns the windows that recovery reached.
func (m *matrix) recoverWhileOpen(r race, at visit, closeAt string) []visit {
	m.races++
	t := labelled{m.t, fmt.Sprintf("%v, killed at %v, open until %q", r, at, closeAt)}
	m.store.resetCalls()
	d, root := realDisk(t)
	defer d.cleanup()
	fsys := killableFS{d.in, new(atomic.Bool)}
	fx := initFixture(t, m.store, d, &fixture{fs: fsys})
	u := &simUser{disk: d, t: t}
	fx.prepare(r.change)
	items, p := fx.diff(r.change.old, r.change.want), r.change.existingFile()
	u.outside, u.originalIno = u.outsideTree(), fx.stat(p).Ino
	defer failpoint.Reset()
	m.setFailpoints(u, r.events, func(s visit) {
		if s == at {
			fsys.dead.Store(true)
		}
	})
	if m := r.change.move; m != nil {
		_ = fx.x.Move([]Move{{From: m.From, To: m.To, Expect: fx.stat(m.From)}}, nil)
	} else if s, err := fx.x.Stage(context.Background(), items); err == nil {
		_, _ = fx.x.Commit(s, nil, nil)
	}
	if !fsys.dead.Load() {
		t.Errorf("the commit did not reach the kill window")
	}
	fx.dir = root
	fx.restart()
	for _, p := range []id.Path{p, u.findDisplaced()} {
		if st := fx.stat(p); p != "" && st.Kind == vfs.File {
			u.keepOpen(r.openMode, p)
		}
	}
	failpoint.Reset()
	visited := m.setFailpoints(u, nil, func(s visit) {
		if s.window == closeAt {
			u.finish()
		}
	})
	fx.must(fx.x.Recover(context.Background()))
	failpoint.Reset()
	_, err := fx.x.Sweep(context.Background())
	fx.must(err)
	u.finish()
	fx.sweepAll()
	fx.must(fx.x.DropLeftovers())
	u.check(fx.reingested, false)
	fx.checkConverges(r.change.want)
	return *visited
}

// sampledKills maps a change to the only window at which a sampled run kills it.
var sampledKills = map[string]string{"file to file": "exchanged", "attributes": "mode-set", "swap": "displaced", "directory to directory": "exchanged"}

// Recovery must not lose data while other programs have the files open, mapped or leased.
func TestRecoverWithOpenFiles(t *testing.T) {
	m := newMatrix(t, 2)
	covered := map[string]bool{}
	for _, c := range append(changes(m.store), readOnlyChanges(m.store)...) {
		if c.existingFile() == "" || c.name == "big file" || m.stride > 1 && sampledKills[c.name] == "" {
			continue
		}
		r := race{system: "linux", change: c}
		for _, at := range m.run(r) {
			if at.window == "materialize/before-drop" {
				break // The remaining windows belong to Sweep.
			}
			if m.stride > 1 && at.window != "materialize/"+sampledKills[c.name] {
				continue
			}
			m.recoverWithEachOpenMode(r, at, covered)
			if c.name == "file to file" && at.window == "materialize/exchanged" { // Also make recovery roll back the exchange.
				m.recoverWithEachOpenMode(race{system: "linux", change: c, events: []event{{"materialize/before-exchange", 1, "replace", "d/p"}}}, at, covered)
			}
		}
	}
	for _, name := range m.windows {
		if strings.HasPrefix(name, "materialize/recover-") && !covered[name] {
			t.Errorf("no case reached %s with an open file", name)
		}
	}
	t.Logf("%d races", m.races)
}

// recoverWithEachOpenMode runs recoverWhileOpen for every open mode and every window of the
// recovery. It adds those windows to covered.
func (m *matrix) recoverWithEachOpenMode(r race, at visit, covered map[string]bool) {
	for _, r.openMode = range openModes {
		visited := map[string]bool{}
		for _, s := range m.recoverWhileOpen(r, at, "") {
			visited[s.window] = true
		}
		for name := range visited {
			covered[name] = true
			m.recoverWhileOpen(r, at, name)
		}
	}
}
