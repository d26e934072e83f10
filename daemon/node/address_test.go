package node

import (
	"log/slog"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// TestHeardFrom: what a heartbeat says of its sender's address is noted where it is
// another one, is an address, and is a member's; and noting it never blocks.
func TestHeardFrom(t *testing.T) {
	t.Parallel()
	b, stranger := id.Node{2}, id.Node{3}
	members, err := cluster.NewMembers(id.Node{1}, nil, localStore(t), []meta.NodeRecord{{ID: b, Address: "192.0.2.2:1"}})
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{
		members: members,
		moves:   make(chan moved, 2), log: slog.New(slog.DiscardHandler),
	}
	for _, c := range []moved{{b, ""}, {b, "192.0.2.2:1"}, {b, "nonsense"}, {b, "a b:1"}, {stranger, "192.0.2.3:1"}} {
		n.heardFrom(c.node, c.address)
	}
	if len(n.moves) != 0 {
		t.Errorf("noted %+v", <-n.moves)
	}
	for range 5 {
		n.heardFrom(b, "192.0.2.9:1")
	}
	if got := <-n.moves; got != (moved{b, "192.0.2.9:1"}) {
		t.Errorf("noted %+v", got)
	}
}

// TestAddressOfNow: an address that was given stays; one that follows the machine is
// looked at again after a while, and kept where there is nothing better.
func TestAddressOfNow(t *testing.T) {
	t.Parallel()
	n := &Node{cfg: home.Config{Listen: ":7", Advertise: "me.example:7"}, log: slog.New(slog.DiscardHandler)}
	if got := n.address(); got != "me.example:7" {
		t.Errorf("given: %s", got)
	}
	n = &Node{cfg: home.Config{Listen: ":7", Advertise: "192.0.2.77:7", Follow: true}, log: slog.New(slog.DiscardHandler)}
	if got := n.address(); got != "192.0.2.77:7" {
		t.Errorf("at once: %s", got)
	}
	n.place.looked = time.Now().Add(-time.Hour)
	if got, want := n.address(), home.DetectAddress("", "7", "192.0.2.77:7"); got != want {
		t.Errorf("later: %s, want %s", got, want)
	}
}
