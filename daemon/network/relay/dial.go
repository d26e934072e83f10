package relay

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const (
	// maxCallBacks limits the call-backs of one kind that a node is dialing. It leaves room for those that
	// the relay has given up on. The transport limits them from then on.
	maxCallBacks = 2 * maxRinging
	// callBackRate limits how many of one kind start in a second.
	callBackRate = 100
	// maxDetail limits the bytes of an error that are shown.
	maxDetail = 160
)

// dial connects to the relay, and sends first once that has proven its key.
func dial(ctx context.Context, identity *transport.Identity, r command.Relay, first message) (net.Conn, error) {
	conn, err := transport.DialKey(ctx, identity, r.Address, r.Key, transport.ProtoRelay)
	if err != nil {
		return nil, err
	}
	if err := send(conn, first); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return hop{conn}, nil
}

// hop is a connection to the relay.
type hop struct{ net.Conn }

// Read hides the relay's TLS alerts, which the transport would take for a member's refusal of this node.
func (h hop) Read(b []byte) (int, error) {
	n, err := h.Conn.Read(b)
	if errors.Is(err, transport.ErrRefused) {
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}

// introduce presents the secret. The connection is nil unless the relay accepts it.
func introduce(ctx context.Context, identity *transport.Identity, r command.Relay, k kind) (net.Conn, clientState) {
	conn, err := dial(ctx, identity, r, message{kind: k, body: r.Secret})
	if err != nil {
		return nil, stateAfter(err)
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	verdict, err := receive(conn, stepTimeout)
	if err == nil && verdict.kind == kindAccepted {
		return conn, clientState{code: reason.RelayRegistered.Code(), web: verdict.body}
	}
	_ = conn.Close()
	switch {
	case err != nil:
		return nil, stateAfter(err)
	case verdict.kind == kindWrongSecret:
		return nil, clientState{code: reason.RelayWrongSecret.Code()}
	case verdict.kind == kindFull:
		return nil, clientState{code: reason.RelayFull.Code()}
	}
	return nil, stateAfter(errUnexpected)
}

// stateAfter explains the failure of a connection to the relay.
func stateAfter(err error) clientState {
	for _, foreign := range []error{transport.ErrWrongKey, transport.ErrBadPeer, transport.ErrIncompatible} {
		if errors.Is(err, foreign) {
			return clientState{code: reason.RelayWrongKey.Code()}
		}
	}
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) {
		return clientState{code: reason.RelayUnreachable.Code(), detail: "the connection was lost"}
	}
	return clientState{code: reason.RelayUnreachable.Code(), detail: printable(err.Error())}
}

// printable makes an error safe to show. One from a handshake can quote a certificate.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' || r == '`' {
			return '?'
		}
		return r
	}, text[:min(len(text), maxDetail)])
}

// callBackLimit bounds what a hostile relay can make a node do.
type callBackLimit struct {
	dialing semaphore
	pace    *rate.Limiter
}

func newCallBackLimit() callBackLimit {
	return callBackLimit{dialing: make(semaphore, maxCallBacks), pace: rate.NewLimiter(callBackRate, callBackRate)}
}

// start runs callBack in the background, or drops it if there are too many.
func (l callBackLimit) start(ctx context.Context, workers *sync.WaitGroup, callBack func()) {
	select {
	case l.dialing <- struct{}{}:
	default:
		return
	}
	workers.Go(func() {
		defer l.dialing.release()
		if l.pace.Wait(ctx) == nil {
			callBack()
		}
	})
}
