package local

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// What is noted while a pass is under way is not done with it, though it is the same.
func TestTakeOver(t *testing.T) {
	d, err := Open("local", Options{InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	f, a, b := id.Folder{1}, id.Node{1}, id.Node{2}
	noted := func(want ...id.Node) []id.Node {
		t.Helper()
		got, err := d.ReplicationRequests(f)
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("noted are %v, %v; want %v", got, err, want)
		}
		return got
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	noted()
	must(d.RequestReplication(f, a))
	must(d.RequestReplication(f, b))
	pass := noted(a, b)
	must(d.RequestReplication(f, a))
	must(d.FinishReplication(f, pass))
	must(d.FinishReplication(f, noted(a)))
	noted()
}
