package harness

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const canIdentifyClients = true

// clockTick is the unit of CPU times in /proc: 1/100 s on every Linux that Go runs on.
const clockTick = 10 * time.Millisecond

// processUsage reads /proc/PID/status and /proc/PID/stat.
func processUsage(pid int) (u Usage, err error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return u, err
	}
	for line := range bytes.Lines(b) {
		name, rest, _ := strings.Cut(string(line), ":")
		kb, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
		switch {
		case name == "VmRSS" && err == nil:
			u.RSS = kb << 10
		case name == "VmHWM" && err == nil:
			u.PeakRSS = kb << 10
		}
	}
	b, err = os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return u, err
	}
	// The second field is the parenthesized program name, which can contain any character.
	_, rest, _ := strings.Cut(string(b[bytes.LastIndexByte(b, ')'):]), " ")
	f := strings.Fields(rest) // f[0] is field 3, the state
	if len(f) < 13 {
		return u, fmt.Errorf("/proc/%d/stat: %d fields", pid, len(f))
	}
	for _, s := range f[11:13] { // utime, stime
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			return u, fmt.Errorf("/proc/%d/stat: %w", pid, err)
		}
		u.CPU += time.Duration(n) * clockTick
	}
	return u, nil
}

// runQueueDelay sums the second field of /proc/PID/task/*/schedstat, which is the time in
// nanoseconds that a thread has waited for a CPU.
func runQueueDelay(pid int) (d time.Duration) {
	dir := fmt.Sprintf("/proc/%d/task", pid)
	threads, err := os.ReadDir(dir)
	if err != nil {
		return 0
	}
	for _, t := range threads {
		b, err := os.ReadFile(dir + "/" + t.Name() + "/schedstat")
		if f := strings.Fields(string(b)); err == nil && len(f) == 3 {
			ns, _ := strconv.ParseInt(f[1], 10, 64) // A malformed value counts as zero.
			d += time.Duration(ns)
		}
	}
	return d
}

// socketOwner returns the process in pids that owns the TCP socket with local port from and
// remote port to.
func socketOwner(from, to int, pids []int) (int, error) {
	var want []string
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		inode, err := socketInode(table, from, to)
		if err == nil && inode != "" {
			want = append(want, "socket:["+inode+"]")
		}
	}
	for _, pid := range pids {
		dir := fmt.Sprintf("/proc/%d/fd", pid)
		fds, err := os.ReadDir(dir)
		if err != nil {
			continue // The process has exited.
		}
		for _, fd := range fds {
			target, err := os.Readlink(dir + "/" + fd.Name())
			if err != nil {
				continue
			}
			for _, w := range want {
				if target == w {
					return pid, nil
				}
			}
		}
	}
	return 0, fmt.Errorf("no node owns the socket from port %d to %d", from, to)
}

// socketInode looks up a socket in a /proc/net table. It matches both ports, because sockets
// with different destinations can share a local port.
func socketInode(table string, from, to int) (string, error) {
	f, err := os.Open(table)
	if err != nil {
		return "", err
	}
	defer f.Close()
	local, remote := fmt.Sprintf(":%04X", from), fmt.Sprintf(":%04X", to)
	sc := bufio.NewScanner(f)
	for sc.Scan() {
		// sl local_address rem_address st tx:rx tr:when retrnsmt uid timeout inode …
		fields := strings.Fields(sc.Text())
		if len(fields) > 9 && strings.HasSuffix(fields[1], local) && strings.HasSuffix(fields[2], remote) && fields[9] != "0" {
			return fields[9], nil
		}
	}
	return "", sc.Err()
}
