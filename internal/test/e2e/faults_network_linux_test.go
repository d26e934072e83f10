package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// healMode determines how long a partition lasts.
type healMode int

const (
	healSoon         healMode = iota // up to 2.5 seconds, and it may flap
	healOnceDetected                 // until the isolated nodes detect it
	healOnceReplaced                 // until a learner has replaced the isolated leader as a voter
)

func partitionKinds() []faultKind {
	return []faultKind{
		{name: "partition of five nodes", want: 200, setup: partitionSetup(healSoon)},
		{name: "partition until it is noticed", want: 200, setup: partitionSetup(healOnceDetected)},
		{name: "partition with relays and voter changes", want: 200, setup: setupRelayedPartitions},
		{name: "partition until a voter is replaced", want: 3, setup: partitionSetup(healOnceReplaced)},
	}
}

// namespaces manages one network namespace per node, plus one for the bridge that connects them
// and enforces partitions.
type namespaces struct {
	f     *faultRunner
	base  string
	nodes []string // node names
	// alwaysCut holds the (source, destination) pairs that stay cut between partitions.
	alwaysCut [][2]string
}

// namespace returns the name prefix for this process's network namespaces.
func (f *faultRunner) namespace() string { return fmt.Sprintf("lockstep%d", os.Getpid()) }

// add creates a namespace for n and configures n to run in it.
func (s *namespaces) add(n *harness.Node) {
	t, i := s.f.t, len(s.nodes)
	sw, ns := s.base+"-sw", s.base+"-"+n.Name
	if i == 0 {
		mustRun(t, "ip", "netns", "add", sw)
		t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", sw).Run() })
		mustRun(t, "ip", "-n", sw, "link", "add", "name", "br0", "type", "bridge")
		mustRun(t, "ip", "-n", sw, "link", "set", "br0", "up")
	}
	mustRun(t, "ip", "netns", "add", ns)
	t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", ns).Run() })
	mustRun(t, "ip", "-n", sw, "link", "add", "name", n.Name, "type", "veth", "peer", "name", "eth0", "netns", ns)
	mustRun(t, "ip", "-n", sw, "link", "set", "dev", n.Name, "master", "br0", "up")
	addr := fmt.Sprintf("10.99.0.%d", i+1)
	mustRun(t, "ip", "-n", ns, "addr", "add", addr+"/24", "dev", "eth0")
	mustRun(t, "ip", "-n", ns, "link", "set", "eth0", "up")
	mustRun(t, "ip", "-n", ns, "link", "set", "lo", "up")
	n.Wrap, n.Listen = inNamespace(ns), addr+":0"
	s.nodes = append(s.nodes, n.Name)
}

// inNamespace returns a command prefix that enters a network namespace. It avoids "ip netns
// exec", which also copies the mount namespace and so would keep other tests' disks mounted.
func inNamespace(namespace string) []string {
	return []string{"nsenter", "--net=/run/netns/" + namespace}
}

// partition replaces the bridge rules so that packets are dropped for each (source,
// destination) pair.
func (s *namespaces) partition(pairs [][2]string) error {
	var rules strings.Builder
	rules.WriteString("table bridge cut\ndelete table bridge cut\ntable bridge cut {\n chain c {\n  type filter hook forward priority 0\n")
	for _, p := range slices.Concat(pairs, s.alwaysCut) {
		fmt.Fprintf(&rules, "  iifname %q oifname %q drop\n", p[0], p[1])
	}
	rules.WriteString(" }\n}\n")
	args := append(inNamespace(s.base+"-sw"), "nft", "-f", "-")
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(rules.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w: %s\n%s", err, out, rules.String())
	}
	return nil
}

// randomPartition splits the nodes into groups. Some partitions drop traffic in only one
// direction.
func (s *namespaces) randomPartition() (what string, pairs [][2]string) {
	rnd := s.f.rnd
	order := rnd.Perm(len(s.nodes))
	groups := 2 + rnd.IntN(5)/4 // occasionally three groups
	cut := 1 + rnd.IntN(len(s.nodes)-1)
	group := map[string]int{}
	for i, k := range order {
		g := 0
		if i >= cut {
			g = 1 + i%(groups-1)
		}
		group[s.nodes[k]] = g
	}
	oneWay := rnd.IntN(4) == 0
	var sides [3][]string
	for _, a := range s.nodes {
		sides[group[a]] = append(sides[group[a]], a)
		for _, b := range s.nodes {
			if group[a] < group[b] || group[a] > group[b] && !oneWay {
				pairs = append(pairs, [2]string{a, b})
			}
		}
	}
	for _, side := range sides {
		if len(side) > 0 {
			what += "|" + strings.Join(side, "")
		}
	}
	what = what[1:]
	if oneWay {
		what += ", one way"
	}
	return what, pairs
}

