package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

func processKinds() []faultKind {
	return []faultKind{
		{name: "stopped process", want: 50, setup: setupStops},
		{name: "process stopped for 30 to 120 s", want: 6, setup: setupLongStops},
		{name: "inotify with 16 watches", want: 50, setup: setupFewWatches},
		{name: "inotify with a queue of 64", want: 50, setup: setupShortQueue},
	}
}

// setupStops suspends one of three daemons, often the leader, with SIGSTOP. When it resumes, it
// must recognize that it was the one that stalled.
func setupStops(ctx context.Context, f *faultRunner) func(context.Context) error {
	f.startCluster(ctx, 3, nil)
	f.share(ctx)
	return func(ctx context.Context) error {
		n := f.c.Nodes[f.rnd.IntN(3)]
		if leader := f.c.Leader(ctx); leader != nil && f.rnd.IntN(2) == 0 {
			n = leader
		}
		length := time.Second + time.Duration(f.rnd.IntN(4000))*time.Millisecond
		if f.rnd.IntN(3) == 0 && os.Getenv("LOCKSTEP_FAULTS_TIME") == "" { // Stop for about as long as the peers' timeouts.
			length = 5*time.Second + time.Duration(f.rnd.IntN(25_000))*time.Millisecond
		}
		f.current.What = length.Round(100 * time.Millisecond).String()
		return f.suspend(ctx, n, length, func() error { return nil })
	}
}

// setupLongStops is like setupStops, but waits until the peers have closed their connections
// and, if necessary, elected a new leader. Rounds alternate between the leader and a follower.
func setupLongStops(ctx context.Context, f *faultRunner) func(context.Context) error {
	if os.Getenv("LOCKSTEP_FAULTS_TIME") != "" {
		f.t.Skip("a round takes up to two minutes, and LOCKSTEP_FAULTS_TIME is set")
	}
	f.startCluster(ctx, 3, nil)
	f.share(ctx)
	return func(ctx context.Context) error {
		var leader *harness.Node
		if err := harness.Until(ctx, "a leader", func() error {
			if leader = f.c.Leader(ctx); leader == nil {
				return errors.New("no leader")
			}
			return nil
		}); err != nil {
			return err
		}
		length := 30*time.Second + time.Duration(f.rnd.IntN(90_001))*time.Millisecond
		shown := length.Round(100 * time.Millisecond).String()
		if f.log.count(f.kind.name, "", roundOK)%2 == 0 {
			f.current.What = "the leader, " + shown
			return f.suspend(ctx, leader, length, func() error { return f.waitFailover(ctx, leader) })
		}
		f.current.What = "a follower, " + shown
		others := slices.DeleteFunc(slices.Clone(f.c.Nodes), func(n *harness.Node) bool { return n == leader })
		return f.suspend(ctx, others[f.rnd.IntN(len(others))], length, func() error { return nil })
	}
}

// suspend stops n's daemon for the given time under write load, then checks that it reports the
// pause and lost nothing. It calls whileStopped after sending SIGSTOP.
func (f *faultRunner) suspend(ctx context.Context, n *harness.Node, length time.Duration, hook func() error) error {
	stopWriters := f.startWriters(true, f.c.Nodes...)
	defer stopWriters()
	pid := n.PID()
	f.journal.down(n.Name)
	start := time.Now()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return err
	}
	err := hook()
	time.Sleep(time.Until(start.Add(length))) // duration of the fault
	until := time.Now()
	if err := errors.Join(err, syscall.Kill(pid, syscall.SIGCONT)); err != nil {
		return err
	}
	f.journal.up(n.Name) // The process is the same, so keep its run queue delay.
	if err := f.checkStatus(ctx, n, "this daemon was suspended for ", withTimestamp("until", until)); err != nil {
		return err
	}
	stopWriters()
	return f.finishRound(ctx)
}

