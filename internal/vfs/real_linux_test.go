package vfs

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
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
)

// childEnv makes the test binary run one entry of children instead of the tests. It is used to
// act as another process or user, or in another mount namespace.
const childEnv = "LOCKSTEP_VFS_CHILD"

var children = map[string]func(dir string) error{}

func TestMain(m *testing.M) {
	if name, dir, ok := strings.Cut(os.Getenv(childEnv), ":"); ok {
		if err := children[name](dir); err != nil {
			fmt.Println("child:", err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

func child(name, dir string, attr *syscall.SysProcAttr) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe") // This works even if the binary's directory is inaccessible.
	cmd.Env = append(os.Environ(), childEnv+"="+name+":"+dir)
	cmd.SysProcAttr = attr
	return cmd
}

// runChild runs a child process to completion. It skips the test if the process cannot start.
func runChild(t *testing.T, name, dir string, attr *syscall.SysProcAttr) {
	t.Helper()
	out, err := child(name, dir, attr).CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Skip("cannot start child process:", err)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// Breaking a lease sends SIGIO to its holder, which must not terminate the process.
func TestLeaseBreak(t *testing.T) {
	t.Parallel()
	f, dir := openTest(t)
	writeFile(t, f, "f", "old", false)
	h, err := f.Open("f")
	must(t, err)
	defer h.Close()
	l, err := h.Lease()
	if errors.Is(err, ErrNotSupported) {
		t.Skip("leases are not supported on", dir, err)
	}
	must(t, err)
	cmd := child("write", filepath.Join(dir, "f"), nil)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	lines := bufio.NewReader(out)
	if line, err := lines.ReadString('\n'); err != nil || line != "opening\n" {
		t.Fatalf("unexpected child output %q, error %v", line, err)
	}
	for deadline := time.Now().Add(20 * time.Second); l.Held(); {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting for the lease to break")
		}
	}
	if got := read(t, f, "f"); got != "old" {
		t.Errorf("the writer did not wait for the lease: %q", got)
	}
	start := time.Now()
	l.Release()
	rest, err := io.ReadAll(lines)
	if err != nil || string(rest) != "written\n" {
		t.Errorf("unexpected child output %q, error %v", rest, err)
	}
	must(t, cmd.Wait())
	if d := time.Since(start); d > 20*time.Second {
		t.Errorf("the writer waited %v after the release", d)
	}
	if got := read(t, f, "f"); got != "new" {
		t.Errorf("f has wrong content %q", got)
	}
	if l.Held() {
		t.Error("Held = true after Release")
	}
	if l, err = h.Lease(); err != nil {
		t.Errorf("Lease after the writer exited: %v", err)
	} else {
		l.Release()
	}
}

func init() {
	children["write"] = func(path string) error {
		fmt.Println("opening")
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		if _, err := f.WriteString("new"); err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
		fmt.Println("written")
		return nil
	}
}

// A shared writable mapping counts as a writer even after its descriptor was
// closed.
func TestLeaseSeesMapping(t *testing.T) {
	t.Parallel()
	f, dir := openTest(t)
	writeFile(t, f, "f", "x", false)
	w, err := os.OpenFile(filepath.Join(dir, "f"), os.O_RDWR, 0)
	must(t, err)
	m, err := unix.Mmap(int(w.Fd()), 0, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(t, err)
	must(t, w.Close())
	h, err := f.Open("f")
	must(t, err)
	defer h.Close()
	if _, err := h.Lease(); errors.Is(err, ErrNotSupported) {
		t.Skip("leases are not supported on", dir, err)
	} else if !errors.Is(err, ErrBusy) {
		t.Errorf("lease of a mapped file: %v", err)
	}
	must(t, unix.Munmap(m))
	l, err := h.Lease()
	must(t, err)
	l.Release()
}

func read(t *testing.T, f FS, p id.Path) string {
	t.Helper()
	h, err := f.Open(p)
	must(t, err)
	defer h.Close()
	b, err := io.ReadAll(h)
	must(t, err)
	return string(b)
}

func TestMounts(t *testing.T) {
	t.Parallel()
	attr := &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if os.Geteuid() != 0 {
		attr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}},
			GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}},
		}
	}
	runChild(t, "mounts", t.TempDir(), attr)
}

func init() { children["mounts"] = checkMounts }

