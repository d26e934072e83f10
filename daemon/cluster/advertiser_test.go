package cluster

import (
	"log/slog"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Only a valid, changed address of a member is queued, and a full queue does not block.
func TestObserveAddress(t *testing.T) {
	t.Parallel()
	b, stranger := id.Node{2}, id.Node{3}
	members, err := NewMembers(id.Node{1}, nil, localStore(t), []meta.NodeRecord{{ID: b, Address: "192.0.2.2:1"}})
	if err != nil {
		t.Fatal(err)
	}
	a := &Advertiser{opts: AdvertiserOptions{Members: members}, moves: make(chan addressChange, 2)}
	for _, c := range []addressChange{{b, ""}, {b, "192.0.2.2:1"}, {b, "nonsense"}, {b, "a b:1"}, {stranger, "192.0.2.3:1"}} {
		a.Observe(c.node, c.address)
	}
	if len(a.moves) != 0 {
		t.Errorf("queued %+v", <-a.moves)
	}
	for range 5 {
		a.Observe(b, "192.0.2.9:1")
	}
	if got := <-a.moves; got != (addressChange{b, "192.0.2.9:1"}) {
		t.Errorf("queued %+v", got)
	}
}

// A configured address is fixed. A detected one is refreshed periodically.
func TestAddressRefresh(t *testing.T) {
	t.Parallel()
	a := NewAdvertiser(AdvertiserOptions{Config: home.Config{Listen: ":7", Advertise: "me.example:7"}, Log: slog.New(slog.DiscardHandler)})
	if got := a.Address(); got != "me.example:7" {
		t.Errorf("configured address = %s", got)
	}
	a = NewAdvertiser(AdvertiserOptions{Config: home.Config{Listen: ":7", Advertise: "192.0.2.77:7", Follow: true}, Log: slog.New(slog.DiscardHandler)})
	if got := a.Address(); got != "192.0.2.77:7" {
		t.Errorf("initial address = %s", got)
	}
	a.checked = time.Now().Add(-time.Hour)
	if got, want := a.Address(), home.DetectAddress("", "7", "192.0.2.77:7"); got != want {
		t.Errorf("refreshed address = %s, want %s", got, want)
	}
}