// linksOf returns all pairs that include the named node.
func (s *namespaces) linksOf(name string) (pairs [][2]string) {
	for _, other := range s.nodes {
		if other != name {
			pairs = append(pairs, [2]string{name, other}, [2]string{other, name})
		}
	}
	return pairs
}

// waitDemoted waits until another node lists n as a learner.
func (f *faultRunner) waitDemoted(ctx context.Context, n *harness.Node) error {
	other := f.c.Nodes[(slices.Index(f.c.Nodes, n)+1)%len(f.c.Nodes)]
	return harness.Until(ctx, n.Name+" to lose its vote", func() error {
		members, err := api.OpNodes.Call(ctx, other.Client(), api.NodesRequest{})
		if slices.ContainsFunc(members, func(m api.ClusterMember) bool { return m.Name == n.Name && m.Role == "voter" }) {
			return errors.New("still a voter")
		}
		return err
	})
}

func partitionSetup(mode healMode) func(context.Context, *faultRunner) func(context.Context) error {
	return func(ctx context.Context, f *faultRunner) func(context.Context) error {
		return setupPartitions(ctx, f, &namespaces{f: f, base: f.namespace()}, mode)
	}
}

// setupRelayedPartitions is like setupPartitions, except that three nodes reach each other only
// through the other two, and that the voters change in every round.
func setupRelayedPartitions(ctx context.Context, f *faultRunner) func(context.Context) error {
	s := &namespaces{f: f, base: f.namespace()}
	round := setupPartitions(ctx, f, s, healSoon)
	for _, a := range s.nodes[:3] { // the first node is the initial leader
		for _, b := range s.nodes[:3] {
			s.alwaysCut = append(s.alwaysCut, [2]string{a, b})
		}
	}
	must(f.t, s.partition(nil))
	waitForMembers := func(ctx context.Context, voters int) error {
		return errors.Join(f.c.WaitVoters(ctx, voters), harness.Until(ctx, "two relayed peers", func() error {
			r, err := f.c.Nodes[0].Run(ctx, "machine", "ls", "--json")
			if err == nil && strings.Count(r.Stdout, `"relayed"`) != 2 {
				err = errors.New(r.Stdout)
			}
			return err
		}))
	}
	must(f.t, waitForMembers(ctx, 5))
	setVote := func(ctx context.Context, n *harness.Node, vote string, voters int) error {
		return errors.Join(harness.Until(ctx, "vote="+vote, func() error {
			r, err := n.Run(ctx, "machine", "set", n.Name, "vote="+vote)
			if err == nil && r.Code != 0 {
				err = errors.New(r.Stderr)
			}
			return err
		}), waitForMembers(ctx, voters))
	}
	return func(ctx context.Context) error {
		n := f.c.Nodes[f.rnd.IntN(len(f.c.Nodes))]
		changed := make(chan error, 1)
		go func() { changed <- errors.Join(setVote(ctx, n, "never", 3), setVote(ctx, n, "always", 5)) }()
		return errors.Join(round(ctx), <-changed)
	}
}

