package portmap

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// These tests open no socket. They cover answers that miniupnpd never gives, and the passing of hours.
// The tests against miniupnpd are in internal/test/e2e.

var (
	home     = route{local: netip.MustParseAddr("192.168.1.2"), gateway: netip.MustParseAddr("192.168.1.1")}
	location = &url.URL{Scheme: "http", Host: "192.168.1.1:5000", Path: "/root.xml"}
)

func description(controlURL string) string {
	return `<root><device><serviceList><service><serviceType>` + connectionServices[1] + `</serviceType><controlURL>` +
		controlURL + `</controlURL></service></serviceList></device></root>`
}

// oddRouter gives scripted UPnP answers.
type oddRouter struct {
	t             *testing.T
	description   string
	redirect      string
	ip            string
	onlyPermanent bool
	entry         string // more fields of a mapping

	mu     sync.Mutex
	off    bool
	lease  string // of the mapping; empty if there is none
	writes int
}

func newOddRouter(t *testing.T) *oddRouter {
	return &oddRouter{t: t, description: description("/control"), ip: "203.0.113.7"}
}

var leaseArgument = regexp.MustCompile(`<NewLeaseDuration>(\d+)`)

func (o *oddRouter) RoundTrip(r *http.Request) (*http.Response, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r.URL.Host != location.Host {
		o.t.Errorf("a request went to %s", r.URL)
	}
	if o.off {
		return nil, io.ErrUnexpectedEOF
	}
	w := httptest.NewRecorder()
	switch {
	case o.redirect != "":
		http.Redirect(w, r, o.redirect, http.StatusFound)
	case r.Method == http.MethodGet:
		fmt.Fprint(w, o.description)
	default:
		request, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, `<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/"><s:Body>%s</s:Body></s:Envelope>`, o.answer(string(request)))
	}
	return w.Result(), nil
}

func (o *oddRouter) answer(request string) string {
	const fault = "<s:Fault><detail><UPnPError><errorCode>%d</errorCode></UPnPError></detail></s:Fault>"
	switch {
	case strings.Contains(request, "GetExternalIPAddress"):
		return "<r><NewExternalIPAddress>" + o.ip + "</NewExternalIPAddress></r>"
	case strings.Contains(request, "AddPortMapping"):
		lease := leaseArgument.FindStringSubmatch(request)[1]
		if o.onlyPermanent && lease != "0" {
			return fmt.Sprintf(fault, upnpOnlyPermanent)
		}
		o.lease = lease
		o.writes++
	case strings.Contains(request, "DeletePortMapping"):
		o.lease = ""
	case o.lease == "":
		return fmt.Sprintf(fault, 714)
	}
	return "<r><NewInternalClient>192.168.1.2</NewInternalClient><NewInternalPort>7417</NewInternalPort>" + o.entry + "</r>"
}

// after lets time pass, and then calls f with the router locked.
func (o *oddRouter) after(d time.Duration, f func()) {
	time.Sleep(d)
	synctest.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	f()
}

// start runs a Mapper behind o until stop is called, and waits for its first attempt.
func (o *oddRouter) start(listen string) (m *Mapper, stop func()) {
	m = New(Options{
		Enabled: true, Self: id.Node{1}, Listen: netip.MustParseAddrPort(listen), Book: addrbook.New(),
		Changed: func() {}, Log: slog.New(slog.DiscardHandler),
	})
	m.findRoute = func() (route, error) { return home, nil }
	m.findRouters = []func(context.Context, route, uint16) (router, error){
		func(ctx context.Context, way route, port uint16) (router, error) {
			return openUPnP(ctx, gatewayOnly{way.gateway, o}, location, netip.AddrPortFrom(way.local, port))
		},
	}
	ctx, cancel := context.WithCancel(o.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = m.Run(ctx) })
	synctest.Wait()
	return m, func() {
		cancel()
		wg.Wait()
	}
}

func check(t *testing.T, m *Mapper, cause reason.Code, announced bool) {
	t.Helper()
	st := m.Status()
	addresses := m.opts.Book.Lookup(m.opts.Self)
	if st.Cause.Code != cause || slices.Contains(addresses, st.Address) != announced || (len(addresses) > 0) != announced {
		t.Errorf("got %+v with addresses %v, want %s (announced: %v)", st, addresses, cause, announced)
	}
}

func TestPermanentLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOddRouter(t)
		o.onlyPermanent = true
		m, stop := o.start("[::]:7417")
		check(t, m, reason.PortMapped.Code(), true)
		stop()
		if o.writes != 1 || o.lease != "" {
			t.Errorf("%d mappings were added, and one with the lease %q remains", o.writes, o.lease)
		}
	})
}

func TestRenewalAndExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOddRouter(t)
		m, stop := o.start("0.0.0.0:7417")
		defer stop()
		o.after(leaseTime-time.Minute, func() {
			if o.writes != 2 {
				t.Errorf("the mapping was written %d times within its lease, want 2", o.writes)
			}
			o.off = true
		})
		o.after(leaseTime/4, func() { check(t, m, reason.RouterSilent.Code(), true) })
		o.after(leaseTime, func() {
			check(t, m, reason.RouterSilent.Code(), false)
			o.off = false
		})
		o.after(maxInterval, func() {
			check(t, m, reason.PortMapped.Code(), true)
			o.ip = "100.64.0.9"
		})
		o.after(maxInterval, func() { check(t, m, reason.CarrierNAT.Code(), false) })
	})
}

func TestUselessAnswers(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*oddRouter)
		want   reason.Code
	}{
		"carrier-grade NAT": {func(o *oddRouter) { o.ip = "100.127.0.1" }, reason.CarrierNAT.Code()},
		"double NAT":        {func(o *oddRouter) { o.ip = "192.168.0.2" }, reason.DoubleNAT.Code()},
		"no address":        {func(o *oddRouter) { o.ip = "" }, reason.RouterNotPublic.Code()},
		"loopback":          {func(o *oddRouter) { o.ip = "127.0.0.1" }, reason.RouterNotPublic.Code()},
		"multicast":         {func(o *oddRouter) { o.ip = "224.0.0.1" }, reason.RouterNotPublic.Code()},
		"host name":         {func(o *oddRouter) { o.ip = "evil.example" }, reason.RouterNotPublic.Code()},
		"redirect":          {func(o *oddRouter) { o.redirect = "http://127.0.0.1:7418/" }, reason.RouterSilent.Code()},
		"foreign control":   {func(o *oddRouter) { o.description = description("http://127.0.0.1:7418/") }, reason.RouterSilent.Code()},
		"huge description":  {func(o *oddRouter) { o.description = strings.Repeat(" ", maxAnswer) + o.description }, reason.RouterSilent.Code()},
		"no service":        {func(o *oddRouter) { o.description = "<root/>" }, reason.RouterSilent.Code()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOddRouter(t)
				tt.change(o)
				m, stop := o.start("0.0.0.0:7417")
				check(t, m, tt.want, false)
				stop()
				if o.writes > 0 {
					t.Error("a port was mapped")
				}
			})
		})
	}
}

func TestListeningElsewhere(t *testing.T) {
	for _, listen := range []string{"127.0.0.1:7417", "10.8.0.2:7417"} {
		synctest.Test(t, func(t *testing.T) {
			m, stop := newOddRouter(t).start(listen)
			defer stop()
			check(t, m, reason.MappingWrongInterface.Code(), false)
		})
	}
}

func TestAdvice(t *testing.T) {
	private := []string{"192.168.1.2:7417", "100.100.1.1:7417", "[2001:db8::1]:7417", "nas:7417", "nas.local:7417"}
	failed := &api.PortMapping{State: api.MappingFailed, Cause: reason.CarrierNAT("")}
	for _, tt := range []struct {
		mapping   *api.PortMapping
		listen    string
		addresses []string
		want      *reason.Reason
	}{
		{nil, "[::]:7417", private, reason.NoPublicAddress()},
		{nil, "127.0.0.1:7417", private, nil},
		{nil, "[::]:7417", []string{"192.168.1.2:7417", "203.0.113.7:7417"}, nil},
		{nil, "[::]:7417", []string{"nas.example.org:7417"}, nil},
		{failed, "[::]:7417", private, failed.Cause},
		{failed, "[::]:7417", []string{"203.0.113.7:7417"}, nil},
	} {
		if got := Advice(tt.mapping, tt.listen, tt.addresses); got.String() != tt.want.String() {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}

func FuzzSearchAnswer(f *testing.F) {
	for _, u := range []string{location.String(), "http://127.0.0.1/", "http://192.168.1.1@evil.example/", "/root.xml"} {
		f.Add([]byte("HTTP/1.1 200 OK\r\nST: " + gatewayDevice + "1\r\nLOCATION: " + u + "\r\n\r\n"))
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		if u, err := parseSearchAnswer(packet, home.gateway); err == nil && u.Hostname() != "192.168.1.1" {
			t.Errorf("accepted %s", u)
		}
	})
}

func FuzzDescription(f *testing.F) {
	f.Add(description("/control"))
	f.Fuzz(func(t *testing.T, text string) {
		services, err := decodeServices(strings.NewReader(text), location)
		if len(services) > maxServices || (len(services) == 0) != (err != nil) {
			t.Errorf("got %d services and %v", len(services), err)
		}
	})
}
