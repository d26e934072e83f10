package portmap

import (
	"context"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// mapping is one external port that a Mapper keeps open.
type mapping struct {
	obtain func(context.Context, router, route) (*lease, error)
	lease  *lease // nil if there is none
}

// renew asks r for a lease, and replaces the current one if that succeeds.
func (p *mapping) renew(ctx context.Context, r router, way route) error {
	granted, err := p.obtain(ctx, r, way)
	if err != nil {
		return err
	}
	p.lease = granted
	return nil
}

// interval returns how long the next attempt may wait.
func (p *mapping) interval() time.Duration {
	if p.lease == nil {
		return maxInterval
	}
	return min(max(p.lease.lifetime/2, minInterval), maxInterval)
}

// attempt obtains or renews the lease.
//
// A lease survives a failure until it expires, unless it is known to be useless. If its address were
// withdrawn whenever the router restarts, peers might forget the only way to reach this node.
func (m *Mapper) attempt(ctx context.Context, p *mapping) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	err := m.request(ctx, p)
	if err == nil || p.lease == nil {
		return err
	}
	cause := causeOf(err)
	if cause.Is(reason.CarrierNAT) || cause.Is(reason.DoubleNAT) || time.Now().After(p.lease.expires) {
		m.release(ctx, p)
	}
	return err
}

// request asks the router that granted the lease, and then looks for one with each protocol.
func (m *Mapper) request(ctx context.Context, p *mapping) error {
	listen := m.opts.Listen.Addr().Unmap()
	if listen.IsLoopback() {
		return failure(reason.MappingWrongInterface.Code(), listen.String())
	}
	way, err := m.findRoute()
	if err != nil {
		return err
	}
	if p.lease != nil && p.lease.route != way {
		m.leaveNetwork(ctx, p, way)
	}
	if IsPublicIP(way.local) {
		return failure(reason.MappingUnneeded.Code(), way.local.String())
	}
	if !listen.IsUnspecified() && listen != way.local {
		return failure(reason.MappingWrongInterface.Code(), listen.String())
	}
	if !way.gateway.IsValid() {
		return failure(reason.RouterSilent.Code(), "")
	}
	if p.lease != nil && p.renew(ctx, p.lease.router, way) == nil {
		return nil
	}
	var best error // the first answer explains more than silence
	for _, find := range m.findRouters {
		r, err := find(ctx, way, m.opts.Listen.Port())
		if err == nil {
			err = p.renew(ctx, r, way)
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

// leaveNetwork drops the lease after the route has changed to way. The router of another network
// is out of reach, and its address may belong to a stranger here.
func (m *Mapper) leaveNetwork(ctx context.Context, p *mapping, way route) {
	if p.lease.route.gateway == way.gateway {
		m.release(ctx, p)
	}
	p.lease = nil
}

// release removes the mapping, if there is one, even if ctx is done.
func (m *Mapper) release(ctx context.Context, p *mapping) {
	if p.lease == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if err := p.lease.router.remove(ctx, p.lease.external.Port()); err != nil {
		m.opts.Log.Info("cannot remove the port mapping", "address", p.lease.external, "cause", causeOf(err).String())
	}
	p.lease = nil
}
