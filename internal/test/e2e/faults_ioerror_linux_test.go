package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// ioErrorKinds returns the faults that inject EIO into sync, rename and read system calls.
func ioErrorKinds() []faultKind {
	var out []faultKind
	for _, k := range [][2]string{
		{"fsync", "fsync,fdatasync,sync_file_range,syncfs"}, {"rename", "rename,renameat,renameat2"}, {"read", "pread64"},
	} {
		out = append(out, faultKind{name: "EIO at a " + k[0], want: 50, setup: func(ctx context.Context, f *faultRunner) func(context.Context) error {
			return setupIOErrors(ctx, f, k[1])
		}})
	}
	return out
}

// errorInjector runs a daemon under strace to make system calls fail.
type errorInjector struct {
	f         *faultRunner
	n         *harness.Node
	calls     string
	trace     string // path of strace's output
	logOffset int    // offset in the log at which this daemon started
}

// setupIOErrors makes one of the given system calls fail with EIO on the only voter. The daemon
// must exit, or report the error if it is safe to continue. A power loss follows, to expose any
// data that it wrongly considered durable.
func setupIOErrors(ctx context.Context, f *faultRunner, calls string) func(context.Context) error {
	requirePrograms(f.t, "strace")
	var d *faultDisk
	f.startCluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			d = f.newDisk(n, "disk", "ext4", "500M", 30_000, n.Home, n.Tree)
		}
	})
	f.share(ctx)
	a := f.c.Nodes[0]
	x := &errorInjector{f: f, n: a, calls: calls, trace: filepath.Join(filepath.Dir(a.Home), "strace")}
	return func(ctx context.Context) error {
		f.journal.down(a.Name)
		if err := a.Stop(ctx); err != nil {
			return err
		}
		stopWriters, stopPeers := f.startWriters(false, a), f.startWriters(true, f.c.Nodes[1:]...)
		defer stopWriters()
		defer stopPeers()
		if err := x.start(ctx); err != nil {
			return err
		}
		failed := x.checkReaction(ctx)
		status, err := x.checkStatus(ctx) // Check now, because the power loss adds its own notice.
		if err != nil {
			failed = errors.Join(failed, err)
		}
		wantText := "the previous daemon "
		if len(x.hits()) > 0 && !a.Running() && !strings.HasPrefix(calls, "fsync") { // With failing fsyncs, the exit reason itself may not be durable.
			wantText += "stopped with an error"
		}
		if err := f.powerCycle(ctx, a, d, false, stopWriters); err != nil {
			return errors.Join(err, failed)
		}
		if err := f.checkStatus(ctx, a, wantText); err != nil {
			return errors.Join(err, failed)
		}
		f.current.Status = status + f.current.Status
		stopPeers()
		if err := f.finishRound(ctx); err != nil {
			return errors.Join(err, failed)
		}
		return failed
	}
}

// start starts the daemon and waits a few seconds for a call to fail and the daemon to react.
func (x *errorInjector) start(ctx context.Context) error {
	if err := os.Remove(x.trace); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	log, err := os.ReadFile(x.n.LogPath())
	if err != nil {
		return err
	}
	x.logOffset = len(log)
	nth := 1 + x.f.rnd.IntN(12)
	only, what, err := x.pathFilter()
	if err != nil {
		return err
	}
	if strings.HasPrefix(x.calls, "fsync") && len(only) > 0 {
		nth = 1 + nth%2 // These files are rarely synced.
	}
	x.f.current.What = fmt.Sprintf("call %d of a thread%s", nth, what)
	// With -D the daemon remains our direct child. With -y strace prints file names.
	x.n.Wrap = []string{"strace", "-D", "-f", "-q", "-y", "-s", "4096", "--seccomp-bpf", "-o", x.trace, "-e", "trace=" + x.calls,
		"-e", fmt.Sprintf("inject=%s:error=EIO:when=%d", x.calls, nth)}
	x.n.Wrap = append(x.n.Wrap, only...)
	err = x.n.Start(ctx)
	x.n.Wrap = nil
	if err != nil {
		if strings.Contains(err.Error(), "the daemon exited") {
			return nil
		}
		return err
	}
	x.f.started(x.n)
	for start := x.f.journal.now(x.n.Name); x.n.Running() && x.f.keepWaiting(x.n, start, 3*time.Second) && len(x.hits()) == 0; {
		time.Sleep(20 * time.Millisecond)
	}
	for start := x.f.journal.now(x.n.Name); len(x.hits()) > 0 && x.n.Running() && x.f.keepWaiting(x.n, start, 3*time.Second) && !x.logged(syscall.EIO.Error()); {
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}

// pathFilter sometimes returns strace arguments that restrict injection to files that are
// rarely hit by chance.
func (x *errorInjector) pathFilter() (args []string, what string, err error) {
	switch n := x.f.rnd.IntN(4); {
	case n == 0 && !strings.HasPrefix(x.calls, "rename"):
		log := filepath.Join(x.n.Home, "raft", "log")
		return []string{"-P", log, "-P", log + ".tail"}, ", Raft log only", nil
	case n == 2 && strings.HasPrefix(x.calls, "fsync"):
		err := filepath.WalkDir(x.n.Tree, func(p string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				args = append(args, "-P", p)
			}
			return nil // Ignore errors caused by concurrent writers.
		})
		return args, ", folder directories only", err
	case n == 1 && !strings.HasPrefix(x.calls, "rename"):
		packs, err := filepath.Glob(filepath.Join(x.n.Home, "packs", "*.pack"))
		for _, p := range packs {
			args = append(args, "-P", p)
		}
		return args, ", packs only", err
	}
	return nil, "", nil
}

