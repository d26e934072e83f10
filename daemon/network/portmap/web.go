package portmap

import (
	"context"
	"net/netip"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// WebPort is the only external port on which a certificate authority validates.
const WebPort = 443

// refusalPause is how long a router's refusal of WebPort stands, unless the user or the network prompts a request.
// Many routers never grant it, and with NAT-PMP each request briefly removes the mapping for syncing.
const refusalPause = 30 * time.Minute

// webMapping is the mapping of WebPort. It is apart from the one for syncing, so that a machine that is away can
// still use the port that it knows.
type webMapping struct {
	mapping
	notBefore time.Time // of the next unprompted request
}

// Enabled reports whether the port_mapping setting is on.
func (m *Mapper) Enabled() bool { return m.opts.Enabled }

// MapWeb makes Run keep WebPort mapped, or release it, whatever Options.Enabled says. It waits for the router's
// answer, which Survey reports. The request stands even if ctx ends first.
func (m *Mapper) MapWeb(ctx context.Context, wanted bool) {
	m.mu.Lock()
	staysOff := !wanted && !m.webWanted
	m.webWanted = wanted
	m.webAsked = true
	m.mu.Unlock()
	if staysOff {
		return
	}
	m.awaitAttempt(ctx, attemptTimeout)
	if ctx.Err() != nil {
		m.NetworkChanged() // Run may not have been woken.
	}
}

func (m *Mapper) wantsWeb() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.webWanted
}

// maintainWeb obtains, renews or releases WebPort. It returns false if it should be called again soon.
func (m *Mapper) maintainWeb(ctx context.Context) (settled bool) {
	m.mu.Lock()
	wanted := m.webWanted
	asked := m.webAsked
	m.webAsked = false
	m.mu.Unlock()
	if !wanted {
		m.release(ctx, &m.web.mapping)
		m.publishWeb(nil)
		return true
	}
	if !asked && time.Now().Before(m.web.notBefore) {
		return true
	}
	m.web.notBefore = time.Time{}
	err := m.attempt(ctx, &m.web.mapping)
	if err == nil {
		m.publishWeb(reason.PortMapped(m.web.lease.external.String()))
		return true
	}
	if causeOf(err).Is(reason.RouterRefused) {
		m.web.lease = nil // The port may be another device's now, so it must not be removed.
		m.web.notBefore = time.Now().Add(refusalPause)
	}
	m.publishWeb(causeOf(err))
	return false
}

func (m *Mapper) publishWeb(cause *reason.Reason) {
	m.mu.Lock()
	previous := m.webCause
	m.webCause = cause
	m.mu.Unlock()
	if previous.String() != cause.String() {
		m.opts.Log.Info("the mapping of port 443 changed", "cause", cause.String())
	}
}

// obtainWeb asks r for WebPort, and gives back any other port that it grants.
func (m *Mapper) obtainWeb(ctx context.Context, r router, way route) (*lease, error) {
	granted, err := newLease(ctx, r, way, []uint16{WebPort})
	if err != nil {
		return nil, err
	}
	offered := granted.external.Port()
	if offered == WebPort {
		return granted, nil
	}
	// A NAT-PMP router may allow one mapping for each internal port, and answer with the one for syncing. Only a
	// second request, after that is removed, shows whether WebPort is free. If so, syncing shares it.
	// From here on, even a lost answer counts as a refusal, or quick retries would keep removing that mapping.
	_ = r.remove(ctx, offered)
	granted, err = newLease(ctx, r, way, []uint16{WebPort})
	if err == nil && granted.external.Port() == WebPort {
		return granted, nil
	}
	_ = r.remove(ctx, offered) // NAT-PMP removes by the internal port. What it misses expires.
	if held := m.sync.lease; held != nil && held.route == way {
		// Syncing should not wait while the next protocol is tried. Its own attempt follows, and reports a failure.
		_ = m.sync.renew(ctx, held.router, way)
	}
	return nil, failure(reason.RouterRefused.Code(), "it offers another one in place of 443")
}

// Survey describes this machine's way to the internet over IPv4.
type Survey struct {
	// Local is this machine's address on that way. It is invalid if there is none.
	Local netip.Addr
	// External is the public address of this machine or its router. It is invalid if that is unknown.
	External netip.Addr
	// Obstacle is why External is unknown: RouterSilent, RouterNotPublic, CarrierNAT or DoubleNAT.
	Obstacle *reason.Reason
	// Mapping is PortMapped, or why WebPort is not mapped. It is nil if MapWeb has not asked for it.
	Mapping *reason.Reason
}

// Survey asks the router for its address. It changes nothing there, and so ignores Options.Enabled.
func (m *Mapper) Survey(ctx context.Context) Survey {
	m.mu.Lock()
	s := Survey{Mapping: m.webCause, Obstacle: reason.RouterSilent()}
	m.mu.Unlock()
	way, err := m.findRoute()
	if err != nil {
		return s
	}
	s.Local = way.local
	s.External, s.Obstacle = m.externalIP(ctx, way)
	return s
}

// externalIP returns the public address at the end of way, or why it is unknown.
func (m *Mapper) externalIP(ctx context.Context, way route) (netip.Addr, *reason.Reason) {
	if IsPublicIP(way.local) {
		return way.local, nil
	}
	obstacle := reason.RouterSilent()
	if !way.gateway.IsValid() || m.opts.Listen.Addr().Unmap().IsLoopback() {
		return netip.Addr{}, obstacle
	}
	for _, find := range m.findRouters {
		r, err := find(ctx, way, m.opts.Listen.Port())
		if err != nil {
			continue
		}
		ip, err := r.externalIP(ctx)
		if err == nil {
			err = checkExternalIP(ip)
		}
		if err == nil {
			return ip, nil
		}
		switch cause := causeOf(err); cause.Code {
		case reason.CarrierNAT.Code(), reason.DoubleNAT.Code():
			return netip.Addr{}, cause
		case reason.RouterNotPublic.Code(): // The other protocol may name the address.
			obstacle = cause
		}
	}
	return netip.Addr{}, obstacle
}
