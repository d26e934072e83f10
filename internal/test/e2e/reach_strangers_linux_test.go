package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/time/rate"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/wire"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

// forEachWayIn runs a test with two members, of which nas serves siteName. Browsers and the laptop reach it
// through the same port.
func forEachWayIn(t *testing.T, test func(*testing.T, *twoHomes, *authority)) {
	t.Run("forwarded", func(t *testing.T) {
		w := newTwoHomes(t)
		ca := w.startAuthority(usualLifetime)
		w.setName(siteName, w.home.address)
		w.home.forward(w.nas, true)
		w.start(w.nas)
		w.command(w.nas, ca.publicOn(siteName)...)
		w.join(w.laptop, w.nas)
		test(t, w, ca)
	})
	t.Run("relayed", func(t *testing.T) {
		w := newTwoHomes(t)
		ca := w.startAuthority(usualLifetime)
		w.pair(w.relay.serve())
		w.relay.publish(w.nas, ca)
		test(t, w, ca)
	})
}

// asStranger returns a TLS client that does not care who answers, and uses the cheapest key exchange.
func asStranger(c net.Conn, name string, protocols ...string) *tls.Conn {
	return tls.Client(c, &tls.Config{
		ServerName: name, NextProtos: protocols, InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519},
	})
}

// flood opens n connections to the site at once, and as many again in less than the ten seconds after which they
// time out. It never hangs up. It calls begin for each, and returns once that has succeeded n times.
func (w *internet) flood(ns string, n int, begin func(net.Conn) error) (stop func()) {
	ctx, cancel := context.WithCancel(w.ctx)
	var begun atomic.Int64
	hold := func(c net.Conn) {
		defer c.Close()
		defer context.AfterFunc(ctx, func() { c.Close() })()
		if begin(c) == nil {
			begun.Add(1)
			_, _ = io.Copy(io.Discard, c)
		}
	}
	address := w.lookup(siteName)[0] + ":443"
	pace := rate.NewLimiter(rate.Limit(n)/8, n)
	var workers sync.WaitGroup
	workers.Go(func() {
		// After a failure, the flood does not rise.
		_ = within(ns, func() error {
			for pace.Wait(ctx) == nil {
				if c, err := new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
					workers.Go(func() { hold(c) })
				}
			}
			return nil
		})
	})
	eventually(w.t, ctx, "the flood to rise", func() bool { return begun.Load() >= int64(n) })
	return func() {
		cancel()
		workers.Wait()
	}
}

// helloOnly is a connection that passes on the first write, and fails all others.
type helloOnly struct {
	net.Conn
	writes int
}

func (c *helloOnly) Write(b []byte) (int, error) {
	c.writes++
	if c.writes > 1 {
		return 0, io.ErrShortWrite
	}
	return c.Conn.Write(b)
}

// stallHandshake takes the server's half of a handshake, and does not answer it.
func stallHandshake(c net.Conn) error {
	err := asStranger(&helloOnly{Conn: c}, siteName).Handshake()
	if errors.Is(err, io.ErrShortWrite) {
		return nil
	}
	return err
}

// Each flood exceeds the limit on connections in its stage. It comes from the laptop's own
// address, so that limits by network cannot tell the two apart. The test is not parallel, because of its load.
func TestBrowsersCannotCrowdOutMembers(t *testing.T) {
	forEachWayIn(t, func(_ *testing.T, w *twoHomes, ca *authority) {
		for _, kind := range []struct {
			name  string
			count int
			begin func(net.Conn) error
		}{
			{"silent", 1200, func(net.Conn) error { return nil }},
			{"stalled", 400, stallHandshake},
			{"idle", 400, func(c net.Conn) error { return asStranger(c, siteName).Handshake() }},
		} {
			when := "among " + kind.name + " browsers"
			stop := w.flood(w.laptop.namespace, kind.count, kind.begin)
			w.checkSync("connected "+when, w.nas, w.laptop)

			must(w.t, w.laptop.Stop(w.ctx))
			must(w.t, w.laptop.Start(w.ctx))
			w.checkSync("reconnected "+when, w.nas, w.laptop)

			guest := w.household(kind.name).add(kind.name)
			w.addGuest(guest, w.nas)
			w.checkSync("a new guest "+when, w.nas, guest)
			must(w.t, guest.Stop(w.ctx))

			w.waitPage(w.webClient(guest.namespace, ca.root), w.linkTo(w.nas, kind.name, "text"))
			stop()
		}
	})
}

// statusOf sends a request as it is, closes c, and returns the status of the response, or 0 if there is none.
func statusOf(c net.Conn, method, target, host, token string) int {
	defer c.Close()
	fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nX-Forwarded-For: 127.0.0.1\r\n"+
		"Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}", method, target, host, token)
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