// hits returns the strace lines of the calls that were made to fail.
func (x *errorInjector) hits() []string {
	b, _ := os.ReadFile(x.trace) // The file may not exist yet.
	return injectedCalls(string(b))
}

// logged reports whether the daemon has logged the given text since it started.
func (x *errorInjector) logged(text string) bool {
	log, err := os.ReadFile(x.n.LogPath())
	return err == nil && strings.Contains(string(log[x.logOffset:]), text)
}

// checkReaction checks how the daemon handled the error. It must exit if the state of its home
// directory is no longer known, and must at least log the error otherwise.
func (x *errorInjector) checkReaction(ctx context.Context) (failed error) {
	hits := x.hits()
	if len(hits) == 0 {
		return errMissed
	}
	last := slices.IndexFunc(hits, x.isFatal)
	if last >= 0 {
		waitCtx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		failed = harness.Until(waitCtx, "the daemon to exit", func() error {
			if x.n.Running() {
				return errors.New("still running after " + hits[last])
			}
			return nil
		})
	}
	reaction := "exited"
	switch {
	case !x.n.Running():
	case x.logged(syscall.EIO.Error()):
		reaction = "logged the error"
	default:
		reaction = "ignored the error"
		failed = errors.Join(failed, fmt.Errorf("the daemon did not log an I/O error:\n%s", strings.Join(hits, "")))
	}
	x.f.current.What += fmt.Sprintf(", in %s: %s", x.location(hits[max(last, 0)]), reaction)
	if log, err := os.ReadFile(x.n.LogPath()); err != nil {
		return err
	} else if _, trace, crashed := strings.Cut(string(log[x.logOffset:]), "\npanic: "); crashed {
		failed = errors.Join(failed, fmt.Errorf("the daemon panicked: %s", trace[:min(len(trace), 3000)]))
	}
	return failed
}

// checkStatus checks that a daemon that is still running shows the error in its status, and
// returns that status.
func (x *errorInjector) checkStatus(ctx context.Context) (string, error) {
	if len(x.hits()) == 0 || !x.n.Running() {
		return "", nil
	}
	err := x.f.checkStatus(ctx, x.n, syscall.EIO.Error())
	if !x.n.Running() { // The daemon has just exited, so the next one reports the error.
		return "", nil
	}
	return x.f.current.Status + " // after the power loss: ", err
}

// isFatal reports whether the daemon must exit after call fails. Failures in the stores, packs
// and Raft log are fatal. The exceptions are chunk reads, which peers can serve, and reads that
// were retried.
func (x *errorInjector) isFatal(call string) bool {
	switch place := x.location(call); place {
	case "meta", "local":
		return x.calls != "pread64" || !x.logged("(will retry)")
	case "packs":
		return x.calls != "pread64"
	case "raft/log":
		return x.calls != "pread64" || !x.logged("failed to read the raft log; retrying")
	}
	return false
}

// location returns the part of the home directory that call accessed, or "the folder", or
// "elsewhere".
func (x *errorInjector) location(call string) string {
	for _, p := range []string{"meta", "local", "packs", "raft/log", "raft"} {
		if strings.Contains(call, filepath.Join(x.n.Home, p)) {
			return p
		}
	}
	if strings.Contains(call, x.n.Tree) {
		return "the folder"
	}
	return "elsewhere"
}

// injectedCalls returns the injected failures in strace output. It rejoins calls that strace
// split across two lines.
func injectedCalls(trace string) (out []string) {
	unfinished := map[string]string{} // keyed by thread ID
	for line := range strings.Lines(trace) {
		thread, _, _ := strings.Cut(line, " ")
		if call, _, cut := strings.Cut(line, "<unfinished ...>"); cut {
			unfinished[thread] = call
		} else if strings.Contains(line, "(INJECTED)") {
			if strings.Contains(line, " resumed>") {
				line = unfinished[thread] + line
			}
			out = append(out, line)
		}
	}
	return out
}
