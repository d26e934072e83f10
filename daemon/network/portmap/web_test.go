package portmap

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// strictRouter has one mapping for the internal port, as RFC 6886 demands and miniupnpd does not.
type strictRouter struct {
	taken atomic.Bool // WebPort is another device's
	port  atomic.Uint32
}

func (*strictRouter) protocol() string { return api.ProtocolNATPMP }

func (*strictRouter) externalIP(context.Context) (netip.Addr, error) {
	return netip.MustParseAddr("203.0.113.7"), nil
}

func (r *strictRouter) add(_ context.Context, port uint16) (uint16, time.Duration, error) {
	if port == WebPort && r.taken.Load() {
		port++
	}
	r.port.CompareAndSwap(0, uint32(port))
	return uint16(r.port.Load()), leaseTime, nil
}

func (r *strictRouter) remove(context.Context, uint16) error {
	r.port.Store(0)
	return nil
}

func TestWebPortWithOneMapping(t *testing.T) {
	for _, enabled := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r, ctx := &strictRouter{}, t.Context()
			m := New(Options{
				Enabled: enabled, Self: id.Node{1}, Listen: netip.MustParseAddrPort("[::]:7417"), Book: addrbook.New(),
				Changed: func() {}, Log: slog.New(slog.DiscardHandler),
			})
			m.findRoute = func() (route, error) { return home, nil }
			m.findRouters = []func(context.Context, route, uint16) (router, error){
				func(context.Context, route, uint16) (router, error) { return r, nil },
			}
			go m.Run(ctx)
			synctest.Wait()
			usual := r.port.Load()
			expect := func(when string, port uint32) {
				t.Helper()
				synctest.Wait()
				cause := m.Survey(ctx).Mapping
				if got := r.port.Load(); got != port || cause.Is(reason.PortMapped) != (port == WebPort) {
					t.Errorf("%s: port %d is mapped (%v), want %d", when, got, cause, port)
				}
				if enabled && uint32(netip.MustParseAddrPort(m.Status().Address).Port()) != port {
					t.Errorf("%s: %s is announced", when, m.Status().Address)
				}
			}

			r.taken.Store(true)
			m.MapWeb(ctx, true)
			expect("taken", usual)
			r.taken.Store(false)
			time.Sleep(refusalPause + maxInterval)
			expect("free again", WebPort)
			r.port.Store(0)
			time.Sleep(maxInterval)
			expect("after the router's restart", WebPort)
			m.MapWeb(ctx, false)
			expect("released", usual)
		})
	}
}

func TestManualForwardIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOddRouter(t)
		o.lease = "0"
		o.entry = "<NewPortMappingDescription>NAS</NewPortMappingDescription><NewLeaseDuration>0</NewLeaseDuration>"
		m, stop := o.start("[::]:7417")
		m.MapWeb(t.Context(), true)
		m.MapWeb(t.Context(), false)
		stop()
		if o.writes != 0 || o.lease != "0" {
			t.Errorf("the rule was written %d times, and has the lease %q", o.writes, o.lease)
		}
	})
}
