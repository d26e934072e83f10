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
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
)

func TestConnectionCause(t *testing.T) {
	for want, err := range map[string]error{
		"nothing is listening":    &net.OpError{Err: syscall.ECONNREFUSED},
		"no network route":        &net.OpError{Err: syscall.EHOSTUNREACH},
		"cannot be resolved":      &net.OpError{Err: &net.DNSError{IsTimeout: true}},
		"nothing answers":         context.DeadlineExceeded,
		"was closed":              io.EOF,
		"nor through the relay":   transport.ErrNotAtRelay,
		"this machine's own":      errors.Join(transport.ErrOwnAddress, transport.ErrWrongKey),
		"a different machine":     transport.ErrWrongKey,
		"an incompatible version": &net.OpError{Op: "remote error", Err: errors.New("tls: no application protocol")},
		"does not recognize":      transport.ErrRefused,
		"unusual":                 errors.New("unusual"),
	} {
		if got := render.Message(connectionCause(fmt.Errorf("connect: %w", err))); !strings.Contains(got, want) {
			t.Errorf("%v: got %s, want %s", err, got, want)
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
