package gateway

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

var proxy = netip.MustParsePrefix("10.0.0.1/32")

func TestUnsafeSettingsAreRefused(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		Endpoint
		uiURL string
		want  string
	}{
		{Endpoint{Listen: "127.0.0.1:7420"}, "", ""},
		{Endpoint{Listen: "[::1]:7420", PublicURL: "http://localhost:8000/"}, "", ""},
		{Endpoint{Listen: ":7420", CertFile: "c", KeyFile: "k"}, "", ""},
		{Endpoint{Listen: ":7420", PublicURL: "https://a.example/", Proxy: proxy}, "https://a.example:8443/", ""},
		{Endpoint{Listen: ":7420", PublicURL: "https://a.example/"}, "", "without encryption"},
		{Endpoint{Listen: ":7420", Proxy: proxy}, "", "without encryption"},
		{Endpoint{Listen: ":7420"}, "", "without encryption"},
		{Endpoint{Listen: "192.168.1.2:7420", PublicURL: "http://localhost:8000/"}, "", "without encryption"},
		{Endpoint{Listen: "127.0.0.1:7420", PublicURL: "http://a.example/"}, "", "without encryption"},
		{Endpoint{Listen: "127.0.0.1:7418"}, "", "belongs to the web interface"},
		{Endpoint{Listen: "127.0.0.1:7420", PublicURL: "http://localhost:7418/"}, "", "belongs to the web interface"},
		{Endpoint{Listen: "127.0.0.1:7420", PublicURL: "https://a.example/"}, "https://a.example/ui/", "belongs to the web interface"},
	} {
		opts := Options{UIURL: tt.uiURL, UIPorts: []string{"7418"}}
		address, err := net.ResolveTCPAddr("tcp", tt.Listen)
		if err != nil {
			t.Fatal(err)
		}
		got := render.Message(opts.check(tt.Endpoint, address))
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%+v: got %q, want %q", tt.Endpoint, got, tt.want)
		}
	}
}

func TestOnlyAProxyNamesTheClient(t *testing.T) {
	t.Parallel()
	proxied := Endpoint{PublicURL: "https://a.example/"}
	for _, tt := range []struct {
		Endpoint
		peer, want string
	}{
		{Endpoint{}, "127.0.0.1:1", "127.0.0.1/32"},
		{Endpoint{}, "[2001:db8::5]:1", "2001:db8::/64"},
		{Endpoint{PublicURL: "https://a.example/", CertFile: "c"}, "10.0.0.1:1", "10.0.0.1/32"},
		{proxied, "198.51.100.1:1", "198.51.100.1/32"},
		{proxied, "10.0.0.1:1", "10.0.0.1/32"},
		{Endpoint{Proxy: proxy}, "10.0.0.2:1", "10.0.0.2/32"},
		{Endpoint{Proxy: proxy, CertFile: "c"}, "10.0.0.1:1", "192.0.2.2/32"},
		{proxied, "127.0.0.1:1", "192.0.2.2/32"},
	} {
		r := &http.Request{RemoteAddr: tt.peer, Header: http.Header{"X-Forwarded-For": {"192.0.2.1, 192.0.2.2"}}}
		if got := tt.clientOf(r).String(); got != tt.want {
			t.Errorf("%+v from %s: got %s, want %s", tt.Endpoint, tt.peer, got, tt.want)
		}
	}
}

// connFrom is a connection with another peer's address.
type connFrom struct {
	net.Conn
	peer netip.AddrPort
}

func (c connFrom) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.peer) }

func TestOnlyTheProxyConnectsInTheClear(t *testing.T) {
	t.Parallel()
	endpoint := Endpoint{PublicURL: "https://a.example/", Proxy: proxy}
	open := &Listener{Endpoint: endpoint, budget: budget{connections: connlimit.New(maxSpare, maxConnections)}}
	for peer, want := range map[string]bool{"10.0.0.1:1": true, "127.0.0.1:1": true, "10.0.0.2:1": false, "198.51.100.1:1": false} {
		conn, _ := net.Pipe()
		ctx := open.accept(t.Context(), connFrom{conn, netip.MustParseAddrPort(peer)})
		if got := ctx.Err() == nil; got != want {
			t.Errorf("%s is admitted: %v", peer, got)
		}
	}
}

func TestGuessesAreLimited(t *testing.T) {
	t.Parallel()
	var l guessLimiter
	guesser := netip.MustParsePrefix("192.0.2.1/32")
	now := time.Now()
	for i := range maxGuesses {
		if l.isBlocked(guesser, now) {
			t.Fatalf("blocked after %d guesses", i)
		}
		l.count(guesser, now)
	}
	if !l.isBlocked(guesser, now) {
		t.Error("the guesser is not blocked")
	}
	if l.isBlocked(guesser, now.Add(guessPeriod)) {
		t.Error("the block does not end")
	}
}

func TestURLPrefersTheInternet(t *testing.T) {
	t.Parallel()
	const lan, named, proxied = "https://192.168.1.2:7417", "https://a.example.org", "https://b.example.org"
	for _, tt := range []struct{ site, listener, want string }{
		{lan, proxied, proxied},
		{named, proxied, named},
		{lan, "http://127.0.0.1:7420", lan},
		{lan, "", lan},
		{"", lan, lan},
	} {
		s := &Server{siteURL: tt.site, listenerURL: tt.listener}
		if got := s.URL(); got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}
