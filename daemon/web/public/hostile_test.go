package public

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"github.com/lockstep-sync/lockstep/daemon/network/clienthello"
	"github.com/lockstep-sync/lockstep/daemon/network/portmap"
	"github.com/lockstep-sync/lockstep/daemon/network/reach"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/web/gateway"
)

// openEntrance returns a function that connects to a new entrance from an address.
func openEntrance(t *testing.T, protocol string) func(peer string) *tls.Conn {
	t.Helper()
	pair, err := selfSigned(nil, netip.MustParseAddr("192.168.1.2"), time.Now())
	must(t, err)
	certificate := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &pair.Certificate, nil }
	server := gateway.New(gateway.Options{Log: slog.New(slog.DiscardHandler)})
	entrance := server.OpenEntrance(t.Context(), protocol, certificate)
	t.Cleanup(entrance.Close)
	return func(peer string) *tls.Conn {
		near, far := net.Pipe()
		entrance.Serve(connFrom{far, peer})
		return tls.Client(near, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}})
	}
}

// isServed reports whether a request with so many header fields reaches the handler. Its body has many lines.
func isServed(c net.Conn, fields int) bool {
	header, body := strings.Repeat("A: b\r\n", fields), strings.Repeat("\n", 9000)
	go fmt.Fprintf(c, "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n%s\r\n%s", len(body), header, body)
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusNotFound
}

func TestThousandsOfHeaderFieldsAreRefused(t *testing.T) {
	connect := openEntrance(t, gateway.ProtocolHTTP)
	for _, earlier := range []int{0, 5} {
		c := connect("192.0.2.1")
		for range earlier {
			if !isServed(c, 60) {
				t.Fatal("an ordinary request was refused")
			}
		}
		if isServed(c, 2000) {
			t.Errorf("it was served after %d requests", earlier)
		}
	}
}

func TestValidatorsGetNoHTTP(t *testing.T) {
	c := openEntrance(t, acmez.ACMETLS1Protocol)("192.0.2.1")
	must(t, c.Handshake())
	if isServed(c, 0) {
		t.Error("the request was served")
	}
}

func TestAFloodDelaysOnlyItsOwnHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connect := openEntrance(t, gateway.ProtocolHTTP)
		for range 250 {
			go connect("192.0.2.1").Handshake()
		}
		synctest.Wait()
		start := time.Now()
		must(t, connect("192.0.2.2").Handshake())
		if waited := time.Since(start); waited > 50*time.Millisecond {
			t.Errorf("another visitor waited for %v of simulated time", waited)
		}
	})
}

func TestTermsCannotControlTheTerminal(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"newOrder":"x","newNonce":"x","meta":{"termsOfService":"a\u001b\u009b\u202e\nb"}}`)
	}))
	defer server.Close()
	root := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	about, err := authority{Directory: server.URL, Root: string(root)}.describe(t.Context())
	must(t, err)
	if about.TermsOfService != "a b" {
		t.Errorf("got %q", about.TermsOfService)
	}
}

func TestAStrangerDoesNotPassForTheAuthority(t *testing.T) {
	checker := reach.New(reach.Options{
		Survey: func(context.Context) portmap.Survey { return portmap.Survey{} },
		Relay:  func() string { return "" },
	})
	s := &Service{approach: &approach{checker: checker}}
	s.ServeWeb(transport.Visitor{Hello: clienthello.Hello{Protocols: []string{acmez.ACMETLS1Protocol}}})
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // so that nothing is probed
	if checker.Gather(ctx, "127.0.0.1").Challenged {
		t.Error("the call counts as proof that the port is open")
	}
}

// fakeAuthority has terms and opens accounts. It leaves all else to orders.
func fakeAuthority(t *testing.T, orders http.HandlerFunc) authority {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Replay-Nonce", "nonce")
		switch r.URL.Path {
		case "/":
			fmt.Fprintf(w, `{"newOrder":"%[1]s/order","newNonce":"%[1]s/ok","newAccount":"%[1]s/ok",
				"meta":{"termsOfService":"%[1]s/terms"}}`, "https://"+r.Host)
		case "/ok":
			io.WriteString(w, `{"status":"valid"}`)
		default:
			orders(w, r)
		}
	}))
	t.Cleanup(server.Close)
	root := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	return authority{Directory: server.URL, Root: string(root)}
}

func TestAnAuthorityCannotExhaustMemory(t *testing.T) {
	padding := strings.Repeat(" ", maxAnswers/4)
	for name, answer := range map[string]http.HandlerFunc{
		"one huge answer": func(w http.ResponseWriter, _ *http.Request) {
			for range 1000 {
				io.WriteString(w, padding)
			}
		},
		"many answers": func(w http.ResponseWriter, r *http.Request) {
			more := strings.Repeat(`,"https://`+r.Host+`/more"`, 20)
			fmt.Fprintf(w, `{"status":"valid","authorizations":[%s]}%s`, more[1:], padding)
		},
	} {
		_, _, err := fakeAuthority(t, answer).order(t.Context(), t.TempDir(), "a.example", new(validation))
		if !errors.Is(err, errTooLong) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestAStrangerCannotChangeTheRoute(t *testing.T) {
	var v validation
	must(t, v.Present(t.Context(), acme.Challenge{Identifier: acme.Identifier{Type: "dns", Value: "a.example"}}))
	hello := clienthello.Hello{ServerName: "a.example"}
	for _, want := range []bool{false, true} {
		v.begin()
		v.admit(transport.Visitor{Hello: hello, Relayed: want})
		if got, known := v.route(); !known || got != want {
			t.Errorf("relayed %v: got %v, known %v", want, got, known)
		}
		v.admit(transport.Visitor{Hello: hello, Relayed: !want})
		if _, known := v.route(); known {
			t.Errorf("relayed %v: one of two callers was believed", want)
		}
	}
}
