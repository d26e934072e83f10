package ui

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home/spool"
	"github.com/lockstep-sync/lockstep/internal/selfsigned"
)

// networkServer is a Server for the local network, on a loopback port.
type networkServer struct {
	*Server
	t       *testing.T
	code    string
	logFile string
}

func startOnNetwork(t *testing.T, home string) networkServer {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	t.Cleanup(func() { log.Close() })
	o := Options{
		Listen: "127.0.0.1:0", Log: slog.New(slog.NewTextHandler(log, nil)), Uploads: spool.Dir{Path: t.TempDir()},
		TokenFile: filepath.Join(home, "token"), CertificateFile: filepath.Join(home, "certificate"),
		OnNetwork: true,
	}
	s, err := Listen(o)
	must(t, err)
	go s.Run(t.Context())
	welcome, err := s.Welcome()
	must(t, err)
	_, code, _ := strings.Cut(welcome.URL, "#code=")
	return networkServer{Server: s, t: t, code: code, logFile: log.Name()}
}

// send posts body to an operation. headers has names and values in turn.
func (s networkServer) send(scheme, operation, body string, headers ...string) (_ *http.Response, token string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), clientTimeout/2) // before idle strangers time out
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, "POST", scheme+"://"+s.Address()+apiPrefix+operation, strings.NewReader(body))
	must(s.t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	response, err := transport.RoundTrip(r)
	must(s.t, err)
	defer response.Body.Close()
	var answer loginResponse
	_ = json.NewDecoder(response.Body).Decode(&answer)
	return response, answer.Token
}

func (s networkServer) signIn(code string) (token string) {
	s.t.Helper()
	_, token = s.send("https", "login", `{"code":"`+code+`"}`)
	return token
}

func (s networkServer) accepts(token string) bool {
	s.t.Helper()
	response, _ := s.send("https", "volume", "{}", "Authorization", "Bearer "+token)
	return response.StatusCode == http.StatusOK
}

func TestNetworkRefusesRequestsFromElsewhere(t *testing.T) {
	s := startOnNetwork(t, t.TempDir())
	for header, want := range map[string]int{
		"Host: 192.168.1.2:7419":            http.StatusOK,
		"Host: [fd00::2]:7419":              http.StatusOK,
		"Host: NAS.local:7419":              http.StatusOK,
		"Host: nas":                         http.StatusOK,
		"Origin: https://" + s.Address():    http.StatusOK,
		"Host: files.example.org:7419":      http.StatusForbidden,
		"Host: nas.local.example.org":       http.StatusForbidden,
		"Host: 192.168.1.2.example.org":     http.StatusForbidden,
		"Host: 8.8.8.8:7419":                http.StatusForbidden,
		"X-Forwarded-For: 192.168.1.3":      http.StatusForbidden,
		"X-Real-IP: 192.168.1.3":            http.StatusForbidden,
		"Forwarded: for=192.168.1.3":        http.StatusForbidden,
		"Origin: https://127.0.0.1:7417":    http.StatusForbidden,
		"Origin: http://" + s.Address():     http.StatusForbidden,
		"Origin: null":                      http.StatusForbidden,
		"Sec-Fetch-Site: same-site":         http.StatusForbidden,
		"X: " + strings.Repeat("x", 22<<10): http.StatusRequestHeaderFieldsTooLarge,
	} {
		name, value, _ := strings.Cut(header, ": ")
		if response, _ := s.send("https", "site", "{}", name, value); response.StatusCode != want {
			t.Errorf("%.40s: got status %d, want %d", header, response.StatusCode, want)
		}
	}
}

func TestPlainHTTPOnlyLeadsToHTTPS(t *testing.T) {
	s := startOnNetwork(t, t.TempDir())
	response, token := s.send("http", "login", `{"code":"`+s.code+`"}`)
	if got := response.Header.Get("Location"); got != "https://"+s.Address()+"/" || token != "" {
		t.Errorf("got the location %q and the token %q", got, token)
	}
	if response, _ := s.send("http", "site", "{}", "Host", "example.org"); response.StatusCode != http.StatusForbidden {
		t.Errorf("another host gets status %d", response.StatusCode)
	}
}

// Owners' bookmarks, scripts and proxies depend on this.
func TestAnyAddressStaysPlainHTTP(t *testing.T) {
	s, err := Listen(Options{
		Listen: "0.0.0.0:0", Log: slog.New(slog.DiscardHandler), Uploads: spool.Dir{Path: t.TempDir()},
		CertificateFile: filepath.Join(t.TempDir(), "certificate"),
	})
	must(t, err)
	go s.Run(t.Context())
	r, err := http.NewRequestWithContext(t.Context(), "GET", fmt.Sprintf("http://127.0.0.1:%d/", s.addr.Port), nil)
	must(t, err)
	r.Host = "100.100.1.2:7418"
	r.Header.Set("X-Forwarded-For", "100.90.1.3")
	response, err := http.DefaultTransport.RoundTrip(r)
	must(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("got status %d", response.StatusCode)
	}
}

