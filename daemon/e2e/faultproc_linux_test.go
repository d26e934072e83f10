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

	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

func processKinds() []faultKind {
	return []faultKind{
		{name: "stopped process", want: 50, begin: beginStops},
		{name: "process stopped for 30 to 120 s", want: 6, begin: beginLongStops},
		{name: "inotify with 16 watches", want: 50, begin: beginFewWatches},
		{name: "inotify with a queue of 64", want: 50, begin: beginShortQueue},
	}
}

// beginStops: one of three daemons, the leader each second time, is stopped and goes on later, and
// must not take the others' time for its own.
func beginStops(ctx context.Context, f *faults) func(context.Context) error {
	f.cluster(ctx, 3, nil)
	f.share(ctx)
	return func(ctx context.Context) error {
		n := f.c.Nodes[f.rnd.IntN(3)]
		if leader := f.c.Leader(ctx); leader != nil && f.rnd.IntN(2) == 0 {
			n = leader
		}
		length := time.Second + time.Duration(f.rnd.IntN(4000))*time.Millisecond
		if f.rnd.IntN(3) == 0 && os.Getenv("LOCKSTEP_FAULTS_TIME") == "" { // about when the others give it up
			length = 5*time.Second + time.Duration(f.rnd.IntN(25_000))*time.Millisecond
		}
		f.now.What = length.Round(100 * time.Millisecond).String()
		return f.stop(ctx, n, length, func() error { return nil })
	}
}

// beginLongStops: the same for so long that the others have given it up: another leads, connections are
// closed. The leader and one of the others take turns.
func beginLongStops(ctx context.Context, f *faults) func(context.Context) error {
	if os.Getenv("LOCKSTEP_FAULTS_TIME") != "" {
		f.t.Skip("SKIPPED: a round takes up to two minutes, and LOCKSTEP_FAULTS_TIME is set")
	}
	f.cluster(ctx, 3, nil)
	f.share(ctx)
	return func(ctx context.Context) error {
		var leader *harness.Node
		if err := harness.Until(ctx, "a leader", func() error {
			if leader = f.c.Leader(ctx); leader == nil {
				return errors.New("none")
			}
			return nil
		}); err != nil {
			return err
		}
		length := 30*time.Second + time.Duration(f.rnd.IntN(90_001))*time.Millisecond
		shown := length.Round(100 * time.Millisecond).String()
		if f.log.count(f.kind.name, "", roundOK)%2 == 0 {
			f.now.What = "the leader, " + shown
			return f.stop(ctx, leader, length, func() error { return f.another(ctx, leader) })
		}
		f.now.What = "not the leader, " + shown
		others := slices.DeleteFunc(slices.Clone(f.c.Nodes), func(n *harness.Node) bool { return n == leader })
		return f.stop(ctx, others[f.rnd.IntN(len(others))], length, func() error { return nil })
	}
}

// stop stops a daemon for a while, with users at work on all nodes, and looks at what it says then and
// has lost. meanwhile is called once it is stopped.
func (f *faults) stop(ctx context.Context, n *harness.Node, length time.Duration, meanwhile func() error) error {
	end := f.work(true, f.c.Nodes...)
	defer end()
	pid := n.PID()
	f.journal.down(n.Name)
	begin := time.Now()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return err
	}
	err := meanwhile()
	time.Sleep(time.Until(begin.Add(length))) // the fault itself
	until := time.Now()
	if err := errors.Join(err, syscall.Kill(pid, syscall.SIGCONT)); err != nil {
		return err
	}
	f.journal.up(n.Name) // the same process
	if err := f.first(ctx, n, "this daemon was stopped for ", about("until", until)); err != nil {
		return err
	}
	end()
	return f.rested(ctx)
}

