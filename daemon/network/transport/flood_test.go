package transport

import (
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"
)

func TestHandshakeIsLimitedAfterItsFirstMessage(t *testing.T) {
	t.Parallel()
	node := start(t, &members{})
	near, far := net.Pipe()
	defer far.Close()
	config := clientConfig(newTestIdentity(t), node.Self(), ProtoJoin)
	config.Certificates[0].Certificate = [][]byte{make([]byte, 200<<10)}
	go func() {
		defer near.Close()
		_, _ = io.Copy(io.Discard, tls.Client(near, config))
	}()
	counted := &countedReads{Conn: far}
	if _, _, err := node.acceptor.serverHandshake(counted); err == nil || counted.total > handshakeRation {
		t.Errorf("got %v after %d bytes", err, counted.total)
	}
}

type countedReads struct {
	net.Conn
	total int
}

func (c *countedReads) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.total += n
	return n, err
}

func TestAFloodShutsOutOnlyItsOwnNetwork(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		flood, caller string
		after         time.Duration
		want          bool
	}{
		{"192.0.2.1", "192.0.2.1", 0, false},
		{"192.0.2.1", "192.0.2.1", time.Second, true},
		{"192.0.2.1", "192.0.2.2", 0, true},
		{"2001:db8:0:1::1", "2001:db8:0:2::1", 0, false},
		{"172.17.0.1", "172.17.0.1", 0, true},
		{"127.0.0.1", "127.0.0.1", 0, true},
	} {
		var gate floodGate
		now := time.Now()
		for range maxArrivalRate {
			gate.admits(netip.MustParseAddr(tt.flood), now)
		}
		if gate.admits(netip.MustParseAddr(tt.caller), now.Add(tt.after)) != tt.want {
			t.Errorf("%+v: got the opposite", tt)
		}
	}
}
