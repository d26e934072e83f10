package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// guestScenario returns W19, which runs W1 and W4 to a member and to a guest, and compares the two.
func guestScenario() scenario {
	return scenario{
		name: "guest", workloads: []string{"W19"}, tools: []string{"lockstep"}, onRequest: true,
		standalone: compareGuest,
	}
}

func compareGuest(ctx context.Context, r *runner) error {
	steps := []func(context.Context, *runner) error{firstSync("W1", "", "src", (*bench).source), receiverMemory, latency}
	receivers := []scenario{
		{name: "member", steps: steps},
		{name: "guest", steps: steps, start: startGuest},
	}
	if r.n%2 == 0 { // neither should always go first
		slices.Reverse(receivers)
	}
	results := map[string][]result{}
	for _, sc := range receivers {
		measured, err := r.runPart(ctx, sc)
		if err != nil {
			return fmt.Errorf("to a %s: %w", sc.name, err)
		}
		results[sc.name] = measured
	}
	for _, member := range results["member"] {
		for _, guest := range results["guest"] {
			if guest.Workload != member.Workload || guest.Metric != member.Metric {
				continue
			}
			metric := member.Workload + " " + member.Metric
			r.add("W19", metric+", member", member.Unit, member.Value)
			r.add("W19", metric+", guest", guest.Unit, guest.Value)
			if member.Value > 0 {
				r.add("W19", metric+", guest / member", "×", guest.Value/member.Value)
			}
		}
	}
	return nil
}

// runPart runs sc in a session of its own, whichever workloads are selected. It returns the results
// instead of recording them.
func (r *runner) runPart(ctx context.Context, sc scenario) ([]result, error) {
	fmt.Fprintf(r.b.out, "#  to a %s\n", sc.name)
	unfiltered := *r.b
	unfiltered.workloads = nil
	dir, err := os.MkdirTemp(r.dir, "")
	if err != nil {
		return nil, err
	}
	part := &runner{b: &unfiltered, tool: r.tool, n: r.n, quietMax: r.quietMax, dir: dir}
	// The files stay until the run ends, since ext4 is slow to create files just after a large deletion.
	err = unfiltered.withSession(ctx, sc, lockstepTool{}, part)
	return part.results, err
}

// receiverMemory records the peak RSS of the second node, which the first one's would otherwise hide.
func receiverMemory(_ context.Context, r *runner) error {
	r.addPeakRSS("W1", " of the receiver", r.s.used()[1:2])
	return nil
}

// guestSession is an owner, and a guest that has a cluster of its own.
type guestSession struct{ *lockstepSession }

func startGuest(ctx context.Context, b *bench, dir string) (session, error) {
	s, err := lockstepTool{}.start(ctx, b, dir, 1)
	if err != nil {
		return s, err
	}
	g := guestSession{s.(*lockstepSession)}
	guest, err := g.c.NewNode(nodeName(1))
	if err != nil {
		return g, err
	}
	if err := guest.Init(ctx, "init"); err != nil {
		return g, err
	}
	if err := guest.Start(ctx); err != nil {
		return g, err
	}
	invitation, err := api.OpShareAdd.Call(ctx, g.c.Nodes[0].Client(), api.ShareAddRequest{Folder: folderName, Name: "guest", Write: true})
	if err != nil {
		return g, fmt.Errorf("add the share: %w", err)
	}
	// Without Trust, the tree would lack its executable bits.
	accept := api.ShareAcceptRequest{Token: invitation.Token, Path: api.RawPath(guest.Tree), Trust: true}
	if _, err := api.OpShareAccept.Call(ctx, guest.Client(), accept); err != nil {
		return g, fmt.Errorf("accept the share: %w", err)
	}
	if len(descendants(guest.PID())) < 2 {
		return g, errors.New("cannot find the guest's child process")
	}
	return g, g.run(ctx, "", nil, g.binary, "--home", guest.Home, "wait")
}

// used counts a daemon and its children as one node, whose peak is the sum of their peaks.
func (g guestSession) used() []usage {
	out := make([]usage, len(g.c.Nodes))
	for i, n := range g.c.Nodes {
		out[i] = familyUsage(n)
	}
	return out
}

func familyUsage(n *harness.Node) (sum usage) {
	for _, pid := range descendants(n.PID()) {
		u, err := procUsage(pid)
		if err != nil {
			continue // already exited
		}
		sum.cpu += u.cpu
		sum.rss += u.rss
		sum.peak += u.peak
	}
	return sum
}

// close stops the daemons gracefully, because the child of a killed one would briefly outlive it.
func (g guestSession) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return errors.Join(g.c.Stop(ctx), g.c.Close())
}
