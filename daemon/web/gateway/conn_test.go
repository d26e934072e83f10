package gateway

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// startListener returns a function that connects to a server's own listener, without any handshake.
func startListener(t *testing.T, encrypted bool) func() net.Conn {
	t.Helper()
	s := New(Options{Log: slog.New(slog.DiscardHandler)}).Listen(Endpoint{Listen: "127.0.0.1:0"})
	if encrypted {
		donor := httptest.NewTLSServer(nil)
		donor.Close()
		s.socket = limitedListener{Listener: s.socket.(limitedListener).Listener, config: donor.TLS}
	}
	var running sync.WaitGroup
	running.Go(func() { s.Serve(t.Context()) })
	t.Cleanup(running.Wait)
	return func() net.Conn {
		c, err := net.Dial("tcp", s.socket.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
}

func TestListenerLimitsHeadersButNotBodies(t *testing.T) {
	t.Parallel()
	const (
		start   = "PUT / HTTP/1.1\r\nHost: a\r\n"
		chunked = start + "Transfer-Encoding: chunked\r\n"
		last    = start + "Connection: close\r\n\r\n"
	)
	fields := func(n int) string { return strings.Repeat("A: b,c\r\n", n) + "\r\n" }
	chunks := strings.Repeat("1\r\n\n\r\n", 900) + "0\r\n"
	upload := start + "Content-Length: 200000\r\n" + fields(100) + strings.Repeat(",\n", 100_000)
	for _, encrypted := range []bool{false, true} {
		connect := startListener(t, encrypted)
		for name, tt := range map[string]struct {
			sent   string
			served bool
		}{
			"pipelined":        {strings.Repeat(start+fields(20), 100), true},
			"uploads":          {upload + upload, true},
			"tiny chunks":      {chunked + "Trailer: A\r\n\r\n" + chunks + fields(1), true},
			"many fields":      {start + fields(2000), false},
			"after an upload":  {upload + start + fields(2000), false},
			"many trailers":    {chunked + "\r\n0\r\n" + fields(2000), false},
			"list of trailers": {chunked + "Trailer: " + strings.Repeat("a,", 5000) + "\r\n\r\n0\r\n\r\n", false},
		} {
			c := connect()
			if encrypted {
				c = tls.Client(c, &tls.Config{InsecureSkipVerify: true, DynamicRecordSizingDisabled: true})
			}
			go fmt.Fprint(c, tt.sent+last)
			answers, _ := io.ReadAll(c)
			asked := strings.Count(tt.sent+last, start)
			answered := strings.Count(string(answers), "404 Not Found")
			if (answered == asked) != tt.served {
				t.Errorf("%s, TLS %v: %d of %d requests were served", name, encrypted, answered, asked)
			}
		}
	}
}

func TestListenerRefusesAHugeHandshake(t *testing.T) {
	t.Parallel()
	config := &tls.Config{InsecureSkipVerify: true, ServerName: strings.Repeat("a", 2*tlsRation)}
	if tls.Client(startListener(t, true)(), config).Handshake() == nil {
		t.Error("it has succeeded")
	}
}

func TestPlainRequestIsToldToUseHTTPS(t *testing.T) {
	t.Parallel()
	c := startListener(t, true)()
	fmt.Fprint(c, "GET / HTTP/1.0\r\n\r\n")
	if answer, _ := io.ReadAll(c); string(answer) != useHTTPS {
		t.Errorf("got %q", answer)
	}
}
