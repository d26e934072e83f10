package main

import (
	"bytes"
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
	"time"

	"golang.org/x/sys/unix"
)

// ctime returns a file's inode change time.
func ctime(st fs.FileInfo) time.Time {
	if s, ok := st.Sys().(*syscall.Stat_t); ok {
		return time.Unix(s.Ctim.Unix())
	}
	return time.Time{}
}

// descendants returns pid and all its running descendants.
func descendants(pid int) []int {
	out := []int{pid}
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // a list for each thread
	if err != nil {
		return out
	}
	for _, l := range lists {
		b, err := os.ReadFile(l)
		if err != nil {
			continue // already exited
		}
		for _, f := range strings.Fields(string(b)) {
			if child, err := strconv.Atoi(f); err == nil {
				out = append(out, descendants(child)...)
			}
		}
	}
	return out
}

// clockTick is the unit of CPU times in /proc on every Linux that Go runs on.
const clockTick = 10 * time.Millisecond

// procUsage returns the resource usage of a running process. CPU time includes children that it
// has reaped.
func procUsage(pid int) (u usage, err error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return u, err
	}
	// Skip the program name, which is in parentheses and may contain any character.
	f := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
	if len(f) < 15 {
		return u, fmt.Errorf("/proc/%d/stat: %d fields", pid, len(f))
	}
	for i, s := range f[11:15] { // utime, stime, cutime, cstime
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			return u, err
		}
		u.cpu += time.Duration(n) * clockTick
		if i == 1 {
			u.cpu = max(u.cpu, threadTime(pid))
		}
	}
	b, err = os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	for line := range bytes.Lines(b) {
		name, rest, _ := strings.Cut(string(line), ":")
		kb, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
		switch {
		case err != nil:
		case name == "VmRSS":
			u.rss = kb << 10
		case name == "VmHWM":
			u.peak = kb << 10
		}
	}
	return u, err
}

// resetPeakRSS lowers the recorded peak RSS of a process to its current RSS.
func resetPeakRSS(pid int) error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)
}

// threadTime returns the CPU time of a process's live threads with nanosecond resolution. Clock
// ticks are too coarse for an idle process.
func threadTime(pid int) (sum time.Duration) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if err != nil {
		return 0
	}
	for _, t := range threads {
		var ns int64
		if b, err := os.ReadFile(t); err == nil {
			_, _ = fmt.Sscan(string(b), &ns) // stays 0 if the thread has exited
		}
		sum += time.Duration(ns)
	}
	return sum
}

// loopbackBytes returns the byte counter of this network namespace's loopback device.
func loopbackBytes() (int64, error) {
	b, err := os.ReadFile("/proc/self/net/dev")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(b)) {
		if name, rest, _ := strings.Cut(strings.TrimSpace(line), ":"); name == "lo" {
			return strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
		}
	}
	return 0, errors.New("/proc/self/net/dev: no loopback device")
}

// canIsolate returns an error if private namespaces or filesystem images are unavailable. In a
// container, even root may not have them.
func canIsolate() error {
	if os.Geteuid() != 0 {
		return errors.New("not running as root")
	}
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		return fmt.Errorf("loop devices are unavailable: %w", err)
	}
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		return fmt.Errorf("mkfs.ext4 is unavailable: %w", err)
	}
	probe := isolate(nil)
	probe.Path = "/bin/true"
	probe.Args = []string{"true"}
	if err := probe.Run(); err != nil {
		return fmt.Errorf("cannot create namespaces: %w", err)
	}
	return nil
}

// isolate returns a command that runs this program in new namespaces. The kernel removes its
// processes and mounts however it exits.
func isolate(args []string) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe", args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID,
		Pdeathsig:  syscall.SIGKILL,
	}
	return cmd
}

// setupNamespaces configures the mounts and network of the re-executed process.
func setupNamespaces() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	req, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	req.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, req); err != nil {
		return fmt.Errorf("set lo up: %w", err)
	}
	return nil
}

// mountImage creates a filesystem in a sparse file of size bytes and mounts it at dir. The
// returned function unmounts and deletes it.
func mountImage(kind, dir string, size int64, mkfsArgs ...string) (func() error, error) {
	mkfs, known := map[string][]string{
		// Lazy initialization would disturb the measurements.
		"ext4":  {"mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", "-O", "has_journal"},
		"xfs":   {"mkfs.xfs", "-q", "-m", "reflink=1"},
		"btrfs": {"mkfs.btrfs", "-q"},
	}[kind]
	if !known {
		return nil, fmt.Errorf("unknown filesystem %q", kind)
	}
	image := dir + ".img"
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(image, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	err = errors.Join(f.Truncate(size), f.Close())
	for _, args := range [][]string{slices.Concat(mkfs, mkfsArgs, []string{image}), {"mount", "-o", "loop", image, dir}} {
		if err == nil {
			err = run(args...)
		}
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(image))
	}
	return func() error {
		if err := run("umount", dir); err != nil {
			err = errors.Join(err, unix.Unmount(dir, unix.MNT_DETACH))
			return errors.Join(err, os.Remove(image))
		}
		return os.Remove(image)
	}, nil
}

// trim returns a mounted image's free blocks to the host filesystem.
func trim(dir string) error { return run("fstrim", dir) }

// reflink makes dst share src's blocks.
func reflink(dst, src *os.File) error {
	return unix.IoctlFileClone(int(dst.Fd()), int(src.Fd()))
}

// syncFS flushes the filesystem that contains dir.
func syncFS(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}

// newProcessGroup gives cmd its own process group, so that Ctrl-C reaches only this program.
func newProcessGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
}

// killGroup kills the process group created by newProcessGroup.
func killGroup(cmd *exec.Cmd) { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
