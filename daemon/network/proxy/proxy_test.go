package proxy

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func fromMap(env map[string]string) Dialer {
	return FromEnvironment(func(name string) string { return env[name] })
}

func TestLocalAddressesAreDialedDirectly(t *testing.T) {
	t.Parallel()
	d := fromMap(map[string]string{"all_proxy": "socks5://proxy", "NO_PROXY": ".example.net,203.0.113.128/25"})
	for _, host := range strings.Fields(`127.0.0.1 192.168.1.5 10.1.2.3 169.254.1.1 100.101.2.3 [fd00::1] [fe80::1%eth0]
		[::ffff:10.0.0.1] nas nas.local NAS.home.arpa. nas.example.net 203.0.113.200`) {
		if d.appliesTo(host + ":7417") {
			t.Errorf("%s goes through the proxy", host)
		}
	}
	for _, host := range []string{"203.0.113.1", "[2001:db8::1]", "relay.example.org"} {
		if !d.appliesTo(host + ":443") {
			t.Errorf("%s is dialed directly", host)
		}
	}
}

func TestAddress(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"": "other:80", "proxy:3128": "proxy:3128", "https://ann:secret@proxy/": "proxy:443", "socks5h://[::1]": "[::1]:1080",
		"socks4://ann:secret@proxy": "", "http://ann:secret%@proxy": "",
	} {
		got, err := fromMap(map[string]string{"HTTPS_PROXY": value, "ALL_PROXY": "other"}).Address()
		if got != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v", value, got, err)
		}
		if err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("the error has the password: %v", err)
		}
	}
}

func TestTunnelWithPassword(t *testing.T) {
	t.Parallel()
	const target = "relay.example.org:443"
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host != target || r.Header.Get("Proxy-Authorization") != "Basic YW5uOnNlY3JldA==" {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		c, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
		_, _ = io.CopyN(c, c, 4)
	}))
	defer echo.Close()

	_, err := Dialer{proxy: "ann:wrong@" + echo.Listener.Addr().String()}.tunnel(t.Context(), target)
	if err == nil || !strings.Contains(err.Error(), "407") || strings.Contains(err.Error(), "wrong") {
		t.Errorf("with a wrong password: %v", err)
	}
	c, err := Dialer{proxy: "ann:secret@" + echo.Listener.Addr().String()}.tunnel(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, _ = io.WriteString(c, "ping")
	if got, err := io.ReadAll(c); string(got) != "ping" {
		t.Errorf("read %q, %v", got, err)
	}
}

func TestAlertOfTheProxyIsHidden(t *testing.T) {
	t.Parallel()
	near, far := net.Pipe()
	defer near.Close()
	badCertificateAlert := []byte{21, 3, 3, 0, 2, 2, 42}
	go func() { _, _ = io.Copy(io.Discard, far) }()
	go func() { _, _ = far.Write(badCertificateAlert) }()
	c := abruptConn{tls.Client(near, &tls.Config{ServerName: "proxy"})}
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the transport reads %v", err)
	}
}
