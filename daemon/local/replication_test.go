package local

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// TestReplicationRequests checks that a request that is repeated during a pass stays pending.
func TestReplicationRequests(t *testing.T) {
	d, err := Open("local", Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	f, a, b := id.Folder{1}, id.Node{1}, id.Node{2}
	pending := func(want ...id.Node) []id.Node {
		t.Helper()
		got, err := d.ReplicationRequests(f)
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("requests are %v, %v; want %v", got, err, want)
		}
		return got
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	pending()
	must(d.RequestReplication(f, a))
	must(d.RequestReplication(f, b))
	pass := pending(a, b)
	must(d.RequestReplication(f, a))
	must(d.FinishReplication(f, pass))
	must(d.FinishReplication(f, pending(a)))
	pending()
}
