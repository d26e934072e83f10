package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/network/relay"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	idleRelayNodes = 1000
	// idleRelayTime is long enough for each node to ping.
	idleRelayTime = 90 * time.Second
)

// fastLink shows what relaying costs when the link hides little of it.
var fastLink = harness.WAN{RTT: 4 * time.Millisecond, Rate: 1e9 / 8, Queue: 20 * time.Millisecond}

// relayScenario returns W22, which sends a large file through a relaying member and through a relay.
func relayScenario() scenario {
	return scenario{
		name: "relay", workloads: []string{"W22"}, tools: []string{"lockstep"}, onRequest: true,
		standalone: func(ctx context.Context, r *runner) error {
			if err := compareRelays(ctx, r, wan); err != nil {
				return err
			}
			return compareRelays(ctx, r, fastLink)
		},
	}
}

func compareRelays(ctx context.Context, r *runner, link harness.WAN) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
	defer cancel()
	process, err := startRelay(ctx, r)
	if err != nil {
		return err
	}
	defer process.stop()
	// Like the member, the relay is halfway between the nodes.
	hop := link
	hop.RTT /= 2
	distant := process.relay
	address, stopProxy, err := hop.Proxy(distant.Address)
	if err != nil {
		return err
	}
	defer stopProxy()
	distant.Address = address

	var byMember, byRelay float64
	parts := []scenario{
		relayedTransfer("node behind a member", &byMember, func(ctx context.Context, c *harness.Cluster) error {
			return startOnLink(ctx, c, link, api.RouteRelayed)
		}),
		relayedTransfer("node behind a relay", &byRelay, func(ctx context.Context, c *harness.Cluster) error {
			return startBehindRelay(ctx, c, distant)
		}),
	}
	if r.n%2 == 0 { // neither should always go first
		slices.Reverse(parts)
	}
	for _, part := range parts {
		if _, err := r.runPart(ctx, part); err != nil {
			return fmt.Errorf("to a %s: %w", part.name, err)
		}
	}
	metric := fmt.Sprintf("%d Mbit/s link, ", link.Rate*8/1e6)
	r.add("W22", metric+"member", "Mbit/s", byMember*8/1e6)
	r.add("W22", metric+"relay", "Mbit/s", byRelay*8/1e6)
	r.add("W22", metric+"relay / member", "×", byRelay/byMember)
	return nil
}

// relayedTransfer returns a scenario that stores a large file's bytes per second in rate.
func relayedTransfer(name string, rate *float64, setUp func(context.Context, *harness.Cluster) error) scenario {
	start := func(ctx context.Context, b *bench, dir string) (session, error) {
		c, err := harness.New(harness.Options{Binary: b.binary, Dir: dir})
		if err != nil {
			return nil, err
		}
		return &lockstepSession{c: c}, setUp(ctx, c)
	}
	send := func(ctx context.Context, r *runner) (err error) {
		if _, err := r.sendEdit(ctx, 0); err != nil { // The change of route must be over.
			return err
		}
		*rate, err = r.sendLarge(ctx, 0, "alone", func(context.Context) error { return nil })
		if err != nil {
			return err
		}
		return checkRoute(ctx, r.s.(*lockstepSession).c, api.RouteRelayed)
	}
	return scenario{name: name, start: start, steps: []func(context.Context, *runner) error{send}}
}

func startBehindRelay(ctx context.Context, c *harness.Cluster, through command.Relay) error {
	if err := addNodes(ctx, c, 2); err != nil {
		return err
	}
	if err := c.Share(ctx, folderName); err != nil {
		return err
	}
	use := api.RelayUseRequest{Token: relay.Token(through)}
	if _, err := api.OpRelayUse.Call(ctx, c.Nodes[1].Client(), use); err != nil {
		return err
	}
	if err := c.PartitionBetween(c.Nodes[0], c.Nodes[1], harness.Reset); err != nil {
		return err
	}
	return harness.Until(ctx, "the route", func() error { return checkRoute(ctx, c, api.RouteRelayed) })
}

// relayProcess is a running relay.
type relayProcess struct {
	cmd   *exec.Cmd
	relay command.Relay
}

func startRelay(ctx context.Context, r *runner) (*relayProcess, error) {
	home := filepath.Join(r.dir, "relay")
	cmd := exec.CommandContext(ctx, r.b.binary, "--home", home, "--json", "relay", "serve", "--listen", "127.0.0.1:0")
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &relayProcess{cmd: cmd}
	var access struct{ Token string }
	err = json.NewDecoder(out).Decode(&access)
	if err == nil {
		p.relay, err = relay.ParseToken(access.Token)
	}
	if err != nil {
		p.stop()
		return nil, fmt.Errorf("read the relay's token: %w", err)
	}
	return p, nil
}

func (p *relayProcess) stop() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait() // reports the signal
}

// idleRelayScenario returns W22b, which measures a relay that holds many idle nodes.
func idleRelayScenario() scenario {
	return scenario{
		name: "idle relay", workloads: []string{"W22b"}, tools: []string{"lockstep"}, onRequest: true,
		standalone: measureIdleRelay,
	}
}

// idleTransport counts registrations, and takes no calls.
type idleTransport struct{ registrations atomic.Int64 }

func (t *idleTransport) RetryRelayed() { t.registrations.Add(1) }

func (*idleTransport) RelayedEnded() <-chan struct{} { return nil }

func (*idleTransport) AcceptRelayed(_ context.Context, c net.Conn, _ string, _ netip.Addr) {
	_ = c.Close()
}

func measureIdleRelay(ctx context.Context, r *runner) error {
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
	defer cancel()
	process, err := startRelay(ctx, r)
	if err != nil {
		return err
	}
	defer process.stop()
	var counter idleTransport
	nodes := make([]*relay.Client, r.b.scaleCount(idleRelayNodes))
	for i := range nodes {
		key, err := transport.NewIdentity()
		if err != nil {
			return err
		}
		nodes[i] = relay.NewClient(relay.ClientOptions{
			Identity: key, Transport: &counter, Changed: func() {}, Log: slog.New(slog.DiscardHandler),
		})
		nodes[i].Use(process.relay)
		clients.Go(func() { _ = nodes[i].Run(ctx) })
	}
	allRegistered := func() error {
		if slices.ContainsFunc(nodes, func(n *relay.Client) bool { return !n.Status().Registered }) {
			return errors.New("a node is not registered")
		}
		return nil
	}
	if err := harness.Until(ctx, "the registrations", allRegistered); err != nil {
		return err
	}
	if err := pause(ctx, time.Duration(r.b.scale*float64(idleRelayTime))); err != nil {
		return err
	}
	used, err := procUsage(process.cmd.Process.Pid)
	if err := errors.Join(err, allRegistered()); err != nil {
		return err
	}
	suffix := fmt.Sprintf(", %d nodes", len(nodes))
	r.add("W22b", "RSS"+suffix, "MB", float64(used.rss)/1e6)
	r.add("W22b", "peak RSS"+suffix, "MB", float64(used.peak)/1e6)
	r.add("W22b", "registrations"+suffix, "per node", float64(counter.registrations.Load())/float64(len(nodes)))
	return nil
}