// beginFewWatches: a daemon that may watch 16 directories, in a user namespace, for the limit is
// the machine's.
func beginFewWatches(ctx context.Context, f *faults) func(context.Context) error {
	needs(f.t, "unshare")
	f.cluster(ctx, 2, func(n *harness.Node) {
		if n.Name == "a" {
			n.Wrap = []string{"unshare", "--user", "--map-root-user", "sh", "-c", `echo 16 > /proc/sys/user/max_inotify_watches && exec "$@"`, "sh"}
		}
	})
	f.share(ctx)
	return func(ctx context.Context) error {
		end := f.work(true, f.c.Nodes...)
		defer end()
		if err := f.burst(); err != nil {
			return err
		}
		if err := f.first(ctx, f.c.Nodes[0], "the system does not watch them"); err != nil {
			return err
		}
		end()
		f.look(ctx, f.c.Nodes[0])
		return f.rested(ctx)
	}
}

// burstDirs is in how many directories a burst writes.
const burstDirs = 40

// burst has the first node's user write much at once: more than a short queue holds, in more
// directories than are watched.
func (f *faults) burst() error {
	w := &stormWriter{n: f.c.Nodes[0], j: f.journal, rnd: f.rnd}
	for i := range 3 + f.rnd.IntN(3) {
		for k := range burstDirs {
			if err := w.write(fmt.Sprintf("burst/%d/%d", k, i), w.content(500)); err != nil {
				return err
			}
		}
	}
	return nil
}

// queueLimit is how many events inotify keeps for who does not read them, at most: the machine's.
const queueLimit = "/proc/sys/fs/inotify/max_queued_events"

// queueWas is where the old value stands while another holds, for the next start after a kill.
func queueWas() string { return filepath.Join(os.TempDir(), "lockstep-max_queued_events") }

// restoreQueue puts the machine's limit back, if it is not.
func restoreQueue() error {
	was, err := os.ReadFile(queueWas())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := os.WriteFile(queueLimit, was, 0); err != nil {
		return err
	}
	return os.Remove(queueWas())
}

// beginShortQueue: a daemon that is told of 64 changes at once, at most, and has no processor while
// there are more.
func beginShortQueue(ctx context.Context, f *faults) func(context.Context) error {
	f.cluster(ctx, 2, nil)
	a := f.c.Nodes[0]
	for i := range burstDirs { // which are watched then: of what is in new ones the system tells nothing
		writeFile(f.t, a, fmt.Sprintf("burst/%d/first", i), []byte("there"))
	}
	f.share(ctx)
	return func(ctx context.Context) error {
		if err := f.shortenQueue(ctx, a); err != nil {
			return err
		}
		end := f.work(true, f.c.Nodes...)
		defer end()
		begin := time.Now()
		f.journal.down(a.Name)
		if err := syscall.Kill(a.PID(), syscall.SIGSTOP); err != nil {
			return err
		}
		if err := errors.Join(f.burst(), syscall.Kill(a.PID(), syscall.SIGCONT)); err != nil {
			return err
		}
		f.journal.up(a.Name) // the same process
		// It can tell as soon as it has read the queue.
		if err := harness.Until(ctx, "the daemon to say what it has missed", func() error {
			return f.first(ctx, a, about("the system dropped events at", begin))
		}); err != nil {
			return err
		}
		end()
		f.look(ctx, a)
		return f.rested(ctx)
	}
}

// shortenQueue starts a node's daemon anew with a short queue. The limit is the machine's, and holds
// for who begins to listen while it is set, which a daemon does again after each overflow.
func (f *faults) shortenQueue(ctx context.Context, n *harness.Node) (err error) {
	f.journal.down(n.Name)
	if err := n.Stop(ctx); err != nil {
		return err
	}
	was, err := os.ReadFile(queueLimit)
	if err != nil {
		return err
	}
	if err := os.WriteFile(queueWas(), was, 0o644); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, restoreQueue()) }()
	if err := os.WriteFile(queueLimit, []byte("64"), 0); err != nil {
		return err
	}
	if err := n.Start(ctx); err != nil {
		return err
	}
	f.up(n)
	f.look(ctx, n) // then it listens
	return nil
}