// filesOperations lists what the public site offers to those who have a secret for it.
var filesOperations = strings.Fields(`browse change compare find link log login pair qr recent rollback session
	share/audience share/link share/rm shares show taken thumbnail undelete undo upload-check uploads/ zip-link
	alerts/dismiss connect/approve connect/show device/add device/rm devices share/set photos/days photos/list
	conflicts conflicts/draft conflicts/merge conflicts/resolve conflicts/show`)

// Keep this test in step with the table in docs/design/security.md.
func TestPublicPortServesNoAdministration(t *testing.T) {
	t.Parallel()
	forEachWayIn(t, func(t *testing.T, w *twoHomes, _ *authority) {
		connect := func(ns, address string) net.Conn {
			c, err := w.dial(w.ctx, ns, address)
			must(t, err)
			t.Cleanup(func() { c.Close() })
			return c
		}
		ui := loginWebAPI(t, w.ctx, w.nas.Node)
		const statusPath = "/api/v1/status"
		if got := statusOf(connect(w.nas.namespace, ui.Address), "POST", statusPath, ui.Address, ui.Token); got != 200 {
			t.Fatalf("the web interface answers the same request with %d", got)
		}
		link, err := url.Parse(w.linkTo(w.nas, "plan.txt", "Monday"))
		must(t, err)
		targets := []string{
			"/api/v1/openapi.json", "/api/v1/directories", "/api/v1/restore", "/api/v1/retention-preview",
			"/metrics", "/healthz", "/v1/stop", wire.ProfilePath + "heap",
			"/dav/.." + statusPath, link.Path + "../.." + statusPath, "http://" + ui.Address + statusPath,
		}
		for _, op := range api.Operations() {
			targets = append(targets, "/api/v1/"+op.Name, "/v2/"+op.Name)
		}

		// A tunnel or proxy makes strangers arrive from loopback.
		for ns, address := range map[string]string{w.services: siteName + ":443", w.nas.namespace: "127.0.0.1:7417"} {
			ask := func(method, target, host string) int {
				return statusOf(asStranger(connect(ns, address), siteName), method, target, host, ui.Token)
			}
			if got := ask("GET", link.Path, siteName); got != 200 {
				t.Errorf("%s: a link got %d", address, got)
			}
			for _, target := range []string{"/", "/app.js"} {
				if got := ask("GET", target, siteName); got != 200 {
					t.Errorf("%s: %s got %d", address, target, got)
				}
			}
			for _, name := range filesOperations {
				if got := ask("POST", "/api/v1/"+name, siteName); got != 401 && got != 429 {
					t.Errorf("%s: %s with the administrator's token got %d", address, name, got)
				}
			}
			for _, target := range targets {
				for _, method := range []string{"GET", "POST"} {
					if method == "POST" && slices.Contains(filesOperations, strings.TrimPrefix(target, "/api/v1/")) {
						continue
					}
					if got := ask(method, target, ui.Address); !isUnserved(target, got) {
						t.Errorf("%s: %s %s got %d", address, method, target, got)
					}
				}
			}
			if got := ask("POST", statusPath, siteName); got != 404 {
				t.Errorf("%s: the API under the site's name got %d", address, got)
			}
			if got := ask("CONNECT", ui.Address, ui.Address); got != 404 {
				t.Errorf("%s: CONNECT got %d", address, got)
			}
			if got := statusOf(connect(ns, address), "POST", statusPath, ui.Address, ui.Token); got != 0 {
				t.Errorf("%s: plain HTTP got %d", address, got)
			}
			for _, name := range []string{"", "localhost", "other.example.org", "a" + transport.RelayNameSuffix} {
				if asStranger(connect(ns, address), name).Handshake() == nil {
					t.Errorf("%s showed a certificate for the name %q", address, name)
				}
			}
			if asStranger(connect(ns, address), siteName, "acme-tls/1").Handshake() == nil {
				t.Errorf("%s answered a challenge although no order is open", address)
			}
		}

		expectPlain := func(when string, want int) {
			if got := statusOf(connect(w.nas.namespace, "127.0.0.1:7417"), "GET", "/", siteName, ""); got != want {
				t.Errorf("%s: a local GET without TLS got %d, want %d", when, got, want)
			}
			if got := statusOf(connect(w.services, siteName+":443"), "GET", "/", siteName, ""); got != 0 {
				t.Errorf("%s: a GET without TLS from outside got %d", when, got)
			}
		}
		expectPlain("on the internet", 0)

		w.command(w.nas, "public", "off")
		if asStranger(connect(w.services, siteName+":443"), siteName).Handshake() == nil {
			t.Error("the site is still served after public off")
		}
		expectPlain("off", 0)
		w.command(w.nas, "public", "on", "--lan")
		expectPlain("with --lan", http.StatusTemporaryRedirect)
	})
}

// isUnserved reports whether a status shows that a request reached no operation. Only 404 does in general,
// because an operation could have refused its arguments.
func isUnserved(target string, status int) bool {
	if strings.Contains(target, "..") {
		return status >= 400
	}
	return status == http.StatusNotFound
}
