package relay

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Everyone is on one network here, which is the hardest case.
func TestHeldConnectionsLockNobodyOut(t *testing.T) {
	t.Parallel()
	f := startRelay(t, limits{
		arrivals: 4, handshakes: 4, registrations: 4, calls: 4, syncCircuits: 4, webCircuits: 4,
		syncBacklog: defaultLimits.syncBacklog, webBacklog: defaultLimits.webBacklog,
	})
	n := f.node()
	f.setWeb(n)
	established := f.connect(n, n.name(), member)
	var stranger ends
	for range 10 {
		silent, err := net.Dial("tcp", f.relay.Address)
		must(t, err)
		t.Cleanup(func() { _ = silent.Close() })
		_, err = receive(f.call("relay.example", string(transport.ProtoRelay)), patience) // stalls in the handshake
		must(t, err)
		stranger = f.connect(n, n.name(), string(transport.ProtoJoin))
	}
	newcomer := f.connect(n, n.name(), member)
	wantClosed(t, stranger.caller)
	for range 10 {
		f.connect(n, "files.example", browser)
	}
	established.exchange(t)
	newcomer.exchange(t)
	if arrivals, handshakes := f.server.arrivals.Len(), f.server.handshakes.Len(); max(arrivals, handshakes) > 4 {
		t.Errorf("%d arrivals and %d handshakes are open", arrivals, handshakes)
	}
}

func socketAt(t *testing.T, network int) *socket {
	s := &socket{from: netip.AddrFrom4([4]byte{10, 0, byte(network >> 8), byte(network)})}
	s.ctx, s.end = context.WithCancel(t.Context())
	return s
}

func TestFloodsEvictTheirOwnCircuits(t *testing.T) {
	t.Parallel()
	const home, hotel, thief = 1, 2, 3
	for name, flood := range map[string]struct {
		networks, node int
		sparesNewcomer bool
	}{
		"from one network":     {1, home, true},
		"from everywhere":      {1000, home, false},
		"to a removed machine": {1000, thief, true},
	} {
		pool := circuitPool{limit: 64}
		var members []circuit
		for i := range 500 {
			isNewcomer := i == 250 && flood.sparesNewcomer
			c := circuit{caller: socketAt(t, 100+i%flood.networks), node: socketAt(t, flood.node)}
			if i < 8 || isNewcomer {
				c = circuit{caller: socketAt(t, hotel), node: socketAt(t, home)}
				members = append(members, c)
			}
			pool.add(c)
		}
		for i, c := range members {
			if c.caller.ctx.Err() != nil {
				t.Errorf("a flood %s evicted member %d", name, i)
			}
		}
		if len(pool.open) != pool.limit {
			t.Errorf("a flood %s left %d circuits", name, len(pool.open))
		}
	}
}

func TestHoardedRegistrationsDisplaceNobody(t *testing.T) {
	t.Parallel()
	r := newRegistry(64, settings{web: id.Node{1}})
	register := func(key id.Node, network int) (*socket, bool) {
		control := socketAt(t, network)
		return control, r.admit(newRegistration(key, control), message{kind: kindRegister}).kind == kindAccepted
	}
	early, _ := register(id.Node{2}, 1)
	for i := range 200 {
		register(id.Node{3, byte(i)}, 1)
	}
	late, fits := register(id.Node{4}, 2)
	for i := range 200 {
		register(id.Node{5, byte(i)}, 100+i)
	}
	if !fits || early.ctx.Err() != nil || late.ctx.Err() != nil || len(r.nodes) != r.limit {
		t.Errorf("fits: %t; early: %v; late: %v; %d nodes", fits, early.ctx.Err(), late.ctx.Err(), len(r.nodes))
	}
	if _, fits := register(id.Node{1}, 1); !fits {
		t.Error("the machine that gets the web traffic was locked out")
	}
}

func TestFloodWaitsBehindItself(t *testing.T) {
	t.Parallel()
	line := newTurns()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var flood sync.WaitGroup
	var ringing atomic.Int32
	for range 10 * maxRinging {
		flood.Go(func() {
			_ = line.take(ctx, socketAt(t, 1).network(), func() error {
				ringing.Add(1)
				<-ctx.Done()
				return nil
			})
		})
	}
	until(t, "the flood rings", func() bool { return ringing.Load() == ringingPerNetwork })
	must(t, line.take(ctx, socketAt(t, 2).network(), ctx.Err))
	cancel()
	flood.Wait()
	if len(line.queues) != 0 {
		t.Errorf("%d queues are left", len(line.queues))
	}
}

func TestNodeCannotFillTheBuffersOfTLS(t *testing.T) {
	t.Parallel()
	f := startRelay(t, defaultLimits)
	control := f.register(newKey(t))
	// The pings are valid, but TLS must buffer the whole record before it yields the first.
	_, _ = control.Write(bytes.Repeat(message{kind: kindPing}.encode(), 400))
	if _, err := receive(control, patience); err == nil {
		t.Error("the relay buffered far more than one message")
	}
}

func TestLargestRecordsPass(t *testing.T) {
	t.Parallel()
	f := startRelay(t, defaultLimits)
	n := f.node()
	e := f.connect(n, n.name(), member)
	const size = 4 << 20
	go func() { _, _ = e.node.Write(make([]byte, size)) }()
	_, err := io.CopyN(io.Discard, e.caller, size)
	must(t, err)
}
