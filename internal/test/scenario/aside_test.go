//go:build unix

package scenario

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// checkSetAside checks all that history has of the files that were set aside.
func (c *cluster) checkSetAside(v *meta.View, want []string) {
	var got []string
	must(v.In(folderID).SetAside("", ^id.Revision(0), 1, func(x meta.Version) error {
		got = append(got, string(x.From)+c.itemOf(x.Lost).value)
		return nil
	}))
	slices.Sort(got)
	equal("set aside", got, want)
}

// checkOnlySetAside checks that the revisions after a mark have done nothing but set content aside.
func (c *cluster) checkOnlySetAside(v *meta.View, mark string) {
	for r := c.marked(mark).Revision + 1; r <= value(v.In(folderID).Head()).Revision; r++ {
		commit, _, err := v.In(folderID).Commit(r)
		must(err)
		require(commit.Origin == command.OriginSetAside, "revision %d is an %s", r, commit.Origin)
	}
}
