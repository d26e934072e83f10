package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// queueSizes are the numbers of queued saves at which W18 measures.
var queueSizes = [2]int{2500, 10_000}

const (
	tentativeEdits = 40
	// drainPoll is how often the nodes are asked for their progress while the queues drain.
	drainPoll = 50 * time.Millisecond
)

// tentativeScenario returns W18, which measures two nodes that sync without a quorum.
func tentativeScenario() scenario {
	return scenario{
		name: "tentative", workloads: []string{"W18"}, tools: []string{"lockstep"}, nodes: 3, onRequest: true,
		steps: []func(context.Context, *runner) error{tentative},
	}
}

// outage is a cluster whose only voter can be stopped. The laptops are the first two nodes.
type outage struct {
	r       *runner
	c       *harness.Cluster
	laptops []*harness.Node
	voter   *harness.Node
	// ordinary is the median time of an edit with a quorum, in milliseconds.
	ordinary float64
}

func tentative(ctx context.Context, r *runner) (err error) {
	defer func() {
		if err != nil {
			r.addFailure("W18", "drain per save, large / small", "×", err)
		}
	}()
	limit := max(phaseLimit, r.b.limit)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("over the limit of %s", limit))
	defer cancel()
	s := r.s.(*lockstepSession)
	o := &outage{r: r, c: s.c, laptops: s.c.Nodes[:2], voter: s.c.Nodes[2]}
	for _, n := range o.laptops {
		if err := s.run(ctx, "", nil, s.binary, "--home", o.voter.Home, "machine", "set", n.Name, "vote=never"); err != nil {
			return err
		}
	}
	if err := o.c.WaitVoters(ctx, 1); err != nil {
		return err
	}
	o.ordinary, err = o.medianEdit(ctx, "ordinary")
	if err != nil {
		return err
	}
	r.add("W18", "ordinary edit, p50", "ms", o.ordinary)
	var perSave [len(queueSizes)]float64
	for i, full := range queueSizes {
		perSave[i], err = o.measure(ctx, fmt.Sprint("round", i), r.b.scaleCount(full))
		if err != nil {
			return err
		}
	}
	r.add("W18", "drain per save, large / small", "×", perSave[1]/perSave[0])
	return nil
}

// measure stops the voter, queues saves in the new directory dir, and starts the voter again. It returns the
// milliseconds per save that the queues took to drain.
func (o *outage) measure(ctx context.Context, dir string, saves int) (float64, error) {
	suffix := fmt.Sprintf(", %d saves", saves)
	before, err := o.voter.Folder(ctx, folderName)
	if err != nil {
		return 0, err
	}
	if err := o.voter.Stop(ctx); err != nil {
		return 0, err
	}
	if err := o.fill(ctx, dir, saves); err != nil {
		return 0, fmt.Errorf("queue %d saves: %w", saves, err)
	}
	edit, err := o.medianEdit(ctx, dir)
	if err != nil {
		return 0, err
	}
	o.r.add("W18", "tentative edit, p50"+suffix, "ms", edit)
	o.r.add("W18", "tentative / ordinary"+suffix, "×", edit/o.ordinary)

	took, err := o.drain(ctx, before.HeadRevision)
	if err != nil {
		return 0, fmt.Errorf("drain %d saves: %w", saves, err)
	}
	if err := o.c.WaitEqual(ctx); err != nil {
		return 0, err
	}
	after, err := o.voter.Folder(ctx, folderName)
	if err != nil {
		return 0, err
	}
	revisions := float64(after.HeadRevision - before.HeadRevision)
	if revisions < float64(saves) {
		return 0, fmt.Errorf("%d saves became only %.0f revisions", saves, revisions)
	}
	o.r.add("W18", "revisions"+suffix, "commits", revisions)
	o.r.add("W18", "drain"+suffix, "s", took.Seconds())
	var peak int64
	for _, u := range o.r.s.used()[:len(o.c.Nodes)] {
		peak = max(peak, u.peak)
	}
	o.r.add("W18", "peak RSS"+suffix, "MB", float64(peak)/1e6)
	return took.Seconds() * 1000 / revisions, nil
}

// fill creates files on both laptops. Each waits until the other has its previous file, so no two share a commit.
func (o *outage) fill(ctx context.Context, dir string, saves int) error {
	g, ctx := errgroup.WithContext(ctx)
	for from, n := range o.laptops {
		g.Go(func() error {
			own := dir + "-" + n.Name
			if err := os.Mkdir(o.r.path(from, own), 0o755); err != nil {
				return err
			}
			for i := from; i < saves; i += len(o.laptops) {
				name := fmt.Sprint(own, "/", i)
				if err := os.WriteFile(o.r.path(from, name), []byte(name), 0o644); err != nil {
					return err
				}
				if err := pollContent(ctx, o.r.path(1-from, name), name); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return g.Wait()
}

// pollContent is like waitForContent, but leaves more CPU time to the daemons.
func pollContent(ctx context.Context, p, content string) error {
	for {
		if b, err := os.ReadFile(p); err == nil && string(b) == content {
			return nil
		}
		if err := pause(ctx, pollInterval); err != nil {
			return fmt.Errorf("wait for %s: %w", p, err)
		}
	}
}

// medianEdit returns the median number of milliseconds that a new file takes from one laptop to the other.
func (o *outage) medianEdit(ctx context.Context, prefix string) (float64, error) {
	if err := errors.Join(o.r.waitQuiet(ctx), syncFS(o.r.b.fs)); err != nil {
		return 0, err
	}
	var ms []float64
	for i := range max(o.r.b.scaleCount(tentativeEdits), 5) {
		took, err := o.r.timeEdit(ctx, fmt.Sprint(prefix, "-edit-", i))
		if err != nil {
			return 0, err
		}
		ms = append(ms, took.Seconds()*1000)
		if err := pause(ctx, trialPeriod); err != nil {
			return 0, err
		}
	}
	return median(ms), nil
}

// drain starts the voter, and returns the time from the first revision after head until both queues are empty.
// That leaves out the start and the reconnection, which do not depend on the queues.
func (o *outage) drain(ctx context.Context, head uint64) (time.Duration, error) {
	if err := o.voter.Start(ctx); err != nil {
		return 0, err
	}
	for {
		f, err := o.voter.Folder(ctx, folderName)
		if err == nil && f.HeadRevision > head {
			break
		}
		if err := pause(ctx, drainPoll); err != nil {
			return 0, err
		}
	}
	start := time.Now()
	for _, n := range o.laptops {
		for {
			f, err := n.Folder(ctx, folderName)
			if err == nil && f.QueuedSaves == 0 {
				break
			}
			if err := pause(ctx, drainPoll); err != nil {
				return 0, err
			}
		}
	}
	return time.Since(start), nil
}
