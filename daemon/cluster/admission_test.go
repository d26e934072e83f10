package cluster

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// An invite created while the clock was years ahead expires when the clock is corrected.
func TestInviteExpired(t *testing.T) {
	made := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	inv := meta.Invite{Added: made, Expires: made.Add(time.Hour)}
	for now, want := range map[time.Time]bool{
		made:                        false,
		made.Add(59 * time.Minute):  false,
		made.Add(61 * time.Minute):  true,
		made.Add(-59 * time.Minute): false, // a new leader with a slow clock
		made.Add(-61 * time.Minute): true,
		made.AddDate(-3, 0, 0):      true,
	} {
		if got := inviteExpired(inv, now); got != want {
			t.Errorf("at %s: expired = %v", now, got)
		}
	}
}

// Temporary and permanent failures have different codes.
func TestJoinErrors(t *testing.T) {
	for err, want := range map[error]api.Code{
		join.ErrUnavailable: api.CodeNoQuorum, join.ErrUndecided: api.CodeNoQuorum, join.ErrBusy: api.CodeTimeout,
		context.DeadlineExceeded: api.CodeTimeout, join.ErrUsedToken: api.CodeFailed, join.ErrUnreachable: api.CodeFailed,
	} {
		got := JoinError("/h", fmt.Errorf("wrapped: %w", err))
		if api.CodeOf(got) != want || !errors.Is(got, err) {
			t.Errorf("%v: code %q, %v", err, api.CodeOf(got), got)
		}
	}
}

// A token lists the public server even if there are enough members on the inviter's LAN.
func TestTokenMembers(t *testing.T) {
	book := addrbook.New()
	unknown, laptop, nas, server := id.Node{1}, id.Node{2}, id.Node{3}, id.Node{4}
	err := errors.Join(
		book.Seed(laptop, "192.168.7.2:7417"),
		book.Set(nas, addrbook.Verified, "[2001:db8::3]:7417"),
		book.Seed(server, "10.0.0.4:7417", "172.17.0.1:7417", "server.example:7417"),
		book.Set(server, addrbook.Verified, "203.0.113.4:7417"),
	)
	got := tokenMembers(book, []id.Node{unknown, laptop, nas, server}, func(id.Node) bool { return true },
		func(id.Node) bool { return false })
	want := []join.Member{
		{ID: server, Addresses: []string{"203.0.113.4:7417", "server.example:7417"}},
		{ID: nas, Addresses: []string{"[2001:db8::3]:7417"}},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

// Through a relay, the server is the best bet even while it is off and the laptops are on.
func TestTokenMembersPreferServers(t *testing.T) {
	book := addrbook.New()
	server := id.Node{3}
	nodes := []id.Node{{1}, {2}, server}
	for _, n := range nodes {
		if err := book.Set(n, addrbook.Relayed, addrbook.ThroughRelay("relay.example:443")); err != nil {
			t.Fatal(err)
		}
	}
	got := tokenMembers(book, nodes, func(n id.Node) bool { return n != server }, func(n id.Node) bool { return n == server })
	if got[0].ID != server {
		t.Errorf("got %v, want the server first", got)
	}
}

// A machine at home has been reached only on the LAN, but the new machine may be elsewhere.
func TestTokenKeepsPublicAddress(t *testing.T) {
	book, nas := addrbook.New(), id.Node{1}
	err := errors.Join(
		book.Set(nas, addrbook.Verified, "192.168.1.2:7417", "[fd00::2]:7417"),
		book.Set(nas, addrbook.Announced, "100.100.1.1:7417", "203.0.113.7:24816"),
	)
	got := BestAddresses(book, nas, otherAddresses)
	if want := []string{"192.168.1.2:7417", "203.0.113.7:24816"}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
