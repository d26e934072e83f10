package relay

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestRoutes(t *testing.T) {
	t.Parallel()
	f := startRelay(t, defaultLimits)
	server, laptop := f.node(), f.node()
	wantClosed(t, f.call("files.example", browser))
	f.setWeb(server)
	syncing := f.connect(server, server.name(), member)
	browsing := f.connect(server, "files.example", browser)
	f.connect(server, "files.example", "acme-tls/1")
	f.connect(laptop, laptop.name(), string(transport.ProtoGuest))
	wantClosed(t, f.call("files.example", member))
	wantClosed(t, f.call(transport.RelayName(id.Node{1}), member))

	f.setWeb(laptop)
	wantClosed(t, browsing.caller)
	syncing.exchange(t)
	f.connect(laptop, "files.example", browser)
}

func TestNextVisitorMeetsNewWebKey(t *testing.T) {
	t.Parallel()
	f := startRelay(t, defaultLimits)
	for _, n := range []*testNode{f.node(), f.node()} {
		must(t, f.dir.SetWeb(n.key.ID()))
		f.connect(n, "files.example", browser)
	}
	must(t, f.dir.SetWeb(id.Node{}))
	wantClosed(t, f.call("files.example", browser))
}

func TestEndedSessionPromptsPing(t *testing.T) {
	t.Parallel()
	n := startNode(t, command.Relay{})
	control, atRelay := net.Pipe()
	defer atRelay.Close()
	go n.keepAlive(t.Context(), control, nil)
	select {
	case n.ended <- struct{}{}:
	case <-time.After(patience):
		t.Fatal("the client ignores the end of a session")
	}
	expect(t, atRelay, kindPing)
}

func TestLastBytesArrive(t *testing.T) {
	t.Parallel()
	f := startRelay(t, defaultLimits)
	n := f.node()
	e := f.connect(n, n.name(), member)
	want := bytes.Repeat([]byte("0123456"), 1<<20)
	go func() {
		_, _ = e.node.Write(want)
		_ = e.node.Close()
	}()
	if got, err := io.ReadAll(e.caller); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d of %d bytes, %v", len(got), len(want), err)
	}
}

func TestRemovedMachineWithTheSecret(t *testing.T) {
	t.Parallel()
	l := defaultLimits
	l.registrations = 2
	f := startRelay(t, l)
	server, thief := f.node(), f.node()
	f.setWeb(server)
	startNode(t, f.relay).await(reason.RelayFull.Code())
	f.connect(server, server.name(), member)
	f.connect(server, thief.name(), browser)

	// It does not inherit anything while the server is away.
	server.Use(command.Relay{})
	until(t, "the server is away", func() bool {
		f.server.registry.mu.Lock()
		defer f.server.registry.mu.Unlock()
		return f.server.registry.byName[server.name()] == nil
	})
	wantClosed(t, f.call("files.example", browser))
	wantClosed(t, f.call(server.name(), member))

	own := f.connect(thief, thief.name(), member)
	must(t, f.dir.Rotate())
	wantClosed(t, own.caller)
	wantClosed(t, own.node)
	thief.await(reason.RelayWrongSecret.Code())
	wantClosed(t, f.call(thief.name(), member))

	rotated, err := f.dir.Relay()
	must(t, err)
	server.Use(rotated)
	server.await(reason.RelayRegistered.Code())
	f.connect(server, "files.example", browser)
}

func TestTicketWorksOnceAndForOneKey(t *testing.T) {
	t.Parallel()
	f := startRelay(t, defaultLimits)
	key, thief := newKey(t), newKey(t)
	control := f.register(key)
	f.register(thief)
	f.call(transport.RelayName(key.ID()), member)
	call := expect(t, control, kindSyncCall)
	if !call.caller().IsLoopback() {
		t.Errorf("the caller is at %s", call.caller())
	}
	answer := message{kind: kindAnswer, body: call.body}
	wantClosed(t, f.open(thief, answer))
	wantClosed(t, f.open(key, message{kind: kindAnswer}))
	const tlsHandshakeRecord = 22
	expect(t, f.open(key, answer), tlsHandshakeRecord)
	wantClosed(t, f.open(key, answer))
}

func TestOnlyANewRegistrationReplacesOne(t *testing.T) {
	t.Parallel()
	f := startRelay(t, defaultLimits)
	key := newKey(t)
	first := f.register(key)
	for request, verdict := range map[message]kind{
		{kind: kindRegister}:                    kindWrongSecret,
		{kind: kindCheck}:                       kindWrongSecret,
		{kind: kindCheck, body: f.relay.Secret}: kindAccepted,
	} {
		c := f.open(key, request)
		expect(t, c, verdict)
		wantClosed(t, c)
	}
	must(t, send(first, message{kind: kindPing}))
	expect(t, first, kindAccepted)
	second := f.register(key)
	wantClosed(t, first)
	f.call(transport.RelayName(key.ID()), member)
	expect(t, second, kindSyncCall)
}

func TestNodeReturns(t *testing.T) {
	t.Parallel()
	f := startRelay(t, defaultLimits)
	n := f.node()
	f.stop()
	n.await(reason.RelayUnreachable.Code())
	f.start(f.relay.Address, defaultLimits)
	next(t, n.retries)
	open := f.connect(n, n.name(), member)

	n.NetworkChanged()
	next(t, n.retries)
	f.connect(n, n.name(), member)
	open.exchange(t)
}

func TestDamagedTokens(t *testing.T) {
	t.Parallel()
	r := command.Relay{Address: "[2001:db8::1]:443", Key: id.Node{1}, Secret: [32]byte{2}}
	token := Token(r)
	if got, err := ParseToken(" " + token + "\n"); err != nil || got != r {
		t.Errorf("got %v, %v", got, err)
	}
	for i := range token {
		if _, err := ParseToken(token[:i] + token[i+1:]); err == nil {
			t.Errorf("accepted a token without character %d", i)
		}
	}
	for _, r.Address = range []string{"", "host", "0.0.0.0:443", "relay/host:443", "\x1b[2J:443"} {
		if _, err := ParseToken(Token(r)); err == nil || strings.Contains(err.Error(), "\x1b") {
			t.Errorf("address %q: %v", r.Address, err)
		}
	}
}

func FuzzToken(f *testing.F) {
	f.Add(Token(command.Relay{Address: "relay.example:443", Key: id.Node{1}}))
	f.Add("relay.example:443")
	f.Fuzz(func(t *testing.T, text string) {
		// The second gets past the checksum.
		for _, token := range []string{text, Token(command.Relay{Address: text, Key: id.Node{1}})} {
			r, err := ParseToken(token)
			if err != nil {
				continue
			}
			if again, err := ParseToken(Token(r)); err != nil || again != r {
				t.Errorf("%v became %v, %v", r, again, err)
			}
		}
	})
}

func FuzzMessage(f *testing.F) {
	f.Add(message{kind: kindWebCall}.encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := decodeMessage(bytes.NewReader(data))
		if err == nil && !bytes.HasPrefix(data, callMessage(m.kind, m.ticket(), m.caller()).encode()) {
			t.Errorf("decoded %x as %v", data, m)
		}
	})
}
