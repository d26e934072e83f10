package conflicts

import (
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

func TestPlanClosesAConflictOfAFileWithADirectory(t *testing.T) {
	t.Parallel()
	const file, directory = "put x text", "put x/inner text"
	for _, c := range []struct {
		current, other, keep string
		want                 entry.Kind
	}{
		{file, directory, api.KeepCurrent, entry.File},
		{file, directory, api.KeepOther, entry.Dir},
		{file, directory, api.KeepBoth, entry.File},
		{directory, file, api.KeepCurrent, entry.Dir},
		{directory, file, api.KeepOther, entry.File},
		{directory, file, api.KeepBoth, entry.Dir},
	} {
		fx, s := newConflict(t)
		concurrent := fx.PlanLines(c.other)
		fx.Commit(c.current)
		seen := fx.Do(concurrent).Revision
		before := s.views.Committed()
		plan, err := s.ForShare(before, fx.Folder, "docs").Plan(2, c.keep, uint64(seen))
		before.Close()
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		save := fx.PlanLines("put unused text")
		save.Changes = plan.Changes
		revision := fx.Do(save).Revision

		after := s.views.Committed()
		kindAt := func(p id.Path) entry.Kind {
			x, _, err := after.In(fx.Folder).At(p, revision)
			if err != nil {
				t.Fatal(err)
			}
			return x.Entry.Kind
		}
		x, _, err := after.In(fx.Folder).Conflict(2)
		if err != nil || x.State != meta.ConflictResolved || kindAt("x") != c.want {
			t.Errorf("%+v: x is a %v, and the conflict is %+v, %v", c, kindAt("x"), x, err)
		}
		if isKept := kindAt("x (other)") != entry.Absent; isKept != (c.keep == api.KeepBoth) {
			t.Errorf("%+v: the other version is kept: %v", c, isKept)
		}
		after.Close()
	}
}
