package cluster

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/join"
	"github.com/lockstep-sync/lockstep/daemon/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// addressInterval is how often the machine's address is detected, and so roughly how long a
// laptop is unreachable after changing networks.
const addressInterval = 10 * time.Second

// AdvertiserOptions holds the dependencies of an Advertiser.
type AdvertiserOptions struct {
	Config home.Config
	// Name is the node name set in config.toml, if any.
	Name     string
	Members  *Members
	Machine  *meta.Machine
	Raft     *raftnode.Node
	Proposer *propose.Proposer
	Log      *slog.Logger
}

// Advertiser tracks this node's address and keeps the addresses in the
// replicated membership up to date. It is safe for concurrent use.
type Advertiser struct {
	opts  AdvertiserOptions
	moves chan addressChange

	mu      sync.Mutex // guards the fields below
	address string
	checked time.Time
}

// NewAdvertiser returns an Advertiser.
func NewAdvertiser(opts AdvertiserOptions) *Advertiser {
	return &Advertiser{opts: opts, moves: make(chan addressChange, 16)}
}

// Run publishes address and name changes until ctx is done.
func (a *Advertiser) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return a.publishSelf(ctx) })
	g.Go(func() error { return a.publishPeers(ctx) })
	return g.Wait()
}

// Address returns the address that peers should currently dial.
func (a *Advertiser) Address() string {
	if !a.opts.Config.Follow {
		return a.opts.Config.Advertise
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.address == "" {
		a.address, a.checked = a.opts.Config.Advertise, time.Now()
	}
	if time.Since(a.checked) < addressInterval {
		return a.address
	}
	if host, port, err := net.SplitHostPort(a.opts.Config.Listen); err == nil {
		if at := home.DetectAddress(host, port, a.address); at != a.address {
			a.opts.Log.Info("local address changed", "old", a.address, "new", at)
			a.address = at
		}
	}
	a.checked = time.Now()
	return a.address
}

// publishSelf updates this node's member record when its address or configured name differs
// from it. This requires a leader. A node that can no longer be dialed has none, and relies on
// publishPeers running on the leader.
func (a *Advertiser) publishSelf(ctx context.Context) error {
	changed, stop := a.opts.Machine.WatchRecords()
	defer stop()
	tick := time.NewTicker(addressInterval)
	defer tick.Stop()
	tried := meta.NodeRecord{}
	for {
		r, ok, err := a.record()
		if err != nil {
			return err
		}
		// Do not repeat an update that the cluster rejected or adjusted.
		want := a.recordChanges(r)
		if want.Name == "" && want.Address == "" {
			tried = meta.NodeRecord{}
		}
		if ok && (want.Name != tried.Name || want.Address != tried.Address) && !a.opts.Raft.Leader().IsZero() {
			tried = want
			if err := a.updateRecord(ctx, want); err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-tick.C:
		}
	}
}

func (a *Advertiser) record() (meta.NodeRecord, bool, error) {
	v := a.opts.Machine.View()
	defer v.Close()
	return v.Node(a.opts.Members.Self())
}

// recordChanges returns a record in which only the fields that need updating are set.
func (a *Advertiser) recordChanges(current meta.NodeRecord) (want meta.NodeRecord) {
	if at := a.Address(); current.Address != at {
		want.Address = at
	}
	if a.opts.Name != "" && current.Name != a.opts.Name {
		want.Name = a.opts.Name
	}
	return want
}

func (a *Advertiser) updateRecord(ctx context.Context, want meta.NodeRecord) error {
	if want.Name == "" && want.Address == "" {
		return nil
	}
	want.ID = a.opts.Members.Self()
	out, err := a.opts.Proposer.Do(ctx, meta.NodeCmd{Op: meta.NodeUpdate, Record: want})
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		return err
	case out.Kind == meta.Refused:
		a.opts.Log.Error("cluster rejected this node's name or address", "name", want.Name, "address", want.Address, "reason", out.Reason)
	case want.Name != "" && string(out.Detail) != want.Name:
		a.opts.Log.Warn("name in config.toml is already in use; using another", "name", string(out.Detail))
	}
	return nil
}

// addressChange is a member's new address, as reported in its heartbeat.
type addressChange struct {
	node    id.Node
	address string
}

// Observe handles the sender's address from a heartbeat. It never blocks: a dropped report is
// repeated by the next heartbeat.
func (a *Advertiser) Observe(node id.Node, address string) {
	if address == "" || join.CheckAddress(address) != nil {
		return
	}
	if known, ok := a.opts.Members.Address(node); !ok || known == address {
		return
	}
	select {
	case a.moves <- addressChange{node, address}:
	default:
	}
}

// publishPeers commits the new addresses of other members while this node is the leader. They
// receive no log at their old address, so they cannot do it themselves. This grants no new
// trust, since a member controls its own address anyway.
func (a *Advertiser) publishPeers(ctx context.Context) error {
	last := make(map[id.Node]time.Time)
	for {
		var m addressChange
		select {
		case <-ctx.Done():
			return nil
		case m = <-a.moves:
		}
		known, ok := a.opts.Members.Address(m.node)
		if !ok || known == m.address || a.opts.Raft.Leader() != a.opts.Members.Self() || time.Since(last[m.node]) < addressInterval {
			continue
		}
		last[m.node] = time.Now() // two daemons sharing a key must not flood the log
		out, err := a.opts.Proposer.Do(ctx, meta.NodeCmd{Op: meta.NodeUpdate, Record: meta.NodeRecord{ID: m.node, Address: m.address}})
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		case out.Kind == meta.Refused:
			a.opts.Log.Warn("cluster rejected a member's new address", "node", m.node, "address", m.address, "reason", out.Reason)
		default:
			a.opts.Log.Info("member address changed", "node", m.node, "old", known, "new", m.address)
			if err := a.opts.Members.Refresh(); err != nil { // before its next heartbeat arrives
				return err
			}
		}
	}
}
