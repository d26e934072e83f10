package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/daemon/network/relay"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// goThroughRelay starts a relay that sends browsers to the node, and makes all further calls through it.
func (d *doorstep) goThroughRelay() command.Relay {
	listener, err := net.Listen("tcp", testutil.PrivateLoopback())
	d.must(err)
	dir := relay.Dir(d.t.TempDir())
	d.must(dir.Prepare(listener.Addr().String()))
	d.must(dir.SetWeb(d.node.self))
	server, err := relay.NewServer(dir, slog.New(slog.DiscardHandler))
	d.must(err)
	ctx, cancel := context.WithCancel(d.ctx)
	done := make(chan error)
	go func() { done <- server.Run(ctx, listener) }()
	d.t.Cleanup(func() {
		cancel()
		<-done
	})

	access, err := dir.Relay()
	d.must(err)
	_, err = api.OpRelayUse.Call(d.ctx, d.node.api(), api.RelayUseRequest{Token: relay.Token(access)})
	d.must(err)
	d.address = addrbook.ThroughRelay(access.Address)
	waitUntil(d.t, "the node has registered", func() bool { return d.reaches(d.node.self) })
	d.must(d.node.quorum.Barrier(d.ctx))
	return access
}

func (d *doorstep) reaches(node id.Node) bool {
	c, err := transport.DialKey(d.ctx, d.newKey(), d.address, node, transport.ProtoJoin)
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

// helloFor returns a ClientHello.
func helloFor(name string, protocols ...string) []byte {
	client, server := net.Pipe()
	defer server.Close()
	config := &tls.Config{ServerName: name, NextProtos: protocols, InsecureSkipVerify: true}
	go func() { _ = tls.Client(client, config).Handshake() }()
	hello := make([]byte, clienthello.MaxSize)
	n, _ := server.Read(hello)
	return hello[:n]
}

// answerTo returns all that the port says to the first bytes of a connection.
func (d *doorstep) answerTo(opening []byte) []byte {
	c, err := net.Dial("tcp", addrbook.Endpoint(d.address))
	d.must(err)
	defer c.Close()
	_, _ = c.Write(opening) // The other side may have hung up already.
	_ = c.(*net.TCPConn).CloseWrite()
	answer, _ := io.ReadAll(c)
	return answer
}

// tryOpenings sends what is not a handshake for one of Lockstep's protocols to a node that serves no web site.
func (d *doorstep) tryOpenings() {
	name := transport.RelayName(d.node.self)
	if len(d.answerTo(helloFor(name, string(transport.ProtoJoin)))) == 0 {
		d.t.Fatal("a valid ClientHello was not answered")
	}
	const longRecordOfLongerHello = "\x16\x03\x01\x40\x00\x01\x00\xff\xff"
	for what, opening := range map[string][]byte{
		"plain HTTP":                    []byte("GET /api/v1/status HTTP/1.1\r\nHost: localhost\r\n\r\n"),
		"a request for a proxy":         []byte("CONNECT localhost:22 HTTP/1.1\r\n\r\n"),
		"half a ClientHello":            helloFor(name, string(transport.ProtoJoin))[:100],
		"an oversized ClientHello":      append([]byte(longRecordOfLongerHello), make([]byte, 1<<16)...),
		"a browser":                     helloFor("files.example.org", "h2", "http/1.1"),
		"a browser without a name":      helloFor(""),
		"a browser with the relay name": helloFor(name, "http/1.1"),
		"an ACME challenge":             helloFor("files.example.org", "acme-tls/1"),
	} {
		d.expectNoEffect(what, func() {
			if answer := d.answerTo(opening); len(answer) > 0 {
				d.t.Errorf("%s was answered with %q", what, answer)
			}
		})
	}
}

// tryRelayMessages sends each kind of message to the relay itself, with a guess for the secret or the ticket.
func (d *doorstep) tryRelayMessages(access command.Relay) {
	const kinds, wrongSecret, bodySize = 16, 6, 32
	refusal := append([]byte{wrongSecret}, make([]byte, bodySize)...)
	stranger := d.newKey()
	refusals := 0
	for kind := range byte(kinds) {
		for _, guess := range []id.Node{{}, access.Key, d.node.self} {
			c, err := transport.DialKey(d.ctx, stranger, access.Address, access.Key, transport.ProtoRelay)
			d.must(err)
			_, err = c.Write(slices.Concat([]byte{kind}, guess[:]))
			d.must(err)
			answer, _ := io.ReadAll(c)
			_ = c.Close()
			if bytes.Equal(answer, refusal) {
				refusals++
			} else if len(answer) > 0 {
				d.t.Errorf("the relay answered a message of kind %d with %x", kind, answer)
			}
		}
	}
	if refusals == 0 {
		d.t.Error("the relay took none of the messages for a registration")
	}
	for _, name := range []string{"", "localhost", transport.RelayName(stranger.ID())} {
		if answer := d.answerTo(helloFor(name, string(transport.ProtoJoin))); len(answer) > 0 {
			d.t.Errorf("a call for %q was answered", name)
		}
	}
	if !d.reaches(d.node.self) {
		d.t.Error("the node has lost its registration")
	}
}
