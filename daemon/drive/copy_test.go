package drive_test

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestCopyBetweenFoldersCanBeWithdrawn(t *testing.T) {
	fx := newArrangeFixture(t)
	fx.save("a", "text")
	fx.arrange(arrangeOf(api.ArrangeCopy, "mine", "docs", "a"))
	fx.ApplyQueued(1)
	v := fx.Machine.View()
	defer v.Close()
	if c, _, err := v.In(fx.Folder).Commit(1); err != nil || !c.Move.IsCopy() {
		t.Errorf("the copy is %+v, %v", c, err)
	}
}
