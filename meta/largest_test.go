package meta

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/testutil"
)

// TestLargestCommit: the most that one command may do is checked and applied in a small multiple of its weight, also where
// each change is a conflict.
func TestLargestCommit(t *testing.T) {
	testutil.SkipUnlessLong(t)
	for _, length := range []int{6, 250} {
		t.Run(fmt.Sprint("names of ", length), func(t *testing.T) { largestCommits(t, length) })
	}
}

func largestCommits(t *testing.T, length int) {
	w := newUnjudged(t)
	db, err := kv.Open(t.TempDir(), kv.Options{NoWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if w.m, err = NewMachine(oneDB{db}, nil); err != nil {
		t.Fatal(err)
	}
	if err := w.m.ApplyBatch(w.log); err != nil {
		t.Fatal(err)
	}
	for i, node := range []id.Node{nodeA, nodeB} {
		one := func(n int) Change { return put(id.Path(fmt.Sprintf("f/%0*d", length, n)), Base{}, file(fmt.Sprint(i))) }
		cmd := CommitCmd{Folder: w.folder, Origin: OriginEdit}
		for n := range MaxWeight / one(0).Weight() {
			cmd.Changes = append(cmd.Changes, one(n))
		}
		body, err := EncodeCommand(cmd)
		if err != nil {
			t.Fatal(err)
		}
		var parts [][]byte
		env := w.next(node, w.folder)
		checked := peak(func() { parts, err = LogEntries(env, body, w.now) })
		if err != nil {
			t.Fatal(err)
		}
		applied := peak(func() {
			for _, p := range parts {
				w.index++
				if err := w.m.Apply(w.index, p); err != nil {
					t.Fatal(err)
				}
			}
		})
		o, _ := w.m.Result(w.index)
		o = w.whole(env, o)
		t.Logf("%d conflicts: checked in %d MiB, applied in %d MiB", len(o.Changes), checked>>20, applied>>20)
		if o.Kind != Accepted || checked > 64<<20 || applied > 192<<20 {
			t.Errorf("outcome %d %s: checked in %d MiB, applied in %d MiB", o.Kind, o.Reason, checked>>20, applied>>20)
		}
	}
}