// setupPartitions partitions five nodes while each writes its own register (a file) and reads
// all registers. Porcupine then checks that the operations were linearizable.
func setupPartitions(ctx context.Context, f *faultRunner, s *namespaces, mode healMode) func(context.Context) error {
	requirePrograms(f.t, "ip", "nft", "nsenter")
	f.startCluster(ctx, 5, s.add)
	if mode != healOnceReplaced {
		for _, n := range f.c.Nodes {
			_, err := api.OpNodeSet.Call(ctx, n.Client(), api.NodeSetRequest{Name: n.Name, Vote: "always"})
			must(f.t, err)
		}
		must(f.t, f.c.WaitVoters(ctx, 5))
	}
	f.share(ctx)
	must(f.t, s.partition(nil))
	return func(ctx context.Context) error {
		h := &registers{f: f}
		stop := make(chan struct{})
		var wg sync.WaitGroup
		errs := make([]error, len(f.c.Nodes))
		for i, n := range f.c.Nodes {
			wg.Go(func() { errs[i] = h.write(ctx, i, n, stop) })
			wg.Go(func() { h.read(ctx, len(f.c.Nodes)+i, n, stop) })
		}
		stopClients := sync.OnceFunc(func() { close(stop); wg.Wait() })
		defer stopClients()
		time.Sleep(time.Duration(f.rnd.IntN(300)) * time.Millisecond)
		what, pairs := s.randomPartition()
		var leader *harness.Node
		if mode == healOnceReplaced {
			leader = waitLeader(f.t, ctx, f.c)
			what, pairs = leader.Name+" isolated", s.linksOf(leader.Name)
		}
		f.current.What = what
		length, flaps := time.Duration(500+f.rnd.IntN(2000))*time.Millisecond, 1
		if mode == healSoon && f.rnd.IntN(3) == 0 {
			flaps = 2 + f.rnd.IntN(4)
			f.current.What += fmt.Sprintf(", %d times", flaps)
		}
		for range flaps {
			if err := s.partition(pairs); err != nil {
				return err
			}
			time.Sleep(length / time.Duration(flaps)) // duration of the fault
			if mode == healOnceReplaced {
				if err := f.waitDemoted(ctx, leader); err != nil {
					return err
				}
			}
			if mode != healSoon {
				if err := f.healWhenDetected(ctx, s, pairs); err != nil {
					return err
				}
			} else if flaps == 1 {
				n := f.c.Nodes[f.rnd.IntN(len(f.c.Nodes))]
				if err := f.checkStatus(ctx, n); err != nil {
					return err
				}
			}
			if err := s.partition(nil); err != nil {
				return err
			}
			if flaps > 1 {
				time.Sleep(time.Duration(f.rnd.Int64N(int64(length) / int64(flaps)))) // briefly healed
			}
		}
		if flaps > 1 {
			if err := f.checkStatus(ctx, f.c.Nodes[f.rnd.IntN(len(f.c.Nodes))]); err != nil {
				return err
			}
		}
		if err := harness.Until(ctx, "enough register operations", h.enough); err != nil {
			return err
		}
		stopClients()
		if err := errors.Join(errs...); err != nil {
			return err
		}
		f.current.What += fmt.Sprintf("; %d writes and reads", len(h.ops))
		return errors.Join(h.check(), f.finishRound(ctx))
	}
}

// healWhenDetected heals a partition once the nodes outside the majority have detected it, and
// checks that they report the outage.
func (f *faultRunner) healWhenDetected(ctx context.Context, s *namespaces, pairs [][2]string) error {
	cut := slices.DeleteFunc(slices.Clone(f.c.Nodes), func(n *harness.Node) bool {
		unreachable := 0
		for _, p := range pairs {
			if p[1] == n.Name {
				unreachable++
			}
		}
		return 2*(len(f.c.Nodes)-unreachable) > len(f.c.Nodes) // All nodes are voters, or only one is isolated.
	})
	for _, n := range cut {
		if err := harness.Until(ctx, n.Name+" to detect the partition", func() error { return checkConnected(ctx, n, false) }); err != nil {
			return err
		}
	}
	if len(cut) == 0 { // Every node still receives from a majority.
		if err := f.checkStatus(ctx, f.c.Nodes[f.rnd.IntN(len(f.c.Nodes))]); err != nil {
			return err
		}
	}
	healed := time.Now() // Traffic can resume before partition returns.
	if err := s.partition(nil); err != nil {
		return err
	}
	for _, n := range cut {
		if err := harness.Until(ctx, n.Name+" to reconnect", func() error { return checkConnected(ctx, n, true) }); err != nil {
			return err
		}
		if err := f.checkStatus(ctx, n, "could not be reached for ", withTimestamp("until", healed)); err != nil {
			return err
		}
	}
	return nil
}

