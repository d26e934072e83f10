package propose

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
)

func TestReadDurable(t *testing.T) {
	t.Parallel()
	r := newLeader(t).open() // Run is not called, so the test decides what is durable.
	defer func() { check(t, r.stop()) }()
	lane, err := r.p.Lane(folder)
	check(t, err)
	expect := func(after id.Sequence, limit int, want []id.Sequence, wantNext id.Sequence) {
		t.Helper()
		var got []id.Sequence
		next, err := r.p.ReadDurable(folder, after, func(it local.Item) (bool, error) {
			if len(got) == limit {
				return false, nil
			}
			got = append(got, it.Sequence)
			return true, nil
		})
		if err != nil || next != wantNext || !slices.Equal(got, want) {
			t.Errorf("after %d: read %v up to %d, %v; want %v up to %d", after, got, next, err, want, wantNext)
		}
	}
	for _, p := range []string{"a", "b", "c", "d"} {
		r.enqueue(t, p)
	}
	expect(0, 9, nil, 0)
	lane.durable.Store(3)
	expect(0, 9, []id.Sequence{1, 2, 3}, 3)
	expect(0, 2, []id.Sequence{1, 2}, 2)
	expect(2, 2, []id.Sequence{3}, 3)

	t.Log("dequeued proposals are passed over")
	b := r.l.NewBatch()
	b.Dequeue(folder, 1)
	check(t, b.Commit(false))
	expect(0, 9, []id.Sequence{2, 3}, 3)

	t.Log("proposals that are queued again appear only in their new places")
	lane.InvalidateQueued()
	lane.durable.Store(uint64(r.enqueue(t, "b")))
	expect(0, 9, []id.Sequence{5}, 5)
}
