package meta

import (
	"strings"
	"testing"
)

// Who deletes a file that others have renamed, gives their new name to another one, which others have edited, and makes
// the first one anew has not seen that edit: it stays.
func TestMadeAnewBesideWhatTookItsPlace(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")), put("c", Base{}, file("two")))
	b := w.head()
	w.from(nodeA, b, mv("c", "b", b))
	w.from(nodeA, b, edit("a", b, file("x")))
	w.from(nodeC, b, edit("c", b, file("three")))
	w.from(nodeC, b, del("c", own(1)))
	w.wantTree("a: x")
	w.from(nodeC, b, mv("a", "b", b))
	w.wantTree("b: x")
	w.from(nodeC, b, put("c", own(2), file("y")))
	if tree := w.tree(); !strings.Contains(tree, "b: x") || !strings.Contains(tree, ": y") {
		t.Error(tree)
	}
}

// The same where he deletes the one and renames the other in one commit.
func TestMadeAnewBesideWhatTookItsPlaceAtOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.commit(nodeA, put("a", Base{}, file("one")), put("b", Base{}, file("two")))
	b := w.head()
	w.from(nodeA, b, mv("a", "c", b))
	w.from(nodeB, b, edit("b", b, file("x")))
	w.from(nodeC, b, edit("a", b, file("three")))
	w.from(nodeC, b, del("a", own(1)), mv("b", "c", b))
	w.wantTree("c: x")
	w.from(nodeC, b, put("a", own(2), file("y")))
	if tree := w.tree(); !strings.Contains(tree, "c: x") || !strings.Contains(tree, ": y") {
		t.Error(tree)
	}
}