func TestLocalNetwork(t *testing.T) {
	network := localNetwork{expiry: time.Now().Add(time.Hour)}
	for _, subnet := range []string{"2001:db8:1::5/64", "198.51.100.2/24", "2002:c633:6402::1/16"} {
		network.subnets = append(network.subnets, netip.MustParsePrefix(subnet))
	}
	for address, want := range map[string]bool{
		"10.1.2.3": true, "::ffff:192.168.1.2": true, "fe80::1%eth0": true, "::1": true, "2001:db8:1::9": true,
		"2001:db8:2::9": false, "203.0.113.1": false, "::ffff:203.0.113.1": false,
		"100.64.0.1":        true,  // Tailscale
		"198.51.100.9":      false, // another customer of the provider
		"2002:cb00:7101::1": false, // anyone, through 6to4
	} {
		if got := network.contains(netip.MustParseAddr(address)); got != want {
			t.Errorf("contains(%s) = %v", address, got)
		}
	}
}

func TestRestartEndsTheLinkButNoSignIn(t *testing.T) {
	home := t.TempDir()
	first := startOnNetwork(t, home)
	second := startOnNetwork(t, home)
	if second.signIn(first.code) != "" {
		t.Error("the link of an earlier start works")
	}
	token := second.signIn(second.code)
	if second.signIn(second.code) != "" {
		t.Error("the link works twice")
	}

	third := startOnNetwork(t, home)
	if !third.accepts(token) {
		t.Error("a restart has signed the browser out")
	}
	response, newToken := third.send("https", "sign-out-others", "{}", "Authorization", "Bearer "+token)
	if selfsigned.Fingerprint(response.TLS.PeerCertificates[0]) != first.fingerprint {
		t.Error("a restart has changed the certificate")
	}
	if third.accepts(token) || third.signIn(third.code) != "" || !third.accepts(newToken) {
		t.Error("after signing out the others, only the new token must work")
	}
}

func TestSignedOutBrowserCannotFinishARequest(t *testing.T) {
	s := startOnNetwork(t, t.TempDir())
	stolen := s.signIn(s.code)
	thief, err := tls.Dial("tcp", s.Address(), &tls.Config{InsecureSkipVerify: true})
	must(t, err)
	defer thief.Close()
	fmt.Fprintf(thief, "POST %ssign-out-others HTTP/1.1\r\nHost: nas\r\nAuthorization: Bearer %s\r\n"+
		"Expect: 100-continue\r\nContent-Length: 2\r\n\r\n", apiPrefix, stolen)
	answers := bufio.NewReader(thief)
	nextStatus := func() int {
		response, err := http.ReadResponse(answers, nil)
		must(t, err)
		defer response.Body.Close()
		return response.StatusCode
	}
	if status := nextStatus(); status != http.StatusContinue {
		t.Fatalf("the request was not admitted: status %d", status)
	}

	_, token := s.send("https", "sign-out-others", "{}", "Authorization", "Bearer "+stolen)
	fmt.Fprint(thief, "{}")
	if nextStatus() == http.StatusOK || !s.accepts(token) {
		t.Error("the browser that was signed out has taken the new token")
	}
}

func TestStrangersOnTheNetworkNeitherLockOutNorLog(t *testing.T) {
	s := startOnNetwork(t, t.TempDir())
	openings := []string{"", "\x16", "\x16\x03\x01\x00\x01x", "GET / HT", "nonsense\r\n\r\n"}
	for i := range 3 * maxConnections {
		conn, err := net.Dial("tcp", s.Address())
		must(t, err)
		defer conn.Close()
		_, _ = io.WriteString(conn, openings[i%len(openings)]) // It may have been dropped already.
	}
	for _, guess := range []string{"", strings.ToLower(s.code), s.code[1:]} {
		if s.signIn(guess) != "" {
			t.Errorf("the code %q works", guess)
		}
	}
	if response, _ := s.send("https", "sign-out-others", "{}"); response.StatusCode != http.StatusUnauthorized {
		t.Errorf("signing out the others without the token gets status %d", response.StatusCode)
	}
	if s.signIn(s.code) == "" {
		t.Error("the owner cannot sign in")
	}
	if log, err := os.ReadFile(s.logFile); err != nil || len(log) > 0 {
		t.Errorf("the log has %q (%v)", log, err)
	}
}

func TestOnlyVolumesOutlastAContainer(t *testing.T) {
	const mounts = `1 0 0:1 / / rw - overlay overlay rw
2 1 8:1 /volume1/files /files rw shared:1 - btrfs /dev/sda1 rw
3 2 0:2 / /files/scratch rw - tmpfs tmpfs rw
4 1 8:2 / /usb\040disk rw - ext4 /dev/sdb1 rw
`
	for path, want := range map[string]bool{
		"/files": true, "/files/photos": true, "/usb disk/backup": true,
		"/": false, "/files2": false, "/files/scratch/a": false, "/usb": false,
	} {
		if got := isOnVolume(mounts, path); got != want {
			t.Errorf("isOnVolume(%q) = %v", path, got)
		}
	}
}
