package relay

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// hostile is a relay that the test operates.
type hostile struct {
	t        *testing.T
	key      *transport.Identity
	listener *net.TCPListener
	node     *testNode
}

func startHostile(t *testing.T) *hostile {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	must(t, listener.SetDeadline(time.Now().Add(patience)))
	key := newKey(t)
	r := command.Relay{Address: listener.Addr().String(), Key: key.ID(), Secret: [32]byte{1}}
	return &hostile{t: t, key: key, listener: listener, node: startNode(t, r)}
}

func (h *hostile) acceptRaw() net.Conn {
	raw, err := h.listener.Accept()
	must(h.t, err)
	h.t.Cleanup(func() { _ = raw.Close() })
	return raw
}

func (h *hostile) accept(k kind) (net.Conn, message) {
	c, err := transport.AcceptKey(h.t.Context(), h.acceptRaw(), h.key, transport.ProtoRelay)
	must(h.t, err)
	return c, expect(h.t, c, k)
}

func (h *hostile) control() net.Conn {
	c, _ := h.accept(kindRegister)
	must(h.t, send(c, message{kind: kindAccepted}))
	return c
}

func TestImpostorGetsNoSecret(t *testing.T) {
	t.Parallel()
	h := startHostile(t)
	if _, err := transport.AcceptKey(t.Context(), h.acceptRaw(), newKey(t), transport.ProtoRelay); err == nil {
		t.Error("the node finished a handshake with another key")
	}
	h.node.await(reason.RelayWrongKey.Code())
}

func TestCallBacksAreBounded(t *testing.T) {
	t.Parallel()
	h := startHostile(t)
	control := h.control()
	for range 20 * maxCallBacks {
		must(t, send(control, message{kind: kindWebCall}))
	}
	for range maxCallBacks { // The node's transport takes none of them.
		h.accept(kindAnswer)
	}
	must(t, send(control, callMessage(kindSyncCall, ticket{1}, netip.Addr{})))
	if _, answer := h.accept(kindAnswer); answer.ticket() != (ticket{1}) {
		t.Error("the node answered more web calls than its limit")
	}
}

func TestRelayCannotWriteToTheTerminal(t *testing.T) {
	t.Parallel()
	h := startHostile(t)
	control := h.control()
	text := strings.Repeat("\x1b[2J\n\u202erun `evil`", 100)
	_, err := io.WriteString(control, text)
	must(t, err)
	h.node.await(reason.RelayUnreachable.Code())
	for _, shown := range []string{h.node.Status().Cause.Detail, stateAfter(errors.New(text)).detail} {
		if strings.ContainsAny(shown, "\x1b\n\u202e`") || len(shown) > maxDetail {
			t.Errorf("the node shows %q", shown)
		}
	}
}

// A member's alert means that it does not know this node. One from the relay must not pass for that.
func TestRelayCannotRefuseInAMembersName(t *testing.T) {
	t.Parallel()
	h := startHostile(t)
	must(t, send(h.control(), message{kind: kindSyncCall}))
	raw := &garbled{Conn: h.acceptRaw()}
	c, err := transport.AcceptKey(t.Context(), raw, h.key, transport.ProtoRelay)
	must(t, err)
	expect(t, c, kindAnswer)
	raw.on = true
	_, _ = c.Read(make([]byte, 1)) // makes TLS send an alert
	call := next(t, h.node.calls)
	defer call.Close()
	if _, err := receive(call, patience); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the transport reads %v", err)
	}
}

// garbled reads zeros once it is on.
type garbled struct {
	net.Conn
	on bool
}

func (g *garbled) Read(b []byte) (int, error) {
	if !g.on {
		return g.Conn.Read(b)
	}
	clear(b)
	return len(b), nil
}
