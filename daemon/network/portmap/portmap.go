// Package portmap asks a home router to forward a TCP port to this node, through NAT-PMP or UPnP,
// so that machines on other networks can connect to it.
//
// Neither protocol is authenticated. The package therefore talks only to the gateway of the default
// IPv4 route, limits the size and duration of its answers, and takes nothing from them but numbers
// and a public address. A wrong address is harmless, because every connection verifies the remote key.
package portmap

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
)

const (
	// leaseTime is the lifetime to ask for. It is how long a mapping outlives a crash.
	leaseTime = time.Hour
	// maxInterval is the longest time between requests. It is far below leaseTime, because a router
	// that restarts forgets its mappings.
	maxInterval = 2 * time.Minute
	// minInterval is the shortest time between unprompted requests, whatever lifetime the router grants.
	minInterval = 2 * time.Second

	attemptTimeout = 30 * time.Second
	refreshTimeout = 5 * time.Second
	releaseTimeout = 2 * time.Second
)

// Options configures a Mapper. All fields are required.
type Options struct {
	// Enabled is the port_mapping setting. Without it, a Mapper sends nothing.
	Enabled bool
	Self    id.Node
	// Listen is the address that the transport is bound to.
	Listen netip.AddrPort
	// Book receives the external address, as this node's Mapped address.
	Book *addrbook.Book
	// Changed is called when the result of Status changes. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Mapper keeps one port mapped. Its methods are safe for concurrent use.
type Mapper struct {
	opts           Options
	networkChanged chan struct{}
	refreshes      chan chan struct{} // Run closes each after its next attempt

	// findRoute and findRouters are the only ways to the network.
	findRoute   func() (route, error)
	findRouters []func(context.Context, route, uint16) (router, error)

	lease *lease // nil if there is none; only Run uses it

	mu     sync.Mutex
	status api.PortMapping
}

// New returns a Mapper. It does no I/O.
func New(o Options) *Mapper {
	return &Mapper{
		opts:           o,
		networkChanged: make(chan struct{}, 1),
		refreshes:      make(chan chan struct{}),
		findRoute:      defaultRoute,
		findRouters:    []func(context.Context, route, uint16) (router, error){findNATPMP, findUPnP},
		status:         api.PortMapping{State: api.MappingPending, Cause: reason.New(reason.MappingPending)},
	}
}

// Status returns the outcome of the last attempt without its Message, or nil if port mapping is off.
func (m *Mapper) Status() *api.PortMapping {
	if !m.opts.Enabled {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return new(m.status)
}

// NetworkChanged makes Run ask the router again. It does not block.
func (m *Mapper) NetworkChanged() {
	select {
	case m.networkChanged <- struct{}{}:
	default:
	}
}

// Refresh makes Run ask the router again, and waits up to five seconds for the outcome.
func (m *Mapper) Refresh(ctx context.Context) {
	if !m.opts.Enabled {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	done := make(chan struct{})
	select {
	case m.refreshes <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// Run maintains the mapping until ctx is done, then removes it and returns nil. Call it only once.
//
// Stopping does not withdraw the address from peers. One that cannot be dialed needs it to find this
// node after the next start.
func (m *Mapper) Run(ctx context.Context) error {
	if !m.opts.Enabled {
		return nil
	}
	defer m.release(ctx)
	pauses := retry.Doubling(minInterval, maxInterval)
	done := make(chan struct{})
	for {
		err := m.attempt(ctx)
		if ctx.Err() != nil {
			return nil
		}
		m.publish(err)
		close(done)
		done = make(chan struct{})

		wait := pauses.NextBackOff()
		if err == nil {
			wait = min(max(m.lease.lifetime/2, minInterval), maxInterval)
			pauses.Reset()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(wait):
		case done = <-m.refreshes:
		case <-m.networkChanged:
			pauses.Reset()
		}
	}
}

// attempt obtains or renews the lease.
//
// A lease survives a failure until it expires, unless it is known to be useless. If its address were
// withdrawn whenever the router restarts, peers might forget the only way to reach this node.
func (m *Mapper) attempt(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	err := m.request(ctx)
	if err == nil || m.lease == nil {
		return err
	}
	cause := causeOf(err)
	if cause.Is(reason.CarrierNAT) || cause.Is(reason.DoubleNAT) || time.Now().After(m.lease.expires) {
		m.release(ctx)
	}
	return err
}

// request asks the router that granted the lease, and then looks for one with each protocol.
func (m *Mapper) request(ctx context.Context) error {
	listen := m.opts.Listen.Addr().Unmap()
	if listen.IsLoopback() {
		return failure(reason.MappingWrongInterface, listen.String())
	}
	way, err := m.findRoute()
	if err != nil {
		return err
	}
	if m.lease != nil && m.lease.route != way {
		m.leaveNetwork(ctx, way)
	}
	if isPublicIP(way.local) {
		return failure(reason.MappingUnneeded, way.local.String())
	}
	if !listen.IsUnspecified() && listen != way.local {
		return failure(reason.MappingWrongInterface, listen.String())
	}
	if !way.gateway.IsValid() {
		return failure(reason.RouterSilent, "")
	}
	if m.lease != nil && m.obtain(ctx, m.lease.router, way) == nil {
		return nil
	}
	var best error // the first answer explains more than silence
	for _, find := range m.findRouters {
		r, err := find(ctx, way, m.opts.Listen.Port())
		if err == nil {
			err = m.obtain(ctx, r, way)
		}
		if err == nil {
			return nil
		}
		m.opts.Log.Debug("port mapping failed", "error", err)
		if best == nil || causeOf(best).Is(reason.RouterSilent) {
			best = err
		}
	}
	return best
}

// obtain asks r for a lease, and replaces the current one if that succeeds.
func (m *Mapper) obtain(ctx context.Context, r router, way route) error {
	ports := candidatePorts(m.opts.Self, m.opts.Listen.Port())
	if m.lease != nil {
		ports = preferPort(ports, m.lease.external.Port())
	}
	granted, err := newLease(ctx, r, way, ports)
	if err != nil {
		return err
	}
	m.lease = granted
	return nil
}

// leaveNetwork drops the lease after the route has changed to way. The router of another network
// is out of reach, and its address may belong to a stranger here.
func (m *Mapper) leaveNetwork(ctx context.Context, way route) {
	if m.lease.route.gateway == way.gateway {
		m.release(ctx)
	}
	m.lease = nil
}

// release removes the mapping, if there is one, even if ctx is done.
func (m *Mapper) release(ctx context.Context) {
	if m.lease == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if err := m.lease.router.remove(ctx, m.lease.external.Port()); err != nil {
		m.opts.Log.Info("cannot remove the port mapping", "address", m.lease.external, "cause", causeOf(err).String())
	}
	m.lease = nil
}

// publish announces or withdraws the address, and records err as the outcome of an attempt.
func (m *Mapper) publish(err error) {
	var next api.PortMapping
	var addresses []string
	if m.lease != nil {
		next.Address = m.lease.external.String()
		next.Protocol = m.lease.router.protocol()
		addresses = append(addresses, next.Address)
	}
	_ = m.opts.Book.Set(m.opts.Self, addrbook.Mapped, addresses...) // only saving can fail, and these are not saved
	switch {
	case err == nil:
		next.State = api.MappingActive
		next.Cause = &reason.Reason{Code: reason.PortMapped, Detail: next.Address}
	case causeOf(err).Is(reason.MappingUnneeded):
		next.State = api.MappingUnneeded
		next.Cause = causeOf(err)
	default:
		next.State = api.MappingFailed
		next.Cause = causeOf(err)
	}

	m.mu.Lock()
	previous := m.status
	m.status = next
	m.mu.Unlock()
	if previous.Address != next.Address || previous.Cause.String() != next.Cause.String() {
		m.opts.Log.Info("port mapping changed", "state", next.State, "protocol", next.Protocol, "cause", next.Cause.String())
		m.opts.Changed()
	}
}
