package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// markerFile returns the path of the file in which a test process records its current cluster.
// If the process is killed, the next run uses it to remove leftover daemons, mounts and
// namespaces.
func (l *faultLog) leftFile(pid int) string { return fmt.Sprintf("%s.left.%d", l.path, pid) }

// cleanUp removes the leftovers of killed test processes. It leaves running tests that share
// the log alone.
func (l *faultLog) tidy() error {
	files, err := filepath.Glob(l.path + ".left.*")
	for _, name := range files {
		pid, perr := strconv.Atoi(name[strings.LastIndex(name, ".")+1:])
		if perr == nil && syscall.Kill(pid, 0) != nil {
			if terr := tidy(name); !errors.Is(terr, fs.ErrNotExist) { // Another run may have cleaned up first.
				err = errors.Join(err, terr)
			}
		}
	}
	return err
}

// cleanUpCluster kills the daemons and removes the mounts, network namespaces and files of the
// cluster named in a marker file.
func tidy(name string) error {
	b, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	dir, base, _ := strings.Cut(strings.TrimSpace(string(b)), "\n")
	if !strings.HasPrefix(filepath.Base(dir), "lockstep-e2e-") || !strings.HasPrefix(base, "lockstep") {
		return errors.New(name + " does not name a test cluster")
	}
	mounts, err := mountsBelow(dir)
	if err != nil {
		return err
	}
	for _, m := range mounts {
		_ = (&machineDisk{dir: m}).freeze(false) // Processes blocked on a frozen disk cannot exit.
	}
	daemons, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		return err
	}
	for _, p := range daemons {
		line, err := os.ReadFile(p)
		if err != nil || !strings.Contains(string(line), "\x00--home\x00"+dir+"/") {
			continue // The process has exited or is unrelated.
		}
		if pid, err := strconv.Atoi(strings.Split(p, "/")[2]); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	for _, m := range slices.Backward(mounts) {
		_ = syscall.Unmount(m, syscall.MNT_DETACH)
	}
	names, _ := filepath.Glob("/run/netns/" + base + "-*")
	for _, n := range names {
		_ = exec.Command("ip", "netns", "del", filepath.Base(n)).Run()
	}
	return errors.Join(os.RemoveAll(dir), os.Remove(name))
}

// mountsBelow lists the mount points under dir in the order they were mounted.
func mountsBelow(dir string) (out []string, err error) {
	b, err := os.ReadFile("/proc/self/mountinfo")
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) > 4 && strings.HasPrefix(f[4], dir+"/") {
			out = append(out, f[4])
		}
	}
	return out, err
}

// writeMarker records the cluster's directory in case this process is killed.
func (f *faults) leaves(dir string) {
	name := f.log.leftFile(os.Getpid())
	must(f.t, os.WriteFile(name, []byte(dir+"\n"+f.namespace()), 0o644))
	f.t.Cleanup(func() { os.Remove(name) })
}

// Cleanup removes the leftovers of a killed test and nothing else.
func TestFaultsTidy(t *testing.T) {
	long(t)
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: mounting needs root")
	}
	l := &faultLog{path: filepath.Join(t.TempDir(), "log")}
	dir := filepath.Join(t.TempDir(), "lockstep-e2e-1")
	must(t, os.MkdirAll(dir+"/disk", 0o755))
	must(t, syscall.Mount("tmpfs", dir+"/disk", "tmpfs", 0, "size=1m"))
	t.Cleanup(func() { syscall.Unmount(dir+"/disk", syscall.MNT_DETACH) })
	start := func(home string) *exec.Cmd {
		c := exec.Command("sh", "-c", "read x", "daemon", "--home", home)
		in, err := c.StdinPipe()
		must(t, err)
		must(t, c.Start())
		t.Cleanup(func() { in.Close(); _ = c.Wait() })
		return c
	}
	ours, other := start(dir+"/a/home"), start(dir+"0/a/home")
	must(t, os.WriteFile(l.leftFile(os.Getpid()), []byte("/"), 0o644)) // a test that is still running
	gone := exec.Command("true")
	must(t, gone.Run())
	must(t, os.WriteFile(l.leftFile(gone.Process.Pid), []byte(dir+"\nlockstep0"), 0o644))
	must(t, l.tidy())
	must(t, harness.Until(within(t, time.Minute), "the daemon to exit", func() error {
		if st, err := os.ReadFile("/proc/" + strconv.Itoa(ours.Process.Pid) + "/stat"); err == nil && !strings.Contains(string(st), ") Z ") {
			return errors.New("still running")
		}
		return nil
	}))
	if err := other.Process.Signal(syscall.Signal(0)); err != nil {
		t.Errorf("an unrelated process was killed: %v", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory is still there: %v", err)
	}
	must(t, l.tidy())
}
