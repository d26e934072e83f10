// Package public serves links and WebDAV logins in the way that the user has chosen: on the sync port, with a
// certificate that it keeps valid, or on another port, with the user's own certificate or proxy.
//
// It decides who may visit and which certificate they see. Package gateway answers them, and has no route to the
// administrative API. Nothing that a visitor sends leads to a request to the certificate authority.
package public

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/portmap"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Options configures a Service. All fields are required.
type Options struct {
	// Dir holds the state. It is created when it is needed.
	Dir  string
	Self id.Node
	// Listen is the address that the sync port's socket reports.
	Listen  netip.AddrPort
	Gateway *gateway.Server
	// Endpoint is the user's own certificate or proxy, or zero. SaveEndpoint stores it for the next start.
	Endpoint     gateway.Endpoint
	SaveEndpoint func(gateway.Endpoint) error
	Book         *addrbook.Book
	Mapper       *portmap.Mapper
	// LocalAddresses returns this machine's addresses, the preferred one first.
	LocalAddresses func() []netip.Addr
	// Relay returns the host:port of the cluster's relay, or "".
	Relay func() string
	// RelayStatus returns the state of this machine's connection to it, or nil.
	RelayStatus func() *api.RelayStatus
	// Changed is called when the status may have changed. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Service runs the site. It is safe for concurrent use. Only Run changes the site, one step at a time.
type Service struct {
	opts     Options
	approach *approach
	site     atomic.Pointer[site]
	changes  chan change
	wake     chan struct{}
	// interrupt ends the step that Run is taking.
	interrupt atomic.Pointer[context.CancelFunc]

	// own serves the user's own certificate or proxy, or is nil. stopOwn ends it, and belongs to Run.
	own     atomic.Pointer[gateway.Listener]
	stopOwn func()

	// The authority has entrances of its own, so that browsers cannot crowd it out. Both are nil until Run.
	visitors, validators atomic.Pointer[entrances]
	validation           validation
	// agreed is the URL of the terms that were last accepted. The state has it only once an order has succeeded.
	agreed atomic.Value
	// advised is when the authority was last asked whether to renew. It belongs to Run.
	advised time.Time
}

// site is what is being served. It is not modified.
type site struct {
	state
	url string // empty if nobody can visit
	// unreadable is why the saved state was not used.
	unreadable error
}

// change asks Run to replace the state.
type change struct {
	ctx  context.Context
	next func(context.Context, state) (state, error)
	// endpoint replaces the present one. It is zero for none.
	endpoint gateway.Endpoint
	done     chan error
}

// entrances keep relayed callers apart, because a relay can claim any address for them.
type entrances struct{ direct, relayed *gateway.Entrance }

func (e *entrances) serve(v transport.Visitor) bool {
	if e == nil {
		return false
	}
	if v.Relayed {
		return e.relayed.Serve(v.Conn)
	}
	return e.direct.Serve(v.Conn)
}

func (e *entrances) close() {
	e.direct.Close()
	e.relayed.Close()
}

// New loads the site. A failure must not stop syncing, so only the status reports it.
// The caller must call Close.
func New(o Options) *Service {
	s := &Service{opts: o, approach: newApproach(o), changes: make(chan change), wake: make(chan struct{}, 1)}
	s.stopOwn = func() {}
	if o.Endpoint.Listen != "" {
		s.own.Store(o.Gateway.Listen(o.Endpoint))
	}
	saved, err := loadState(o.Dir)
	s.publish(&site{state: saved, url: s.urlOf(saved), unreadable: err})
	return s
}

// Close releases the port that New has opened, in case Run was never called.
func (s *Service) Close() { s.own.Load().Close() }

func (s *Service) urlOf(st state) string {
	switch st.Mode {
	case api.PublicInternet:
		return origin(st.Internet.Host, httpsPort)
	case api.PublicLAN:
		if address := s.opts.lanAddress(); address.IsValid() {
			return origin(address.String(), s.opts.Listen.Port())
		}
	}
	return ""
}

// publish tells the other components about next.
func (s *Service) publish(next *site) {
	s.site.Store(next)
	s.opts.Gateway.SetURLs(next.url, s.own.Load().URL())
	var addresses []string
	if next.Mode == api.PublicInternet && !next.Internet.Relayed {
		addresses = []string{hostPort(next.Internet.Host, httpsPort)}
	}
	_ = s.opts.Book.Set(s.opts.Self, addrbook.Public, addresses...) // only saving can fail, and these are not saved
	s.opts.Changed()
}

// NetworkChanged makes the service look at the machine's addresses and the clock. It does not block.
func (s *Service) NetworkChanged() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// ServeWeb is for transport.Options.
func (s *Service) ServeWeb(v transport.Visitor) bool {
	if v.Hello.IsACME() {
		return s.serveValidation(v)
	}
	if isProbe := s.approach.checker.Observe(v.Hello); isProbe {
		return false
	}
	// In this order, whoever an outgoing site admits gets the entrances that are closed with it.
	visitors := s.visitors.Load()
	return s.site.Load().admits(v) && visitors.serve(v)
}

func (s *Service) serveValidation(v transport.Visitor) bool {
	if !s.validation.admit(v) {
		return false
	}
	s.approach.checker.Observe(v.Hello)
	return s.validators.Load().serve(v)
}

// RedirectHTTP is for transport.Options. Only a site on the local network needs it: browsers assume plain HTTP for
// an address with a port.
func (s *Service) RedirectHTTP(v transport.Visitor) string {
	current := s.site.Load()
	if current.Mode != api.PublicLAN || !current.admits(v) {
		return ""
	}
	return current.url
}

func (s *site) admits(v transport.Visitor) bool {
	switch s.Mode {
	case api.PublicLAN:
		return !v.Relayed && isFromLAN(v.Conn)
	case api.PublicInternet:
		// Clients send no name for an IP address. Otherwise, a scanner should not learn the name.
		if v.Hello.ServerName == "" {
			return isAddress(s.Internet.Host)
		}
		return v.Hello.ServerName == s.Internet.Host
	}
	return false
}

func (s *Service) siteCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	pair := s.site.Load().certificate()
	if pair == nil {
		return nil, net.ErrClosed
	}
	return &pair.Certificate, nil
}

