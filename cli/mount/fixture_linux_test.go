package mount

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	daemon "github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// mounted is a daemon that syncs a folder, and a real mount of that folder, both in this process.
// The folder ignores names that end in .tmp.
type mounted struct {
	t                          *testing.T
	home, synced, point, spool string
	trash                      string
	daemon                     *api.Client
	stopDaemon                 func()
	root                       *folderRoot
	server                     *fuse.Server

	// neverExpires makes the kernel keep names until the mount tells it of a change.
	neverExpires bool

	// intercept, if set, runs in place of each call that the mount makes.
	intercept atomic.Pointer[func(call *api.Call, send func() error) error]
	problem   atomic.Pointer[reason.Reason]
}

func newMounted(t *testing.T) *mounted {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("FUSE is not available: %v", err)
	}
	m := &mounted{t: t, home: filepath.Join(t.TempDir(), "h"), synced: t.TempDir(), point: t.TempDir(), spool: t.TempDir()}
	m.must(device.Close())
	m.must(daemon.Init(daemon.InitOptions{Home: m.home, Name: "a", Listen: testutil.PrivateLoopback()}))
	m.daemon = api.NewClient(m.home).KeepingAlive()
	m.startDaemon()
	t.Cleanup(func() { m.stopDaemon() })
	m.must(os.WriteFile(filepath.Join(m.synced, ".lockstepignore"), []byte("*.tmp\n"), 0o644))
	_, err = api.OpFolderAdd.Call(t.Context(), m.daemon, api.FolderAddRequest{Path: api.RawPath(m.synced), Name: "docs"})
	m.must(err)
	m.wait()
	m.trash = t.TempDir()
	m.mount()
	t.Cleanup(m.unmount)
	return m
}

func (m *mounted) mount() {
	t := m.t
	var err error
	o := Options{Service: m, Folder: "docs", SpoolDir: m.spool, TrashDir: m.trash, Problem: m.problem.Store}
	m.root = NewFolderRoot(t.Context(), o).(*folderRoot)
	options := FUSEOptions()
	options.DirectMount = true
	if m.neverExpires {
		*options.EntryTimeout = time.Hour
	}
	m.server, err = serveAt(m.point, m.root, options)
	if err != nil {
		t.Skipf("cannot mount: %v", err)
	}
}

// Do implements api.Service.
func (m *mounted) Do(ctx context.Context, call *api.Call) error {
	send := func() error { return m.daemon.Do(ctx, call) }
	if intercept := m.intercept.Load(); intercept != nil {
		return (*intercept)(call, send)
	}
	return send()
}

// onCalls intercepts the calls of one operation.
func (m *mounted) onCalls(op *api.Operation, f func(send func() error) error) {
	intercept := func(call *api.Call, send func() error) error {
		if call.Op != op {
			return send()
		}
		return f(send)
	}
	m.intercept.Store(&intercept)
}

// countCalls counts the calls of one operation from now on.
func (m *mounted) countCalls(op *api.Operation) *atomic.Int64 {
	count := new(atomic.Int64)
	m.onCalls(op, func(send func() error) error {
		count.Add(1)
		return send()
	})
	return count
}

func (m *mounted) setPatience(patience time.Duration) {
	c := m.root.node.volume.client
	c.mu.Lock()
	defer c.mu.Unlock()
	c.patience = patience
}

func (m *mounted) startDaemon() {
	ctx, cancel := context.WithCancel(context.Background())
	ready := make(chan struct{})
	done := make(chan error, 1)
	go func() { done <- daemon.Run(ctx, daemon.RunOptions{Home: m.home, Ready: func(string) { close(ready) }}) }()
	select {
	case <-ready:
	case err := <-done:
		cancel()
		m.t.Fatalf("start the daemon: %v", err)
	}
	m.stopDaemon = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			m.t.Errorf("stop the daemon: %v", err)
		}
	})
}

func (m *mounted) unmount() {
	if m.server != nil {
		m.must(m.server.Unmount())
		m.server = nil
		m.must(m.root.Close())
	}
}

func (m *mounted) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *mounted) wantError(err, want error) {
	m.t.Helper()
	if !errors.Is(err, want) {
		m.t.Fatalf("got %v, want %v", err, want)
	}
}

func (m *mounted) at(name string) string { return filepath.Join(m.point, name) }

func (m *mounted) write(name, content string) {
	m.t.Helper()
	m.must(os.WriteFile(m.at(name), []byte(content), 0o644))
}

// open returns a file that is closed at the latest when the test ends.
func (m *mounted) open(name string, flags int) *os.File {
	m.t.Helper()
	file, err := os.OpenFile(m.at(name), flags, 0o644)
	m.must(err)
	m.t.Cleanup(func() { _ = file.Close() }) // The test may have closed it.
	return file
}

// writeElsewhere changes a file in the synced directory, and waits until the mount shows its size.
func (m *mounted) writeElsewhere(name, content string) {
	m.t.Helper()
	m.must(os.WriteFile(filepath.Join(m.synced, name), []byte(content), 0o644))
	m.wait()
	m.until("the mount shows "+name, func() bool {
		info, err := os.Stat(m.at(name))
		return err == nil && info.Size() == int64(len(content))
	})
}

func (m *mounted) wait() {
	m.t.Helper()
	_, err := api.OpWait.Call(m.t.Context(), m.daemon, api.WaitRequest{Folder: "docs", Timeout: time.Minute})
	m.must(err)
}

func (m *mounted) until(what string, holds func() bool) {
	m.t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			m.t.Fatalf("gave up waiting until %s", what)
		}
	}
}

// files returns the contents of the regular files below dir, without Lockstep's own.
func (m *mounted) files(dir string) map[string]string {
	m.t.Helper()
	all := make(map[string]string)
	m.must(fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == ".lockstep":
			return fs.SkipDir
		case name == ".lockstepignore", !entry.Type().IsRegular():
			return nil
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		all[name] = string(data)
		return err
	}))
	return all
}

// wantFiles checks the regular files below dir.
func (m *mounted) wantFiles(dir string, want map[string]string) {
	m.t.Helper()
	got := m.files(dir)
	for name, content := range want {
		if found, ok := got[name]; !ok || found != content {
			m.t.Fatalf("%s in %s: got %d bytes %.40q (present: %t), want %d bytes %.40q", name, dir, len(found), found, ok, len(content), content)
		}
		delete(got, name)
	}
	for name := range got {
		m.t.Fatalf("%s has the unexpected file %s", dir, name)
	}
}

// wantSynced checks what has reached the synced directory.
func (m *mounted) wantSynced(want map[string]string) {
	m.t.Helper()
	m.wait()
	m.wantFiles(m.synced, want)
}

// wantRange checks a read of an open file.
func (m *mounted) wantRange(file *os.File, content []byte, offset, length int) {
	m.t.Helper()
	got := make([]byte, length)
	n, err := file.ReadAt(got, int64(offset))
	if err != io.EOF {
		m.must(err)
	}
	want := content[min(offset, len(content)):min(offset+length, len(content))]
	if !bytes.Equal(got[:n], want) {
		m.t.Fatalf("%d bytes at %d of %s differ: got %d bytes, want %d", length, offset, file.Name(), n, len(want))
	}
}
