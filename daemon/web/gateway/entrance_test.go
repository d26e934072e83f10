package gateway_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestSyncPortServesBesideTheListener(t *testing.T) {
	t.Parallel()
	// Only the settings can add a listener to a site on the sync port.
	m := newMachine(t).start("")
	site, err := api.OpPublicOn.Call(m.ctx, m.api, api.PublicOnRequest{LAN: true})
	must(t, err)
	m.stop()
	m.run("webdav_proxy = '127.0.0.0/8'")
	m.settle()
	trusting := &tls.Config{InsecureSkipVerify: true}
	m.http.Transport.(*http.Transport).TLSClientConfig = trusting
	atListener := m.writer()
	atListener.URL = "http://" + m.address + "/dav/"
	if both := m.status().Node.Public; both.URL != site.URL || both.Listen != m.address {
		t.Errorf("got %+v", both)
	}
	atPort := m.login(api.ShareAddRequest{Name: "tablet", Write: true})
	if !strings.HasPrefix(atPort.URL, site.URL+"/") {
		t.Fatalf("the login is at %s, and the site at %s", atPort.URL, site.URL)
	}
	atPort.want(http.StatusCreated, "PUT", "a.txt", "hello")
	m.wantFile("a.txt", "hello")

	intruder := atPort
	intruder.URL = site.URL
	intruder.want(http.StatusNotFound, "POST", "/api/v1/status", "{}")

	// Not even the listener's proxy can name a client here, and the listener does not count these guesses.
	intruder.URL, intruder.Password = atPort.URL, "wrong"
	for i := range 20 {
		intruder.want(http.StatusUnauthorized, "GET", "", "", fmt.Sprintf("X-Forwarded-For: 192.0.2.%d", i))
	}
	intruder.want(http.StatusTooManyRequests, "GET", "", "", "X-Forwarded-For: 192.0.2.99")
	intruder.URL = atListener.URL
	intruder.want(http.StatusUnauthorized, "GET", "", "")

	atListener.want(http.StatusOK, "GET", "a.txt", "")

	address := strings.TrimPrefix(site.URL, "https://")
	open, err := tls.Dial("tcp", address, trusting)
	must(t, err)
	defer open.Close()
	_, err = api.OpPublicOff.Call(m.ctx, m.api, api.PublicOffRequest{})
	must(t, err)
	io.WriteString(open, "GET / HTTP/1.0\r\n\r\n")
	if text, _ := io.ReadAll(open); len(text) > 0 {
		t.Errorf("an open connection is still answered: %q", text)
	}
	if _, err := tls.Dial("tcp", address, trusting); err == nil {
		t.Error("a new connection is still accepted")
	}
	wantClosed(t, m.address)
}
