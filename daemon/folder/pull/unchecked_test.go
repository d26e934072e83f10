package pull_test

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/test/memfs"
)

func TestNewModeDoesNotCheckADirectory(t *testing.T) {
	for _, unchecked := range []bool{false, true} {
		n := newNode(t, memfs.Options{}, "d/")
		old := n.ws.Local.Tree(folderID).Lookup("d")
		row := old
		row.Unchecked = unchecked
		b := n.ws.Local.NewBatch()
		b.Update(folderID, reconcile.Update{Path: "d", Old: old, New: row})
		check(t, b.Commit(false))

		n.set("d/:700")
		n.pull()
		row = n.ws.Local.Tree(folderID).Lookup("d")
		if row.Mode != 0o700 || row.Unchecked != unchecked {
			t.Errorf("the row is %+v, want mode 700 and unchecked %v", row, unchecked)
		}
	}
}
