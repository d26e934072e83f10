package status

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/network/proxy"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
)

// connectionCause classifies an error from connecting to a member. err may be nil.
func connectionCause(err error) *reason.Reason {
	if err == nil {
		return nil
	}
	if cause := cluster.VersionCause(err); cause != nil {
		return cause
	}
	if failed, ok := errors.AsType[*proxy.Error](err); ok {
		return reason.Sayingf("it answers neither directly nor through the proxy (%s)", peers.DisplayText(failed.Proxy.Error()))
	}
	_, dns := errors.AsType[*net.DNSError](err)
	netErr, isNet := errors.AsType[net.Error](err)
	op, isOp := errors.AsType[*net.OpError](err)
	details := reason.Sayingf("%s", peers.DisplayText(err.Error()))
	var cause *reason.Reason
	switch {
	case errors.Is(err, transport.ErrNoAddress):
		cause = reason.Saying("no address is known for it")
	case errors.Is(err, transport.ErrRefused):
		cause = reason.NotRecognized()
	case errors.Is(err, transport.ErrNotAtRelay):
		cause = reason.NotAtRelay()
	case errors.Is(err, transport.ErrOwnAddress):
		cause = reason.Saying("it is off or on another network; here, its address is this machine's own")
	case errors.Is(err, transport.ErrWrongKey), errors.Is(err, transport.ErrBadPeer):
		cause = reason.WrongNode()
	case isOp && op.Op == "remote error": // a TLS alert during the handshake
		cause = reason.Saying("an incompatible version of Lockstep or another program answers at its address")
	case dns:
		cause = reason.Saying("its host name cannot be resolved")
	case errors.Is(err, syscall.ECONNREFUSED):
		cause = reason.Saying("nothing is listening on its port")
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		cause = reason.NoRoute()
	case isNet && netErr.Timeout():
		cause = reason.Saying("nothing answers at its address")
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		cause = reason.Saying("the connection was closed")
	default:
		return details
	}
	return cause.DueTo(details)
}

const (
	// logDelay is how long a change of connectivity must last before it is logged. It hides
	// restarts, elections and the first seconds after startup.
	logDelay = 4 * time.Second
	// logPoll is the interval between checks while a change has not yet lasted for logDelay.
	logPoll = 2 * time.Second
)

// ConnectionLog logs lasting changes to the connections and to the quorum.
type ConnectionLog struct {
	cluster *ClusterReporter
	changes *Notifier
	log     *slog.Logger

	// The fields below are used only by Run.
	routes map[string]debounced // by node ID; empty while unreachable
	advice debounced            // empty while there is a quorum
}

// NewConnectionLog returns a ConnectionLog. Call Run to start it.
func NewConnectionLog(c *ClusterReporter, changes *Notifier, log *slog.Logger) *ConnectionLog {
	return &ConnectionLog{cluster: c, changes: changes, log: log}
}

// Run logs changes until ctx is done.
func (l *ConnectionLog) Run(ctx context.Context) error {
	for {
		linkChanged := l.cluster.Transport.Changed()
		stateChanged := l.changes.Changed()
		l.observe(l.cluster.connectivity(), time.Now())
		if l.isSettling() {
			if ctxutil.Sleep(ctx, logPoll) != nil {
				return nil
			}
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-linkChanged:
		case <-stateChanged:
		}
	}
}

// isSettling reports whether there is a change that will be logged if it lasts.
func (l *ConnectionLog) isSettling() bool {
	for _, route := range l.routes {
		if route.latest != route.stable {
			return true
		}
	}
	return l.advice.latest != l.advice.stable
}

func (l *ConnectionLog) observe(c api.ClusterStatus, now time.Time) {
	routes := make(map[string]debounced, len(c.Nodes))
	for _, m := range c.Nodes {
		conn := m.Connection
		if conn == nil {
			continue
		}
		route, state := "", l.routes[m.ID]
		if conn.Route != api.RouteUnreachable {
			route = string(conn.Route)
		}
		switch {
		case !state.update(route, now):
		case conn.Route == api.RouteUnreachable:
			l.log.Info("node disconnected", "node", m.Name, "reason", render.Message(conn.Cause))
		case conn.Route == api.RouteRelayed:
			l.log.Info("node connected", "node", m.Name, "route", route, "via", conn.Via)
		default:
			l.log.Info("node connected", "node", m.Name, "route", route)
		}
		routes[m.ID] = state
	}
	l.routes = routes

	advice := summary.QuorumAdvice(c)
	switch {
	case advice == nil && !c.HasQuorum: // an election is in progress, or this node was removed
		l.advice.latest = l.advice.stable
	case !l.advice.update(render.Message(advice), now):
	case advice == nil:
		l.log.Info("quorum restored; changes are committed again", "leader", c.Leader)
	default:
		l.log.Warn("no quorum; changes are queued until more voters are online", "switch_on", advice.Count, "of", advice.Nodes)
	}
}

// debounced is a value that ignores changes shorter than logDelay. It starts out empty.
type debounced struct {
	stable, latest string
	since          time.Time // when latest was first seen
}

// update records the current value. It reports true once for each change, when the new value has lasted for logDelay
// and replaces d.stable.
func (d *debounced) update(value string, now time.Time) bool {
	if value != d.latest {
		d.latest = value
		d.since = now
	}
	if value == d.stable || now.Sub(d.since) < logDelay {
		return false
	}
	d.stable = value
	return true
}