// setupFewWatches limits a daemon to 16 inotify watches. A user namespace keeps the limit from
// affecting other processes.
func setupFewWatches(ctx context.Context, f *faultRunner) func(context.Context) error {
	requirePrograms(f.t, "unshare")
	f.startCluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			n.Wrap = []string{"unshare", "--user", "--map-root-user", "sh", "-c", `echo 16 > /proc/sys/user/max_inotify_watches && exec "$@"`, "sh"}
		}
	})
	f.share(ctx)
	return func(ctx context.Context) error {
		stopWriters := f.startWriters(true, f.c.Nodes...)
		defer stopWriters()
		if err := f.burst(); err != nil {
			return err
		}
		if err := f.checkStatus(ctx, f.c.Nodes[0], "cannot be watched"); err != nil {
			return err
		}
		stopWriters()
		f.rescan(ctx, f.c.Nodes[0])
		return f.finishRound(ctx)
	}
}

// burstDirs is the number of directories that burst writes to.
const burstDirs = 40

// burst writes enough files on the first node to exceed the reduced inotify queue and watch
// limits.
func (f *faultRunner) burst() error {
	w := &chaosWriter{n: f.c.Nodes[0], j: f.journal, rnd: f.rnd}
	for i := range 3 + f.rnd.IntN(3) {
		for k := range burstDirs {
			if err := w.write(fmt.Sprintf("burst/%d/%d", k, i), w.content(500)); err != nil {
				return err
			}
		}
	}
	return nil
}

// queueLimit is the system-wide setting for the length of inotify queues.
const queueLimit = "/proc/sys/fs/inotify/max_queued_events"

// savedQueueLimit returns the file that holds the original limit, so that the next run can
// restore it if this one is killed.
func savedQueueLimit() string { return filepath.Join(os.TempDir(), "lockstep-max_queued_events") }

// restoreQueueLimit restores the system's inotify queue limit if a test changed it.
func restoreQueueLimit() error {
	original, err := os.ReadFile(savedQueueLimit())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := os.WriteFile(queueLimit, original, 0); err != nil {
		return err
	}
	return os.Remove(savedQueueLimit())
}

// setupShortQueue overflows a 64-event inotify queue while the daemon is suspended.
func setupShortQueue(ctx context.Context, f *faultRunner) func(context.Context) error {
	f.startCluster(ctx, 2, nil)
	a := f.c.Nodes[0]
	for i := range burstDirs { // Create the directories first, because unwatched ones generate no events.
		writeFile(f.t, a, fmt.Sprintf("burst/%d/first", i), []byte("there"))
	}
	f.share(ctx)
	return func(ctx context.Context) error {
		if err := f.shortenQueue(ctx, a); err != nil {
			return err
		}
		stopWriters := f.startWriters(true, f.c.Nodes...)
		defer stopWriters()
		start := time.Now()
		f.journal.down(a.Name)
		if err := syscall.Kill(a.PID(), syscall.SIGSTOP); err != nil {
			return err
		}
		if err := errors.Join(f.burst(), syscall.Kill(a.PID(), syscall.SIGCONT)); err != nil {
			return err
		}
		f.journal.up(a.Name) // The process is the same, so keep its run queue delay.
		// The daemon learns of the overflow only when it has drained the queue.
		if err := harness.Until(ctx, "the daemon to report the overflow", func() error {
			return f.checkStatus(ctx, a, withTimestamp("the system dropped file events at", start))
		}); err != nil {
			return err
		}
		stopWriters()
		f.rescan(ctx, a)
		return f.finishRound(ctx)
	}
}

// shortenQueue restarts n with a short inotify queue. The limit applies to inotify instances
// created while it is set. The daemon creates a new instance after each overflow, so every
// round must call this.
func (f *faultRunner) shortenQueue(ctx context.Context, n *harness.Node) (err error) {
	f.journal.down(n.Name)
	if err := n.Stop(ctx); err != nil {
		return err
	}
	original, err := os.ReadFile(queueLimit)
	if err != nil {
		return err
	}
	if err := os.WriteFile(savedQueueLimit(), original, 0o644); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, restoreQueueLimit()) }()
	if err := os.WriteFile(queueLimit, []byte("64"), 0); err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	f.started(n)
	f.rescan(ctx, n) // Make sure that the watcher has started.
	return nil
}