func (s *Service) open(
	ctx context.Context, protocol string, certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error),
) *entrances {
	return &entrances{
		direct:  s.opts.Gateway.OpenEntrance(ctx, protocol, certificate),
		relayed: s.opts.Gateway.OpenEntrance(ctx, protocol, certificate),
	}
}

// Run serves the site until ctx is done and all requests have ended. It always returns nil.
func (s *Service) Run(ctx context.Context) error {
	s.validators.Store(s.open(ctx, acmez.ACMETLS1Protocol, s.validation.certificate))
	s.visitors.Store(s.open(ctx, gateway.ProtocolHTTP, s.siteCertificate))
	s.serveOwn(ctx, s.own.Load())
	s.NetworkChanged()
	for ctx.Err() == nil {
		s.approach.follow(ctx, s.site.Load().state)
		select {
		case c := <-s.changes:
			err := s.perform(ctx, c)
			s.approach.follow(ctx, s.site.Load().state) // so that the port is closed when Off returns
			c.done <- err
		case <-s.wake:
			s.check(ctx)
		case <-nextCheck(s.site.Load().state):
			s.check(ctx)
		case <-ctx.Done():
		}
	}
	s.stopOwn()
	s.validators.Load().close()
	s.visitors.Load().close()
	return nil
}

// beginStep returns a context that Off can cancel.
func (s *Service) beginStep(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	s.interrupt.Store(&cancel)
	return ctx, cancel
}

// check renews the certificate and follows the machine's address.
func (s *Service) check(ctx context.Context) {
	current := s.site.Load()
	if current.Mode == api.PublicOff {
		return
	}
	ctx, cancel := s.beginStep(ctx)
	defer cancel()
	next := s.maintain(ctx, current.state)
	if next != current.state {
		// A certificate that is only in memory is better than one that has expired.
		if err := next.save(s.opts.Dir); err != nil {
			s.opts.Log.Warn("cannot save the certificate", "error", err)
		}
	}
	s.publish(&site{state: next, url: s.urlOf(next)})
}

// perform makes a change. After an error, the site is as it was.
func (s *Service) perform(ctx context.Context, c change) error {
	step, cancel := s.beginStep(c.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	current := s.site.Load()
	next, err := c.next(step, current.state)
	if err != nil {
		return err
	}
	save := func() error { return s.save(current.state, next, c.endpoint) }
	if err := s.switchOwn(ctx, c.endpoint, save); err != nil {
		return err
	}
	url := s.urlOf(next)
	s.publish(&site{state: next, url: url})
	if next.Mode != current.Mode || url != current.url {
		s.visitors.Swap(s.open(ctx, gateway.ProtocolHTTP, s.siteCertificate)).close()
		s.opts.Log.Info("the web site on the sync port has changed", "mode", next.Mode, "url", url)
	}
	return nil
}

// save stores next and e in place of current, or neither of them.
func (s *Service) save(current, next state, e gateway.Endpoint) error {
	if err := next.save(s.opts.Dir); err != nil {
		return err
	}
	err := s.opts.SaveEndpoint(e)
	if err == nil {
		return nil
	}
	// A mistake in config.toml must not keep the user from turning off a site that is not stored there.
	if e.Listen == "" && s.own.Load() == nil {
		s.opts.Log.Warn("cannot check the settings for another way to serve links", "error", err)
		return nil
	}
	return errors.Join(err, current.save(s.opts.Dir))
}
