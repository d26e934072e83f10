package main

import (
	"os"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// timerSlack is how late, in nanoseconds, the kernel may wake a thread. The Go runtime's
	// sysmon thread sleeps for 20 µs at a time. With the default slack of 50 µs, its wakeups
	// use a fifth of a lightly loaded node's CPU time. The daemon's shortest timer is 3 ms, so
	// it does not need that precision.
	timerSlack = 500_000
	// relaxedEnv marks the re-executed process, to prevent an exec loop.
	relaxedEnv = "LOCKSTEP_TIMERS_RELAXED"
)

// relaxTimers re-executes the program with more timer slack if args may start a daemon.
// Failures are ignored.
//
// The exec is needed because sysmon starts before main, and changing another thread's slack
// requires privileges. The calling thread keeps its slack across exec, and new threads inherit
// it.
func relaxTimers(args []string) {
	if os.Getenv(relaxedEnv) != "" {
		_ = os.Unsetenv(relaxedEnv)
		return
	}
	if !slices.Contains(args, "daemon") && !slices.Contains(args, "up") {
		return
	}
	exe, err := os.Executable()
	if err != nil {
		return
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	current, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || current >= timerSlack || unix.Prctl(unix.PR_SET_TIMERSLACK, timerSlack, 0, 0, 0) != nil {
		return
	}
	_ = syscall.Exec(exe, os.Args, append(os.Environ(), relaxedEnv+"=1"))
}
