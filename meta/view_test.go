package meta

import (
	"fmt"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

func TestWatch(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ch, cancel := w.m.Watch()
	w.commit(nodeA, put("a", command.Base{}, dir()))
	w.commit(nodeA, put("b", command.Base{}, dir()))
	<-ch
	select {
	case <-ch:
		t.Error("signals were not coalesced")
	default:
	}
	cancel()
	w.commit(nodeA, put("c", command.Base{}, dir()))
	select {
	case <-ch:
		t.Error("got a signal after cancel")
	default:
	}
}

// A view does not see commits made after it was created.
func TestViewIsFrozen(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", command.Base{}, dir()))
	v := w.m.View()
	defer v.Close()
	w.commit(nodeA, put("b", command.Base{}, dir()))
	n := 0
	if err := v.In(w.folder).Tree("", 99, func(Version) error { n++; return nil }); err != nil || n != 1 {
		t.Error(n, err)
	}
	if _, ok, err := v.In(w.folder).At("b", 99); ok || err != nil {
		t.Error(ok, err)
	}
}

// Tree must return the right version when it seeks past a path's long history.
func TestLongHistory(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for i := range 60 {
		w.commit(nodeA, put("a", w.head(), file(fmt.Sprint("c", i))), put(id.Path(fmt.Sprint("b", i)), command.Base{}, dir()))
	}
	for _, r := range []id.Revision{1, 30, 60} {
		v := w.m.View()
		n := 0
		if err := v.In(w.folder).Tree("", r, func(x Version) error {
			if n++; n == 1 && show(x.Entry) != fmt.Sprint("c", r-1) {
				t.Errorf("revision %d: %s", r, show(x.Entry))
			}
			return nil
		}); err != nil || n != int(r)+1 {
			t.Error(r, n, err)
		}
		_ = v.Close()
	}
	w.checkInvariants()
}

func TestRowsWritten(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("d/a", command.Base{}, file("one")), put("d/e/b", command.Base{}, file("one")))
	rows := func(o op) int {
		before := len(rowsOf(w, w.db, "verA"))
		w.commit(nodeA, o)
		return len(rowsOf(w, w.db, "verA")) - before
	}
	w.equal("rows of a new file", rows(put("d/c", w.head(), file("one"))), 3)
	w.equal("rows of an edit", rows(put("d/c", w.head(), file("two"))), 2)
	w.equal("rows of a directory move", rows(mv("d", "x", w.head())), 4)
}
