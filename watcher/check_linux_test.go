package watcher

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

func TestHalfWrittenFileIsNotReported(t *testing.T) {
	t.Parallel()
	x := newFixture(t).start()
	f, err := os.Create(x.path("download"))
	x.must(err)
	defer f.Close()
	_, err = f.WriteString("half")
	x.must(err)
	x.write("other", "1")
	x.waitReported("other", vfs.File)
	x.flush() // Flush does not wait for open files.
	if got := x.w.Busy(); !slices.Equal(got, []id.Path{"download"}) {
		t.Errorf("busy %v", got)
	}
	if got := x.reports(); !slices.Equal(got, []string{"other: file"}) {
		t.Errorf("reported %v", got)
	}
	_, err = f.WriteString(" and whole")
	x.must(err)
	x.must(f.Close())
	if d := x.waitReported("download", vfs.File); d.Stat.Size != 14 {
		t.Errorf("reported with %d bytes", d.Stat.Size)
	}
	x.checkIndex()
}

func TestIdleOpenFileIsReported(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.o.Settle.BusyTracked, x.o.Settle.BusyNew = 50*time.Millisecond, time.Hour
	x.write("log", "1\n")
	x.start()
	x.clearReports()
	log, err := os.OpenFile(x.path("log"), os.O_APPEND|os.O_WRONLY, 0)
	x.must(err)
	defer log.Close()
	fresh, err := os.Create(x.path("fresh"))
	x.must(err)
	defer fresh.Close()
	_, err = log.WriteString("2\n")
	x.must(err)
	if d := x.waitReported("log", vfs.File); d.Settled.Sub(d.Seen) < 50*time.Millisecond || d.Stat.Size != 4 {
		t.Errorf("reported %+v", d)
	}
	if got := x.reports(); !slices.Equal(got, []string{"log: file"}) {
		t.Errorf("reported %v", got)
	}
}

func TestContinuouslyWrittenFileIsReported(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.o.Settle.BusyTracked, x.o.Settle.OverdueAfter = time.Hour, 50*time.Millisecond
	x.write("log", "1\n")
	x.start()
	x.clearReports()
	log, err := os.OpenFile(x.path("log"), os.O_APPEND|os.O_WRONLY, 0)
	x.must(err)
	defer log.Close()
	stop := make(chan struct{})
	var g sync.WaitGroup
	g.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				_, _ = log.WriteString("2\n")
			}
		}
	})
	d := x.waitReported("log", vfs.File)
	close(stop)
	g.Wait()
	if !d.Overdue {
		t.Errorf("reported %+v", d)
	}
}

