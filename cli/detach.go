package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/node"
)

const (
	// maxLogMiB is the size at which the log file is rotated.
	maxLogMiB = 10
	// maxCrashLog is the size in bytes above which the crash log is emptied before a start.
	maxCrashLog = 1 << 20
	// failedStartPrefix precedes the cause in the error for a daemon that has exited before it answered.
	failedStartPrefix = "the daemon failed to start: "
)

// openCrashLog opens the file that receives a detached process's stderr, and returns its size. It
// is separate from the log because an inherited descriptor cannot follow a rotation.
func openCrashLog(path string) (f *os.File, size int64, err error) {
	flags := os.O_RDWR | os.O_CREATE | os.O_APPEND
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, 0, err
	}
	if st, err := os.Stat(path); err == nil && st.Size() <= maxCrashLog {
		size = st.Size()
	} else {
		flags |= os.O_TRUNC
	}
	f, err = os.OpenFile(path, flags, 0o600)
	return f, size, err
}

// runDetached starts the daemon as a background process and calls ready once it is serving. As
// with runDaemon, an error from ready stops the daemon.
func runDetached(ctx context.Context, daemon *connector, home string, o daemonOptions, ready func(context.Context) error) (err error) {
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the lockstep executable: %w", err)
	}
	stderr, offset, err := openCrashLog(node.Paths(home).CrashLog)
	if err != nil {
		return fmt.Errorf("open the daemon's log: %w", err)
	}
	defer stderr.Close()
	o.toFile = true
	cmd := exec.Command(exe, o.arguments(home)...)
	cmd.Dir = home // so that the working directory can be unmounted
	cmd.Stderr = stderr
	cmd.SysProcAttr = detachedProcess()
	closeInheritedOnExec()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the daemon: %w", err)
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the result is in cmd.ProcessState
		close(exited)
	}()
	defer func() {
		if err != nil {
			_ = terminate(cmd.Process) // fails if it has already exited
			<-exited
		}
	}()
	for !daemon.responds(ctx, home) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-exited:
			out, _ := io.ReadAll(io.NewSectionReader(stderr, offset, 2048))
			cause := strings.TrimPrefix(strings.TrimSpace(string(out)), "lockstep: ")
			return errors.New(failedStartPrefix + cmp.Or(cause, cmd.ProcessState.String()))
		case <-time.After(daemonPollInterval):
		}
	}
	return ready(ctx)
}