// checkConnected returns nil if n sees both its leader and a majority online or, when want is
// false, neither.
func checkConnected(ctx context.Context, n *harness.Node, want bool) error {
	st, err := api.OpStatus.Call(ctx, n.Client(), api.StatusRequest{})
	if err != nil {
		return err
	}
	online, leader := 0, false
	for _, m := range st.Cluster.Nodes {
		if m.Online {
			online++
			leader = leader || m.Name == st.Cluster.Leader
		}
	}
	enough := 2*online > len(st.Cluster.Nodes)
	if want != enough || want != leader {
		return fmt.Errorf("%d nodes online, leader %q", online, st.Cluster.Leader)
	}
	return nil
}

// registers records the reads and writes of one file per node for the linearizability check.
type registers struct {
	f   *faultRunner
	mu  sync.Mutex // guards ops
	ops []porcupine.Operation
}

// registerOp is the input of a register operation. The value is set only for writes.
type registerOp struct {
	register string
	write    bool
	value    string
}

func (h *registers) record(client int, a registerOp, out string, call, ret time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{ClientId: client, Input: a, Output: out, Call: call.UnixNano(), Return: ret.UnixNano()})
}

// minOperations is the smallest history worth checking. Nodes without a quorum may complete no
// operations during a partition.
const minOperations = 20

func (h *registers) enough() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.ops) < minOperations {
		return fmt.Errorf("%d writes and reads", len(h.ops))
	}
	return nil
}

func registerOf(n *harness.Node) string { return "registers/" + n.Name }

// write updates n's register until stop is closed. A write completes when n reports it as
// committed.
func (h *registers) write(ctx context.Context, client int, n *harness.Node, stop <-chan struct{}) error {
	for i := 0; ; i++ {
		text := fmt.Sprintf("%s %d %d", n.Name, h.f.seed, i)
		call := time.Now()
		if err := writeText(n, registerOf(n), text); err != nil {
			return err
		}
		err := harness.Until(ctx, "the register of "+n.Name+" to be committed", func() error {
			_, err := api.OpWait.Call(ctx, n.Client(), api.WaitRequest{Folder: folderName, Timeout: 5 * time.Second})
			return err
		})
		if err != nil {
			return err
		}
		h.record(client, registerOp{registerOf(n), true, hexSum([]byte(text))}, "", call, time.Now())
		select {
		case <-stop:
			return nil
		case <-time.After(50 * time.Millisecond): // Keep the load light.
		}
	}
}

// read reads all registers through n until stop is closed. Failed reads have no effect and are
// not recorded.
func (h *registers) read(ctx context.Context, client int, n *harness.Node, stop <-chan struct{}) {
	for i := client; ; i++ {
		register := registerOf(h.f.c.Nodes[i%len(h.f.c.Nodes)])
		call, got := time.Now(), ""
		callCtx, cancel := context.WithTimeout(ctx, 3*time.Second)
		r := api.LogRequest{Target: api.Target{Folder: folderName, Rel: api.RawPath(register)}, Limit: 1, Linearizable: true}
		_, err := api.OpLog.Call(callCtx, n.Client(), r, func(e api.LogEntry) error {
			if e.Version != nil {
				got = e.Version.Content
			}
			return nil
		})
		cancel()
		if err == nil && got != "" {
			h.record(client, registerOp{register: register}, got, call, time.Now())
		}
		select {
		case <-stop:
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// check verifies that the recorded operations are linearizable. The first read of a register
// defines its initial value.
func (h *registers) check() error {
	model := porcupine.Model{
		Partition: func(ops []porcupine.Operation) [][]porcupine.Operation {
			by := map[string][]porcupine.Operation{}
			for _, o := range ops {
				r := o.Input.(registerOp).register
				by[r] = append(by[r], o)
			}
			var out [][]porcupine.Operation
			for _, o := range by {
				out = append(out, o)
			}
			return out
		},
		Init: func() any { return "" },
		Step: func(state, input, output any) (bool, any) {
			if a := input.(registerOp); a.write {
				return true, a.value
			}
			return state == "" || state == output, output
		},
	}
	switch porcupine.CheckOperationsTimeout(model, h.ops, time.Minute) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return errors.New("the linearizability check timed out")
	}
	slices.SortFunc(h.ops, func(a, b porcupine.Operation) int { return int(a.Call - b.Call) })
	var out strings.Builder
	for _, o := range h.ops {
		fmt.Fprintf(&out, "%d-%d client %d %+v: %v\n", o.Call, o.Return, o.ClientId, o.Input, o.Output)
	}
	return fmt.Errorf("the registers were not linearizable:\n%s", out.String())
}
