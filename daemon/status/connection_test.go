package status

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

func TestConnectionCause(t *testing.T) {
	for want, err := range map[reason.Code]error{
		reason.PortClosed.Code():       &net.OpError{Err: syscall.ECONNREFUSED},
		reason.NoRoute.Code():          &net.OpError{Err: syscall.EHOSTUNREACH},
		reason.NameNotResolved.Code():  &net.OpError{Err: &net.DNSError{IsTimeout: true}},
		reason.NoResponse.Code():       context.DeadlineExceeded,
		reason.ConnectionClosed.Code(): io.EOF,
		reason.NotAtRelay.Code():       transport.ErrNotAtRelay,
		reason.OwnAddress.Code():       errors.Join(transport.ErrOwnAddress, transport.ErrWrongKey),
		reason.WrongNode.Code():        transport.ErrWrongKey,
		reason.Incompatible.Code():     &net.OpError{Op: "remote error", Err: errors.New("tls: no application protocol")},
		reason.NotRecognized.Code():    transport.ErrRefused,
		reason.Other.Code():            errors.New("unusual"),
	} {
		if got := connectionCause(fmt.Errorf("connect: %w", err)); got.Code != want {
			t.Errorf("%v: got %s, want %s", err, got.Code, want)
		}
	}
}

func TestConnectionLogReportsLastingChangesOnce(t *testing.T) {
	var out strings.Builder
	l := NewConnectionLog(nil, nil, slog.New(slog.NewTextHandler(&out, nil)))
	now := time.Now()
	// Each character is one poll, in which the only voter is online (+) or not (-).
	for _, state := range "--+++++--++++-+--------+-----++++++" {
		m := api.ClusterMember{Name: "nas", Role: "voter", Connection: &api.Connection{Route: api.RouteUnreachable}}
		if state == '+' {
			m.Online, m.Connection.Route = true, api.RouteDirect
		}
		now = now.Add(logPoll)
		l.observe(api.ClusterStatus{HasQuorum: m.Online, Leader: "nas", Nodes: []api.ClusterMember{m}}, now)
	}
	if l.isSettling() {
		t.Error("the log keeps polling after the last change")
	}
	got := strings.Split(strings.TrimSpace(out.String()), "\n")
	want := []string{"node connected", "node disconnected", "no quorum", "node connected", "quorum restored"}
	if len(got) != len(want) {
		t.Fatalf("got log:\n%swant %q", &out, want)
	}
	for i, line := range got {
		if !strings.Contains(line, want[i]) || !strings.Contains(line, "nas") {
			t.Errorf("got %q, want %q with the node's name", line, want[i])
		}
	}
}
