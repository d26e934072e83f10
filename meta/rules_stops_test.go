package meta

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Each of these proposals broke the tree, or stopped the machine on every node.

func TestTooLongBelowAFileInACopy(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t) // a very long path
	long := id.Path("a/b" + strings.Repeat("/"+strings.Repeat("x", 185), 22))
	w.commit(nodeA, put("a", Base{}, file("one")), put("a/b", Base{}, file("two")), put(long, Base{}, file("three")))
	if live := w.live(); len(live) != 3 {
		t.Errorf("%v", live)
	}
	w.checkInvariants()
}

func TestHiddenLosesAgainBelowAFile(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.historyMode()
	w.commit(nodeA, put("d", Base{}, dir()), put("d/f", Base{}, file("one")))
	w.commit(nodeB, put("d/f", Base{}, file("two")))
	w.commit(nodeB, put("d/f", own(1), file("three")))
	w.commit(nodeA, put("d", w.head(), file("x")))
	w.commit(nodeB, put("d/f", own(1), file("four")))
	if !w.lost()[file("four").Content] {
		t.Error("his last version is on no record")
	}
	w.checkInvariants()
}

func TestMergedIntoACopyOfTheSameMove(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t) // he has the name of a copy before there is one
	const copied = "src/x (conflict a r2)"
	w.commit(nodeA, put("dst/x", Base{}, file("one")), put("src/x/y/z", Base{}, file("two")), put(copied+"/y", Base{}, file("three")))
	w.commit(nodeA, mv("src", "dst", w.head()))
	if live := w.live(); len(live) != 3 {
		t.Errorf("%v", live)
	}
	w.checkInvariants()
}

// An outcome's own row stays small, however many directories its commit moves.
func TestMovedDirsAreBounded(t *testing.T) {
	t.Parallel()
	w := newUncheckedWorld(t) // the plain rules have no limits
	w.commit(nodeA, numbered(2*maxMovedDirs, put("d", Base{}, dir()))...)
	all := numbered(2*maxMovedDirs, put("d", w.head(), dir()))
	for i, ch := range all {
		all[i] = mv(ch.Path, id.Path(fmt.Sprint("e", i)), ch.Base)
	}
	if o, _, err := (reader{w.db}).outcome(nodeA, w.folder, w.commit(nodeA, all...).Sequence); err != nil || len(o.dirs) != maxMovedDirs {
		t.Fatalf("%d directories: %v", len(o.dirs), err)
	}
}