// checkMounts checks that mount points are rejected. It runs in a private mount namespace.
func checkMounts(dir string) error {
	p := func(name string) string { return filepath.Join(dir, name) }
	for _, d := range []string{"tmpfs", "bind", "plain"} {
		if err := os.Mkdir(p(d), 0o755); err != nil {
			return err
		}
	}
	for _, f := range []string{"file", "plain/x"} {
		if err := os.WriteFile(p(f), []byte("x"), 0o644); err != nil {
			return err
		}
	}
	if err := errors.Join(
		unix.Mount("tmpfs", p("tmpfs"), "tmpfs", 0, ""),
		unix.Mount(p("plain"), p("bind"), "", unix.MS_BIND, ""),
		unix.Mount(p("plain/x"), p("file"), "", unix.MS_BIND, ""),
		os.WriteFile(p("tmpfs/x"), []byte("x"), 0o644),
	); err != nil {
		return fmt.Errorf("mount: %w", err)
	}
	for name, open := range map[string]func(string) (FS, error){"real": OpenReal, "portable": openRoot} {
		f, err := open(dir)
		if err != nil {
			return err
		}
		for op, err := range mountErrors(f, name == "real") {
			if !errors.Is(err, ErrMount) {
				return fmt.Errorf("%s: %s returned %v, want ErrMount", name, op, err)
			}
		}
		if err := f.Close(); err != nil {
			return err
		}
	}
	for _, f := range []string{"tmpfs/x", "plain/x"} {
		if fi, err := os.Stat(p(f)); err != nil || fi.Mode() != 0o644 {
			return fmt.Errorf("%s is now %v, %v", f, fi, err)
		}
	}
	return nil
}

// mountErrors attempts operations that cross a mount point and returns their errors. If all is
// set, it includes bind mounts, which only the openat2 implementation detects.
func mountErrors(f FS, all bool) map[string]error {
	out := map[string]error{}
	dirs := []id.Path{"tmpfs"}
	if all {
		dirs = append(dirs, "bind")
	}
	for _, d := range dirs {
		note := func(op string, err error) { out[op+" "+string(d)] = err }
		_, err := f.Lstat(d)
		note("lstat", err)
		_, err = f.Lstat(d + "/x")
		note("lstat in", err)
		_, err = f.ReadDir(d)
		note("readdir", err)
		_, err = f.Open(d + "/x")
		note("open in", err)
		_, err = f.Create(d+"/new", 0o644)
		note("create in", err)
		note("mkdir in", f.Mkdir(d+"/new", 0o755))
		note("unlink in", f.Unlink(d+"/x"))
		note("chmod", f.Chmod(d, 0o700))
		note("chmod in", f.Chmod(d+"/x", 0o700))
		note("setmtime", f.SetMTime(d, filetime.Unix(0, 1)))
		note("rename into", f.Rename("plain/x", d+"/y", NoReplace))
		note("rename out of", f.Rename(d+"/x", "y", NoReplace))
		note("syncdir", f.SyncDir(d))
		if all {
			note("rename", f.Rename(d, "y", Replace))
			note("rmdir", f.Rmdir(d))
		}
	}
	if all { // a file can be a mount point too
		_, out["lstat file"] = f.Lstat("file")
		_, out["open file"] = f.Open("file")
		out["chmod file"] = f.Chmod("file", 0o600)
		out["unlink file"] = f.Unlink("file")
		out["rename file"] = f.Rename("file", "other", Replace)
	}
	return out
}

// A user who does not own the files cannot use O_NOATIME or leases and is subject to permission
// checks.
func TestUnprivileged(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("switching users requires root")
	}
	dir := t.TempDir()
	must(t, os.Chmod(filepath.Dir(dir), 0o755))
	must(t, os.WriteFile(filepath.Join(dir, "readable"), []byte("x"), 0o644))
	must(t, os.WriteFile(filepath.Join(dir, "unreadable"), []byte("x"), 0o600))
	must(t, os.Mkdir(filepath.Join(dir, "closed"), 0o700))
	must(t, os.Mkdir(filepath.Join(dir, "own"), 0o755))
	must(t, os.Chown(filepath.Join(dir, "own"), 65534, 65534))
	runChild(t, "unprivileged", dir, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}})
}