// A shared writable mapping prevents a lease even after the descriptor is closed.
func TestMappedFileIsNotReported(t *testing.T) {
	t.Parallel()
	x := newFixture(t).start()
	f, err := os.Create(x.path("db"))
	x.must(err)
	x.must(f.Truncate(4096))
	mem, err := unix.Mmap(int(f.Fd()), 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	x.must(err)
	x.must(f.Close())
	mem[0] = 1
	x.write("other", "1")
	x.waitReported("other", vfs.File)
	x.flush()
	if got := x.w.Busy(); !slices.Equal(got, []id.Path{"db"}) {
		t.Errorf("busy %v", got)
	}
	mem[1] = 2 // no event
	x.must(unix.Munmap(mem))
	x.waitReported("db", vfs.File)
	x.flush()
	x.checkIndex()
}

// Closing the file is the only event in this case.
func TestWriteThroughNewMapping(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.write("db", "1")
	x.must(os.Chtimes(x.path("db"), time.Time{}, time.Unix(1e9, 0)))
	x.start()
	x.flush()
	x.clearReports()
	f, err := os.OpenFile(x.path("db"), os.O_RDWR, 0)
	x.must(err)
	mem, err := unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	x.must(errors.Join(err, f.Close()))
	mem[0] = '2'
	x.must(unix.Munmap(mem))
	if fi, err := os.Stat(x.path("db")); err == nil && fi.ModTime().Unix() == 1e9 {
		t.Skip("this filesystem does not update timestamps for writes to a mapping")
	}
	x.waitReported("db", vfs.File)
}

func TestMappedFileIsRereadWhenClosed(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	x.o.Settle.BusyNew = time.Millisecond
	x.mkdir("d")
	f, err := os.Create(x.path("d/db"))
	x.must(err)
	x.must(f.Truncate(4096))
	mem, err := unix.Mmap(int(f.Fd()), 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	x.must(errors.Join(err, f.Close()))
	mem[0] = 1
	x.intercept = func(b Batch) bool { // The flag must survive a requeue.
		d := b.Paths[0]
		if d.Reread && d.Tries == 0 {
			x.w.Requeue(d.Path)
			return true
		}
		return false
	}
	x.start()
	x.waitReported("d/db", vfs.File)
	x.clearReports()
	mem[1] = 2 // The page is already dirty, so the stat does not change.
	x.must(unix.Munmap(mem))
	if d := x.waitReported("d/db", vfs.File); !d.Reread {
		t.Errorf("reported %+v", d)
	}
	x.clearReports()
	x.flush()
	if got := x.reports(); len(got) > 0 {
		t.Errorf("reported again: %v", got)
	}
}

func TestSpecialFilesAreBlocked(t *testing.T) {
	x := newFixture(t)
	x.must(unix.Mkfifo(x.path("pipe"), 0o644))
	x.start()
	x.mkdir("d")
	x.must(unix.Mkfifo(x.path("d/late"), 0o644))
	sock, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	x.must(err)
	defer unix.Close(sock)
	t.Chdir(x.root)
	x.must(unix.Bind(sock, &unix.SockaddrUnix{Name: "sock"}))
	blocked := func(want string) {
		t.Helper()
		x.flush()
		if got := fmt.Sprint(x.w.Blocked()); got != want {
			t.Errorf("blocked %s, want %s", got, want)
		}
	}
	blocked(fmt.Sprintf("[{d/late %[1]s} {pipe %[1]s} {sock %[1]s}]", reasonSpecial))
	t.Run("device", func(t *testing.T) {
		err := unix.Mknod(x.path("null"), unix.S_IFCHR|0o666, int(unix.Mkdev(1, 3)))
		if errors.Is(err, unix.EPERM) {
			t.Skip("SKIPPED: only root, outside of a user namespace, can make a device")
		}
		x.must(err)
		blocked(fmt.Sprintf("[{d/late %[1]s} {null %[1]s} {pipe %[1]s} {sock %[1]s}]", reasonSpecial))
		x.must(os.Remove(x.path("null")))
	})
	x.must(os.Remove(x.path("pipe")))
	x.write("pipe", "a file now")
	x.waitReported("pipe", vfs.File)
	x.must(os.RemoveAll(x.path("d")))
	blocked(fmt.Sprintf("[{sock %s}]", reasonSpecial))
	n := 0
	for _, d := range x.all() {
		if d.Blocked != "" && d.Path != "null" {
			n++
		}
	}
	if n != 3 {
		t.Errorf("blocked paths were reported %d times, want once each: 3", n)
	}
}

// asNobody is the environment variable that passes the root to an unprivileged child process.
const asNobody = "LOCKSTEP_TEST_AS_NOBODY"

func TestUnreadableIsBlocked(t *testing.T) {
	if root := os.Getenv(asNobody); root != "" {
		watchUnreadable(t, root)
		return
	}
	root := t.TempDir()
	x := &fixture{t: t, root: root}
	writeMarker(t, root)
	x.mkdir("closed/in")
	x.write("closed/in/f", "1")
	x.write("secret", "1")
	x.write("open", "1")
	if os.Getuid() != 0 { // already unprivileged
		watchUnreadable(t, root)
		return
	}
	x.must(os.Chmod(filepath.Dir(root), 0o755)) // created by t.TempDir
	x.must(filepath.WalkDir(root, func(p string, _ os.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(p, 65534, 65534))
	}))
	exe, err := os.ReadFile(os.Args[0])
	x.must(err)
	child := filepath.Join(root, id.ReservedName, "child")
	x.must(os.WriteFile(child, exe, 0o755))
	cmd := exec.Command(child, "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), asNobody+"="+root)
	cmd.Dir = root
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("as nobody: %v\n%s", err, out)
	}
	if !strings.Contains(string(out), "--- PASS") {
		t.Errorf("as nobody: did not run:\n%s", out)
	}
}

func watchUnreadable(t *testing.T, root string) {
	x := &fixture{t: t, root: root, index: newIndex(), changed: make(chan struct{})}
	x.o = Options{FS: func() (vfs.FS, error) { return vfs.OpenReal(root) }, Root: root, Folder: testFolder, Index: x.index}
	x.must(os.Chmod(x.path("closed"), 0o755))
	x.start()
	x.waitReported("closed/in/f", vfs.File)
	x.clearReports()
	x.must(os.Chmod(x.path("secret"), 0))
	x.must(os.Chmod(x.path("closed"), 0))
	blocked := func(want string) {
		t.Helper()
		x.flush()
		if got := fmt.Sprint(x.w.Blocked()); got != want {
			t.Errorf("blocked %s, want %s", got, want)
		}
	}
	blocked("[{closed " + reasonDenied + "} {secret " + reasonDenied + "}]")
	for _, d := range x.all() {
		if d.Stat.Kind == vfs.Absent && d.Blocked == "" {
			t.Errorf("reported as gone: %+v", d)
		}
	}
	x.must(os.Chmod(x.path("secret"), 0o644))
	x.waitReported("secret", vfs.File)
	x.must(os.Chmod(x.path("closed"), 0o755))
	blocked("[]")
	x.checkIndex()
}
