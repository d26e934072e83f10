package gateway_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func wantClosed(t *testing.T, address string) {
	t.Helper()
	if conn, err := net.Dial("tcp", address); err == nil {
		conn.Close()
		t.Errorf("%s is still open", address)
	}
}

// ownCertificate returns a request for the files that renewCertificate writes.
func (m *machine) ownCertificate() api.PublicOnRequest {
	return api.PublicOnRequest{
		Host: m.address, Listen: m.address, Cert: filepath.Join(m.home, "cert.pem"), Key: filepath.Join(m.home, "key.pem"),
	}
}

func (m *machine) publicOn(r api.PublicOnRequest) api.PublicStatus {
	m.t.Helper()
	site, err := api.OpPublicOn.Call(m.ctx, m.api, r)
	must(m.t, err)
	return site
}

func TestEachWayReplacesTheOneBefore(t *testing.T) {
	t.Parallel()
	m := newMachine(t).start("")
	if site := m.status().Node.Public; site.Mode != api.PublicProxy || site.URL != "http://"+m.address {
		t.Errorf("the former setting shows as %+v", site)
	}

	// The certificate takes over the port of the former setting.
	m.renewCertificate(time.Now().Add(-time.Hour))
	if site := m.publicOn(m.ownCertificate()); site.Mode != api.PublicCertificate || site.URL != "https://"+m.address {
		t.Errorf("got %+v", site)
	}
	l := m.writer()
	l.want(http.StatusCreated, "PUT", "a", "a")
	m.renewCertificate(time.Now())
	l.want(http.StatusOK, "GET", "a", "")
	m.stop()
	m.resume()
	m.settle()
	l.want(http.StatusOK, "GET", "a", "")

	behind := freeAddress(t)
	proxy := httptest.NewTLSServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: behind})
		r.Out.Header["X-Forwarded-For"] = r.In.Header["Pretended-Client"]
	}})
	defer proxy.Close()
	m.publicOn(api.PublicOnRequest{Host: proxy.URL, Proxy: "localhost", Listen: behind})
	wantClosed(t, m.address)
	m.http = proxy.Client()
	l = m.login(api.ShareAddRequest{Name: "tablet", Write: true})
	l.want(http.StatusCreated, "MOVE", "a", "", "Destination: "+proxy.URL+"/dav/b")
	l.Password = "wrong"
	for i := range 25 { // more than one client may guess
		l.want(http.StatusUnauthorized, "GET", "", "", fmt.Sprintf("Pretended-Client: 192.0.2.%d", i))
	}

	lan := m.publicOn(api.PublicOnRequest{LAN: true})
	wantClosed(t, behind)
	m.renewCertificate(time.Now())
	m.publicOn(m.ownCertificate())
	if response, err := http.Get(strings.Replace(lan.URL, "https", "http", 1)); err == nil {
		response.Body.Close()
		t.Errorf("the sync port still leads to %s", response.Request.URL)
	} else if strings.Contains(err.Error(), "certificate") {
		t.Errorf("the sync port still has a site: %v", err)
	}

	_, err := api.OpPublicOff.Call(m.ctx, m.api, api.PublicOffRequest{})
	must(t, err)
	wantClosed(t, m.address)
	m.stop()
	m.resume()
	if public := m.status().Node.Public; public != nil {
		t.Errorf("after a restart: %+v", public)
	}
}

func TestBadInputChangesNothing(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.renewCertificate(time.Now())
	otherKey := filepath.Join(m.home, "other.pem")
	must(t, os.Rename(filepath.Join(m.home, "key.pem"), otherKey))
	m.renewCertificate(time.Now())
	l := m.start("").writer()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer taken.Close()
	settings := filepath.Join(m.home, "config.toml")
	before, err := os.ReadFile(settings)
	must(t, err)

	refused := func(want string, r api.PublicOnRequest) {
		t.Helper()
		if _, err := api.OpPublicOn.Call(m.ctx, m.api, r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		l.want(http.StatusMultiStatus, "PROPFIND", "", "", "Depth: 0")
	}
	for want, spoil := range map[string]func(*api.PublicOnRequest){
		"missing.pem":           func(r *api.PublicOnRequest) { r.Key = filepath.Join(m.home, "missing.pem") },
		"does not match":        func(r *api.PublicOnRequest) { r.Key = otherKey },
		"give both":             func(r *api.PublicOnRequest) { r.Key = "" },
		"full paths":            func(r *api.PublicOnRequest) { r.Key = "key.pem" },
		"not for other.example": func(r *api.PublicOnRequest) { r.Host = "other.example" },
		"without a path":        func(r *api.PublicOnRequest) { r.Host += "/files" },
		"on that port":          func(r *api.PublicOnRequest) { r.Listen = taken.Addr().String() },
		"use HOST:PORT":         func(r *api.PublicOnRequest) { r.Listen = "7420" },
		"proxy's IP address":    func(r *api.PublicOnRequest) { r.Proxy = "nginx" },
		"certificate authority": func(r *api.PublicOnRequest) { r.AgreeTOS = true },
	} {
		r := m.ownCertificate()
		spoil(&r)
		refused(want, r)
	}
	if after, err := os.ReadFile(settings); err != nil || string(after) != string(before) {
		t.Errorf("the settings are now %q, %v", after, err)
	}

	// This fails only after the port has been taken from the earlier listener.
	must(t, os.WriteFile(settings, []byte("[broken"), 0o600))
	refused("config.toml", m.ownCertificate())
}
