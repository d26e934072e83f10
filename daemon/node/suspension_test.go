package node

import (
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestRestoringNamesTheSharesThatItSuspends(t *testing.T) {
	for name, c := range map[string]struct {
		byPhone bool
		want    []api.ShareName
	}{
		"the owner hears of the login": {want: []api.ShareName{{Folder: "docs", Name: "anna"}}},
		"a phone hears nothing":        {byPhone: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newAccessFixture(t)
			f.commits(changeOf(api.DriveRemove, "", "pub-private"), "")
			f.commits(changeOf(api.DriveMakeDirectory, "", "pub-private"), "")
			anna := f.login(api.ShareAddRequest{Name: "anna", Path: "pub-private"})
			f.login(api.ShareAddRequest{Name: "other", Path: "pub"})
			var by api.Service = f.n.api()
			if c.byPhone {
				by = f.device("phone", true)
			}

			res, err := api.OpUndelete.Call(f.ctx, by, api.UndeleteRequest{Target: docs("pub-private/c")}, dropItem)
			f.must(err)
			f.settle()
			f.wantSuspended(anna)
			if !slices.Equal(res.Suspended, c.want) {
				t.Errorf("the result names %v, want %v", res.Suspended, c.want)
			}
		})
	}
}