func init() {
	children["unprivileged"] = func(dir string) error {
		f, err := OpenReal(dir)
		if err != nil {
			return err
		}
		defer f.Close()
		h, err := f.Open("readable")
		if err != nil {
			return err
		}
		defer h.Close()
		if _, err := h.Lease(); !errors.Is(err, ErrNotSupported) {
			return fmt.Errorf("Lease on another user's file: got %v, want ErrNotSupported", err)
		}
		_, err1 := f.Open("unreadable")
		_, err2 := f.ReadDir("closed")
		_, err3 := f.Lstat("closed/x")
		for i, err := range []error{err1, err2, err3, f.Chmod("readable", 0o600), f.Mkdir("new", 0o755), f.Unlink("readable")} {
			if !errors.Is(err, fs.ErrPermission) {
				return fmt.Errorf("operation %d: got %v, want ErrPermission", i, err)
			}
		}
		if s, err := f.Lstat("unreadable"); err != nil || s.Kind != File {
			return fmt.Errorf("lstat of an unreadable file: %+v, %v", s, err)
		}
		if err := errors.Join(f.Mkdir("own/d", 0o755), f.Mkdir("own/d/e", 0o755), f.Chmod("own/d", 0o300)); err != nil {
			return err
		}
		if err := f.SyncDir("own/d"); err != nil {
			return fmt.Errorf("sync of a directory that cannot be listed: %w", err)
		}
		return f.Chmod("own/d", 0o700)
	}
}

// TestSwapRace repeatedly swaps a directory with a symlink and checks that the link target is
// never read or modified. The portable implementation only guarantees this for targets outside
// the root.
func TestSwapRace(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		open   func(string) (FS, error)
		inside bool
	}{
		"real, link out":     {OpenReal, false},
		"real, link inside":  {OpenReal, true},
		"portable, link out": {openRoot, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, out := t.TempDir(), t.TempDir()
			if c.inside {
				out = filepath.Join(dir, "other")
				must(t, os.Mkdir(out, 0o755))
			}
			f, err := c.open(dir)
			must(t, err)
			defer f.Close()
			swapRace(t, f, dir, out)
		})
	}
}

func swapRace(t *testing.T, f FS, dir, out string) {
	a, link := filepath.Join(dir, "a"), filepath.Join(dir, "link")
	must(t, os.Mkdir(a, 0o755))
	must(t, os.Symlink(out, link))
	must(t, os.WriteFile(filepath.Join(out, "f"), []byte("secret"), 0o640))
	before, err := os.Stat(filepath.Join(out, "f"))
	must(t, err)
	dirBefore, err := os.Stat(out)
	must(t, err)

	var stop atomic.Bool
	var swaps, done atomic.Int64
	var wg sync.WaitGroup
	wg.Go(func() {
		for !stop.Load() {
			if err := unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, link, unix.RENAME_EXCHANGE); err != nil {
				t.Error(err)
				return
			}
			swaps.Add(1)
		}
	})
	count := func(err error) {
		if err == nil {
			done.Add(1)
		}
	}
	until := time.Now().Add(400 * time.Millisecond)
	for i := 0; time.Now().Before(until) || done.Load() == 0 && i < 1e6; i++ {
		if h, err := f.Create("a/f", 0o644); err == nil {
			_, err = h.Write([]byte("public"))
			count(err)
			h.Close()
		}
		if h, err := f.Open("a/f"); err == nil {
			b, _ := io.ReadAll(h)
			if string(b) == "secret" {
				t.Error("read a file through the symlink")
			}
			h.Close()
		}
		count(f.Chmod("a/f", 0o777))
		count(f.SetMTime("a/f", filetime.Unix(0, 1)))
		count(f.Mkdir("a/d", 0o755))
		count(f.Symlink("x", "a/l"))
		_, err := f.ReadDir("a")
		count(err)
		count(f.Rename("a/f", "g", Replace))
		count(f.Rename("g", "a/g", NoReplace))
		for _, n := range []id.Path{"a/f", "a/g", "a/l", "g"} {
			count(f.Unlink(n))
		}
		count(f.Rmdir("a/d"))
	}
	stop.Store(true)
	wg.Wait()
	t.Logf("%d operations succeeded during %d swaps", done.Load(), swaps.Load())

	after, err := os.Stat(filepath.Join(out, "f"))
	must(t, err)
	dirAfter, err := os.Stat(out)
	must(t, err)
	if after.Mode() != before.Mode() || !after.ModTime().Equal(before.ModTime()) || after.Size() != before.Size() {
		t.Errorf("the file behind the link was changed: %v", after)
	}
	if !dirAfter.ModTime().Equal(dirBefore.ModTime()) {
		t.Error("the directory behind the link was changed")
	}
	if done.Load() == 0 || swaps.Load() == 0 {
		t.Error("the race was not run")
	}
}

