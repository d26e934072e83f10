package sim

import (
	"errors"
	"strings"
	"testing"
	"time"

	pebblefs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/testutil/replay"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/plain"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// judge is the rules in plain words, until a rollback: of what comes after one they say other things at times.
type judge struct {
	*plain.Judge
	over bool
}

func (j *judge) Other(after *meta.View, folder id.Folder, author id.Node, seq id.Sequence, o meta.Outcome) []string {
	j.over = j.over || o.Revision > 0
	return j.Judge.Other(after, folder, author, seq, o)
}

// rightConflicts fails unless each proposal has made the conflicts that it had to (G4). The rules work that out by
// themselves: where all machines make the same mistake nothing else tells.
func (w *world) rightConflicts() {
	w.t.Helper()
	log, _ := w.committed() // up to an entry that only a machine had which was removed
	s, err := store.Open("meta", store.Options{FS: pebblefs.NewMem(), MemtableBytes: memtable, CacheBytes: 1 << 20})
	w.must(err)
	defer func() { w.must(s.Close()) }()
	m, err := meta.NewMachine(s, nil)
	w.must(err)
	j := &judge{Judge: plain.New()}
	r := replay.New(m, j)
	for _, e := range log {
		bad, err := r.Apply(e)
		w.must(err)
		if len(bad) > 0 {
			w.failf("G4: log entry %d is not as the rules demand:\n%s", e.Index, strings.Join(bad, "\n"))
		}
		if j.over {
			return
		}
	}
}

// Two users edit a file while no way leads from one to the other: both texts are in the folder then, and one record
// says so. What each writes in a directory of his own meanwhile makes none.
func TestPartedUsers(t *testing.T) {
	t.Parallel()
	simulate(t, 1, 3, func(w *world) {
		u, v := newUser(w.machines[1]), newUser(w.machines[2])
		w.users = append(w.users, u, v)
		u.do(errors.Join(u.write("a", "one"), u.write("his/b", "two"), u.write("hers/b", "three")))
		w.quiet()
		for _, m := range w.machines[:2] {
			w.set(m, v.m, true)
			w.set(v.m, m, true)
		}
		u.do(errors.Join(u.write("a", "four"), u.write("his/b", "five")))
		v.do(errors.Join(v.write("a", "six"), v.write("hers/b", "seven")))
		time.Sleep(10 * time.Second)
		w.mend()
		w.quiet()
		view := w.machines[0].running().machine.View()
		defer view.Close()
		var got []meta.Conflict
		w.must(view.Conflicts(w.folder, func(x meta.Conflict) error {
			got = append(got, x)
			return nil
		}))
		if files := w.tree(w.head()); len(got) != 1 || got[0].Path != "a" || got[0].State != meta.ConflictOpen || len(files) != 6 {
			w.failf("the conflicts are %+v, and history has\n%s", got, render(files))
		}
		w.rightConflicts()
	})
}
