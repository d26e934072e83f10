package public

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

// validation answers the TLS-ALPN challenge of the present order. It is safe for concurrent use.
type validation struct {
	pending atomic.Pointer[challenge]
	// These say how callers have arrived. Anyone can call, not only the authority.
	direct, relayed atomic.Bool
}

type challenge struct {
	host   string
	answer *tls.Certificate
}

func (c *challenge) isFor(serverName string) bool {
	if isAddress(c.host) {
		return strings.HasSuffix(serverName, ".arpa") // see RFC 8738
	}
	return serverName == c.host
}

// begin forgets the callers of earlier orders.
func (v *validation) begin() {
	v.direct.Store(false)
	v.relayed.Store(false)
}

// Present implements acmez.Solver.
func (v *validation) Present(_ context.Context, c acme.Challenge) error {
	answer, err := acmez.TLSALPN01ChallengeCert(c)
	if err != nil {
		return err
	}
	v.pending.Store(&challenge{host: c.Identifier.Value, answer: answer})
	return nil
}

// CleanUp implements acmez.Solver.
func (v *validation) CleanUp(context.Context, acme.Challenge) error {
	v.pending.Store(nil)
	return nil
}

// admit reports whether caller asks for the pending challenge, and if so notes how it has arrived.
func (v *validation) admit(caller transport.Visitor) bool {
	pending := v.pending.Load()
	if pending == nil || !pending.isFor(caller.Hello.ServerName) {
		return false
	}
	if caller.Relayed {
		v.relayed.Store(true)
	} else {
		v.direct.Store(true)
	}
	return true
}

func (v *validation) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	pending := v.pending.Load()
	if pending == nil {
		return nil, errors.New("no validation is pending")
	}
	return pending.answer, nil
}

// route returns how the authority arrived for an order that has succeeded. That is unknown if callers came both
// ways, or if none came because the name was validated lately.
func (v *validation) route() (relayed, known bool) {
	relayed = v.relayed.Load()
	return relayed, relayed != v.direct.Load()
}