// A network filesystem without leases must not make files appear permanently busy.
func TestLeaseError(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		err  error
		on   uint32
		want error
	}{
		{unix.EAGAIN, unix.EXT4_SUPER_MAGIC, ErrBusy},
		{unix.EAGAIN, unix.NFS_SUPER_MAGIC, ErrNotSupported},
		{unix.EAGAIN, unix.SMB2_SUPER_MAGIC, ErrNotSupported},
		{unix.ENOLCK, unix.NFS_SUPER_MAGIC, ErrNotSupported},
		{unix.EACCES, unix.EXT4_SUPER_MAGIC, ErrNotSupported},
		{unix.EIO, unix.EXT4_SUPER_MAGIC, unix.EIO},
	} {
		if got := leaseError(tt.err, tt.on); !errors.Is(got, tt.want) {
			t.Errorf("%v on a filesystem of type %#x: %v, want %v", tt.err, tt.on, got, tt.want)
		}
	}
}

// A rename must be undone if one of its directories is concurrently moved out of the root.
func TestRenameUnderAMovedDirectory(t *testing.T) {
	for _, m := range []RenameMode{NoReplace, Exchange} {
		for _, out := range []bool{false, true} {
			base := t.TempDir()
			root, outside := filepath.Join(base, "root"), filepath.Join(base, "outside")
			must(t, os.MkdirAll(filepath.Join(root, "d"), 0o755))
			must(t, os.WriteFile(filepath.Join(root, "new"), []byte("new"), 0o600))
			if m == Exchange {
				must(t, os.WriteFile(filepath.Join(root, "d", "f"), []byte("old"), 0o600))
			} else if out {
				must(t, os.Rename(filepath.Join(root, "new"), filepath.Join(root, "d", "f")))
			}
			f, err := OpenReal(root)
			must(t, err)
			if _, ok := f.(*realFS); !ok {
				t.Skip("openat2 is not available")
			}
			failpoint.Set("vfs/renamed", func() error { return os.Rename(filepath.Join(root, "d"), outside) })
			if out {
				err = f.Rename("d/f", "new", m)
			} else {
				err = f.Rename("new", "d/f", m)
			}
			failpoint.Set("vfs/renamed", nil)
			if !errors.Is(err, ErrEscape) || !errors.Is(err, ErrReversed) {
				t.Errorf("mode %d, out %v: %v, want ErrEscape and ErrReversed", m, out, err)
			}
			was := map[string]string{filepath.Join(root, "new"): "new", filepath.Join(outside, "f"): "old"}
			if m == NoReplace {
				was = map[string]string{filepath.Join(root, "new"): "new", filepath.Join(outside, "f"): ""}
				if out {
					was = map[string]string{filepath.Join(root, "new"): "", filepath.Join(outside, "f"): "new"}
				}
			}
			for p, want := range was {
				if got, _ := os.ReadFile(p); string(got) != want {
					t.Errorf("mode %d, out %v: %s contains %q, want %q", m, out, p, got, want)
				}
			}
			must(t, f.Close())
		}
	}
}

// File managers stop showing a file if the last event for its name says that it was moved away.
func TestExchangeEndsWithArrival(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	staged, target := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "a")
	check(os.WriteFile(staged, nil, 0o600))
	check(os.WriteFile(target, nil, 0o600))
	watch, err := unix.InotifyInit1(unix.IN_CLOEXEC)
	check(err)
	defer unix.Close(watch)
	_, err = unix.InotifyAddWatch(watch, filepath.Dir(target), unix.IN_MOVE)
	check(err)
	src, err := os.Open(filepath.Dir(staged))
	check(err)
	defer src.Close()
	dst, err := os.Open(filepath.Dir(target))
	check(err)
	defer dst.Close()

	check(renameAt(int(src.Fd()), "a", int(dst.Fd()), "a", Exchange))
	events := make([]byte, 4096)
	n, err := unix.Read(watch, events)
	check(err)
	var last unix.InotifyEvent
	_, err = binary.Decode(events[n/2:], binary.NativeEndian, &last) // There are two of the same size.
	check(err)
	if last.Mask != unix.IN_MOVED_TO {
		t.Errorf("the last event is %#x, want IN_MOVED_TO", last.Mask)
	}
}
