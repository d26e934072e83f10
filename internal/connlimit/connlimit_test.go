package connlimit_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

const limit = 16

// connFrom is a connection with another peer's address.
type connFrom struct {
	net.Conn
	peer netip.Addr
}

func (c connFrom) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.peer, 1))
}

// visitor has an address that ends in host, and no credential if that is empty.
type visitor struct {
	credential string
	host       byte
}

func (v visitor) connect(t *testing.T, l *connlimit.Limiter) (context.Context, net.Conn) {
	pipe, _ := net.Pipe()
	conn := connFrom{pipe, netip.AddrFrom4([4]byte{192, 0, 2, v.host})}
	ctx := l.Accept(t.Context(), conn)
	if v.credential != "" {
		connlimit.Keep(ctx, connlimit.Holder{Credential: v.credential, From: connlimit.ClientAt(conn.peer)})
	}
	return ctx, conn
}

func TestWhoeverHasTheMostMakesWay(t *testing.T) {
	for name, tt := range map[string]struct {
		victim   visitor
		attacker func(i byte) visitor
	}{
		"a stranger elsewhere":      {visitor{"", 0}, func(byte) visitor { return visitor{"", 1} }},
		"a stranger next door":      {visitor{"a", 0}, func(byte) visitor { return visitor{"", 0} }},
		"strangers everywhere":      {visitor{"a", 0}, func(i byte) visitor { return visitor{"", i} }},
		"a holder next door":        {visitor{"a", 0}, func(byte) visitor { return visitor{"b", 0} }},
		"a holder everywhere":       {visitor{"a", 0}, func(i byte) visitor { return visitor{"b", i} }},
		"a holder and a newcomer":   {visitor{"", 0}, func(i byte) visitor { return visitor{"b", i} }},
		"a holder of the same link": {visitor{"a", 0}, func(byte) visitor { return visitor{"a", 1} }},
	} {
		l := connlimit.New(limit, limit)
		var all, victims []context.Context
		for i := range byte(200) {
			if i%70 == 0 {
				ctx, _ := tt.victim.connect(t, l)
				victims = append(victims, ctx)
			}
			ctx, _ := tt.attacker(i).connect(t, l)
			all = append(all, ctx)
		}
		if got := countOpen(victims); got != len(victims) {
			t.Errorf("%s: the victim has %d of %d connections left", name, got, len(victims))
		}
		want := limit
		if isHeld := tt.victim.credential != ""; isHeld != (tt.attacker(0).credential != "") {
			want += len(victims) // They count against the other limit.
		}
		if got := countOpen(all) + countOpen(victims); got != want {
			t.Errorf("%s: %d connections are open", name, got)
		}
	}
}

func countOpen(all []context.Context) (n int) {
	for _, ctx := range all {
		if ctx.Err() == nil {
			n++
		}
	}
	return n
}

func TestAnEndedCredentialClosesOnlyItsRunningRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := connlimit.New(limit, limit)
		var ended atomic.Bool
		holder := connlimit.Holder{Credential: "a", HasEnded: ended.Load}
		running, _ := visitor{}.connect(t, l)
		connlimit.Keep(running, holder)
		reused, conn := visitor{}.connect(t, l) // A proxy sends the requests of many on one connection.
		connlimit.Keep(reused, holder)
		l.Track(conn, http.StateIdle)

		time.Sleep(time.Minute)
		if running.Err() != nil {
			t.Error("a valid request was ended")
		}
		ended.Store(true)
		time.Sleep(time.Minute)
		if running.Err() == nil || reused.Err() != nil {
			t.Errorf("the running request has %v, and the finished one %v", running.Err(), reused.Err())
		}
	})
}

func connectFrom(t *testing.T, l *connlimit.Limiter, address string) context.Context {
	pipe, _ := net.Pipe()
	return l.Accept(t.Context(), connFrom{pipe, netip.MustParseAddr(address)})
}

func TestABrowserOutlastsIdleStrangers(t *testing.T) {
	l := connlimit.New(limit, limit)
	for i := range limit {
		connectFrom(t, l, fmt.Sprintf("198.51.100.%d", i))
	}
	var browser []context.Context
	for range 6 {
		browser = append(browser, connectFrom(t, l, "192.0.2.1"))
	}
	if got := countOpen(browser); got != len(browser) {
		t.Errorf("the browser has %d connections left", got)
	}
}

func TestAnIPv6SiteIsOneStranger(t *testing.T) {
	l := connlimit.New(limit, limit)
	victim := connectFrom(t, l, "2001:db8:1::1")
	for i := range 256 {
		connectFrom(t, l, fmt.Sprintf("2001:db8:2:%x::1", i))
	}
	if victim.Err() != nil {
		t.Error("the flood has closed the connection of another site")
	}
}
