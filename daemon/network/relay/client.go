package relay

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/retry"
	"github.com/lockstep-sync/lockstep/internal/slowclock"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// The pause between attempts to register doubles from firstRetry to lastRetry.
	firstRetry = 250 * time.Millisecond
	lastRetry  = 15 * time.Second
	// stableAfter is how long a registration must last for the pauses to start over. It slows down two copies
	// of a node that displace each other.
	stableAfter = 2 * lastRetry
	// reportGap is the least time between two reports of the relay that the node acts on.
	reportGap = 100 * time.Millisecond
)

// Transport is the part of transport.Transport that a Client uses.
type Transport interface {
	AcceptRelayed(ctx context.Context, c net.Conn, hostPort string, caller netip.Addr)
	RetryRelayed()
	RelayedEnded() <-chan struct{}
}

// ClientOptions configures a Client. All fields are required.
type ClientOptions struct {
	Identity  *transport.Identity
	Transport Transport
	// Changed is called after Status has changed. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Client keeps a node registered with a relay, and hands its callers to the transport. It is safe for
// concurrent use.
type Client struct {
	opts      ClientOptions
	callBacks map[kind]callBackLimit
	warnings  rate.Sometimes

	mu      sync.Mutex // guards the fields below
	relay   command.Relay
	state   clientState
	restart context.CancelFunc // has Run start over
	changed chan struct{}
}

type clientState struct {
	code   reason.Code
	detail string
	web    id.Node
}

// NewClient returns a Client that has no relay.
func NewClient(o ClientOptions) *Client {
	return &Client{
		opts:      o,
		callBacks: map[kind]callBackLimit{kindSyncCall: newCallBackLimit(), kindWebCall: newCallBackLimit()},
		warnings:  rate.Sometimes{Interval: warningInterval},
		restart:   func() {},
		changed:   make(chan struct{}),
	}
}

// Use switches to r, which may be zero. Circuits through the previous relay stay open, because they may be
// how the other members hear of the change.
func (c *Client) Use(r command.Relay) {
	c.update(func() bool {
		if r == c.relay {
			return false
		}
		c.relay = r
		c.state = clientState{code: reason.RelayConnecting.Code()}
		c.restart()
		return true
	})
}

// NetworkChanged registers again at once. It does not block.
func (c *Client) NetworkChanged() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.restart()
}

// Status returns nil if there is no relay. It leaves Message empty.
func (c *Client) Status() *api.RelayStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.relay.IsZero() {
		return nil
	}
	st := &api.RelayStatus{
		Address:    c.relay.Address,
		Registered: c.state.code == reason.RelayRegistered.Code(),
		Web:        c.state.web == c.opts.Identity.ID(),
		Cause:      c.state.cause(c.relay),
	}
	if !c.state.web.IsZero() {
		st.WebKey = c.state.web.String()
	}
	return st
}

func (s clientState) cause(r command.Relay) *reason.Reason {
	if s.detail == "" {
		return &reason.Reason{Code: s.code, Detail: r.Address}
	}
	return &reason.Reason{Code: s.code, Detail: r.Address + " (" + s.detail + ")"}
}

// Changed returns a channel that is closed when Status next changes.
func (c *Client) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *Client) update(edit func() (changed bool)) bool {
	c.mu.Lock()
	changed := edit()
	if changed {
		close(c.changed)
		c.changed = make(chan struct{})
	}
	c.mu.Unlock()
	if changed {
		c.opts.Changed()
	}
	return changed
}

// setState reports whether next is news. What an attempt finds after a restart has canceled its ctx is not.
func (c *Client) setState(ctx context.Context, next clientState) bool {
	return c.update(func() bool {
		if ctx.Err() != nil || next == c.state {
			return false
		}
		c.state = next
		return true
	})
}

// Check returns why r would not register this node, or nil. It changes nothing.
func (c *Client) Check(ctx context.Context, r command.Relay) *reason.Reason {
	conn, state := introduce(ctx, c.opts.Identity, r, kindCheck)
	if conn == nil {
		return state.cause(r)
	}
	_ = conn.Close()
	return nil
}

// Run keeps the node registered until ctx is done, and then returns nil. Call it only once.
func (c *Client) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		untilRestart, restart := context.WithCancel(ctx)
		c.mu.Lock()
		c.restart = restart
		r := c.relay
		c.mu.Unlock()
		if !r.IsZero() {
			c.stayRegistered(untilRestart, r)
		}
		<-untilRestart.Done()
	}
	return nil
}

func (c *Client) stayRegistered(ctx context.Context, r command.Relay) {
	pauses := retry.Doubling(firstRetry, lastRetry)
	pauses.RandomizationFactor = 0.25 // All nodes lose a relay at the same moment.
	for ctx.Err() == nil {
		conn, state := introduce(ctx, c.opts.Identity, r, kindRegister)
		isNews := c.setState(ctx, state)
		if conn != nil {
			// Members that registered earlier have found this node missing, and count on it to dial them.
			c.opts.Transport.RetryRelayed()
			started := time.Now()
			err := c.serve(ctx, r, conn)
			if time.Since(started) >= stableAfter {
				pauses.Reset()
			}
			c.setState(ctx, stateAfter(err))
		} else if isNews {
			c.warnings.Do(func() { c.opts.Log.Warn("cannot use the relay", "cause", state.cause(r).String()) })
		}
		_ = ctxutil.Sleep(ctx, pauses.NextBackOff())
	}
}

// serve reads a control connection until it fails or ctx is done, and closes it.
func (c *Client) serve(ctx context.Context, r command.Relay, conn net.Conn) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	reports := make(chan struct{}, 1)
	workers.Go(func() {
		defer cancel()
		c.keepAlive(ctx, conn, reports)
	})
	for {
		m, err := decodeMessage(conn)
		if err != nil {
			return err
		}
		switch m.kind {
		case kindAccepted:
			signal(reports)
			if c.setState(ctx, clientState{code: reason.RelayRegistered.Code(), web: m.body}) {
				_ = ctxutil.Sleep(ctx, reportGap)
			}
		case kindSyncCall, kindWebCall:
			c.callBacks[m.kind].start(ctx, &workers, func() { c.callBack(ctx, r, m) })
		default:
			return errUnexpected
		}
	}
}

// keepAlive returns when ctx is done or the relay fails to answer a ping.
func (c *Client) keepAlive(ctx context.Context, conn net.Conn, reports <-chan struct{}) {
	due := slowclock.After(pingInterval)
	var overdue <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-overdue:
			return
		case <-reports:
			overdue = nil
			continue
		case <-due:
		case <-c.opts.Transport.RelayedEnded():
			// Sessions ping more often, so they are the first to notice that the router has a new address.
		}
		if send(conn, message{kind: kindPing}) != nil {
			return
		}
		due = slowclock.After(pingInterval)
		if overdue == nil {
			overdue = time.After(stepTimeout)
		}
	}
}

// callBack answers a call. If that fails, the caller tries again.
func (c *Client) callBack(ctx context.Context, r command.Relay, call message) {
	conn, err := dial(ctx, c.opts.Identity, r, callMessage(kindAnswer, call.ticket(), netip.Addr{}))
	if err == nil {
		c.opts.Transport.AcceptRelayed(ctx, conn, r.Address, call.caller())
	}
}
