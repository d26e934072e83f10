package accepted

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestFindIncludesShares(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newGuestWorld(t)
		finding := func(folder string, score int, err error) api.Handlers {
			h := api.Handlers{}
			api.OpFind.Handle(h, func(context.Context, api.FindRequest) (api.FindResult, error) {
				return api.FindResult{Items: []api.Found{{Folder: folder, Score: score}}}, err
			})
			return h
		}
		service := w.with(finding("mine", 1, nil))
		w.guest.overrides.Store(api.OpFind.Operation, finding("theirs", 2, nil).Do)
		res, err := api.OpFind.Call(t.Context(), service, api.FindRequest{})
		if err != nil || len(res.Items) != 2 || res.Items[0].Folder != "theirs" {
			t.Errorf("in all folders: %+v, %v", res, err)
		}
		res, err = api.OpFind.Call(t.Context(), service, api.FindRequest{Folders: []string{"mine"}})
		if err != nil || len(res.Items) != 1 {
			t.Errorf("in chosen folders: %+v, %v", res, err)
		}
		w.guest.overrides.Store(api.OpFind.Operation, finding("theirs", 2, errors.New("broken")).Do)
		res, err = api.OpFind.Call(t.Context(), service, api.FindRequest{})
		if err != nil || len(res.Items) != 1 || res.Notice == "" {
			t.Errorf("with a share that fails: %+v, %v", res, err)
		}
	})
}
