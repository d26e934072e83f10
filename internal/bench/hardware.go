package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// satellite is the link of W26.
var satellite = harness.WAN{RTT: 600 * time.Millisecond, Rate: 20e6 / 8, Queue: 600 * time.Millisecond}

const (
	// slowFlush is what W25 adds to each flush. It is typical of a hard disk or an SD card.
	slowFlush = 25 * time.Millisecond
	// settleTime follows each change in W25, so that the flushes that a tool defers are counted too.
	settleTime = 6 * time.Second
)

// hardware is what a pair of nodes seems to run on. The zero value is this machine as it is.
type hardware struct {
	link       *harness.WAN
	flushDelay time.Duration
	// alone leaves out the second node. Only Lockstep supports it.
	alone bool
}

// A pairStarter is a tool whose daemons can run on simulated hardware.
type pairStarter interface {
	// startPair is like tool.start for two nodes.
	startPair(ctx context.Context, b *bench, dir string, on hardware) (session, error)
}

// wrapper returns the command prefix for the daemon that syncs root. With -D, the daemon keeps its
// process ID, and with --seccomp-bpf, no other system call stops it.
func (h hardware) wrapper(root string) []string {
	if h.flushDelay == 0 {
		return nil
	}
	const calls = "fsync,fdatasync,syncfs"
	return []string{
		"strace", "-Dfqq", "--seccomp-bpf", "-o", flushLog(root), "-e", "signal=none", "-e", "trace=" + calls,
		"-e", fmt.Sprintf("inject=%s:delay_exit=%d", calls, h.flushDelay.Microseconds()),
	}
}

func flushLog(root string) string { return filepath.Join(filepath.Dir(root), "flushes") }

// flushCall matches a call only once, even if strace splits it over two lines.
var flushCall = regexp.MustCompile(`sync\w*\(`)

// countFlushes returns the flushes of all nodes so far.
func countFlushes(s session) (int, error) {
	total := 0
	for _, root := range s.roots() {
		log, err := os.ReadFile(flushLog(root))
		if err != nil {
			return 0, err
		}
		total += len(flushCall.FindAllIndex(log, -1))
	}
	return total, nil
}

// slowDiskScenario returns W25.
func slowDiskScenario() scenario {
	return scenario{
		name: "slow disk", workloads: []string{"W25"}, tools: []string{"lockstep", "syncthing"}, onRequest: true,
		hardware: &hardware{flushDelay: slowFlush},
		prepare:  needProgram("strace"),
		steps: []step{
			warmUp,
			limited("W25", "edit, p50", "ms", editsOnSlowDisk),
			smallFiles("W25"),
		},
	}
}

// distantLinkScenario returns W26.
func distantLinkScenario() scenario {
	return scenario{
		name: "distant link", workloads: []string{"W26"}, tools: []string{"lockstep", "syncthing"}, onRequest: true,
		hardware: &hardware{link: &satellite},
		steps: []step{
			warmUp,
			limited("W26", "edit, p50", "round trips", distantEdits),
			limited("W26", "large file", "% of line", distantLargeFile),
			smallFiles("W26"),
		},
	}
}

// limited applies -limit to a step and records its failure, which would otherwise be hidden by the
// workload's earlier results.
func limited(workload, metric, unit string, run step) step {
	return func(ctx context.Context, r *runner) error {
		ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
		defer cancel()
		err := run(ctx, r)
		if err != nil {
			r.addFailure(workload, metric, unit, err)
		}
		return err
	}
}

// warmUp returns once the nodes sync and have finished the work of starting.
func warmUp(ctx context.Context, r *runner) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
	defer cancel()
	if _, err := r.sendEdit(ctx, 0); err != nil {
		return err
	}
	return pause(ctx, settleTime)
}

// smallFiles returns a step that measures the first sync of 500 files of 4 KiB. It comes last, because
// Syncthing may stay busy afterwards; see requireQuiet.
func smallFiles(workload string) step {
	const suffix = ", small files"
	return limited(workload, "wall"+suffix, "s", func(ctx context.Context, r *runner) error {
		files, err := r.b.randomTree("hundreds", 500, 4096)
		if err != nil {
			return err
		}
		want, err := files.treeAt("small")
		if err != nil {
			return err
		}
		earlier, _, _, err := snapshot(r.s.roots()[0])
		if err != nil {
			return err
		}
		maps.Copy(want, earlier)
		c, err := r.moveIn(ctx, files, "small")
		if err != nil {
			return err
		}
		c.want = func() (tree, error) { return want, nil }
		return r.measure(ctx, workload, suffix, c)
	})
}

// timeEdits returns the seconds that each of several edits took. The nodes take turns, because an edit
// may cost the leader less than a follower.
func timeEdits(ctx context.Context, r *runner, gap time.Duration) (byNode [2][]float64, err error) {
	for range max(int(5*r.b.scale), 1) {
		for from := range byNode {
			took, err := r.sendEdit(ctx, from)
			if err != nil {
				return byNode, err
			}
			byNode[from] = append(byNode[from], took.Seconds())
			if err := pause(ctx, gap); err != nil {
				return byNode, err
			}
		}
	}
	return byNode, nil
}

func editsOnSlowDisk(ctx context.Context, r *runner) error {
	before, err := countFlushes(r.s)
	if err != nil {
		return err
	}
	seconds, err := timeEdits(ctx, r, settleTime)
	if err != nil {
		return err
	}
	after, err := countFlushes(r.s)
	if err != nil {
		return err
	}
	edits := len(seconds[0]) + len(seconds[1])
	r.add("W25", "edit, p50", "ms", 1000*percentile(seconds[0], 50))
	r.add("W25", "edit back, p50", "ms", 1000*percentile(seconds[1], 50))
	r.add("W25", "an edit, both nodes", "flushes", float64(after-before)/float64(edits))
	return nil
}

func distantEdits(ctx context.Context, r *runner) error {
	seconds, err := timeEdits(ctx, r, editPause)
	if err != nil {
		return err
	}
	r.add("W26", "edit, p50", "round trips", percentile(seconds[0], 50)/satellite.RTT.Seconds())
	r.add("W26", "edit back, p50", "round trips", percentile(seconds[1], 50)/satellite.RTT.Seconds())
	return nil
}

// distantLargeFile sends a large file alone, and then another while its sender makes edits.
func distantLargeFile(ctx context.Context, r *runner) error {
	rate, err := r.sendLarge(ctx, 0, "alone", func(context.Context) error { return nil })
	if err != nil {
		return err
	}
	r.add("W26", "large file", "% of line", 100*rate/float64(satellite.Rate))
	rate, trips, err := r.sendLargeWithEdits(ctx, 0, "busy", satellite.RTT)
	if err != nil {
		return err
	}
	r.add("W26", "large file, with edits", "% of line", 100*rate/float64(satellite.Rate))
	r.add("W26", "edit during it, p50", "round trips", percentile(trips, 50))
	r.add("W26", "edit during it, max", "round trips", slices.Max(trips))
	return nil
}
