package mount

import (
	"sync/atomic"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func TestUnknownFolderIsLookedUpAgainAfterCatchingUp(t *testing.T) {
	m := newMounted(t)
	var caughtUp atomic.Bool
	lagging := func(call *api.Call, send func() error) error {
		if call.Op == api.OpStatus.Operation {
			caughtUp.Store(true)
		}
		if call.Op == api.OpDriveStat.Operation && !caughtUp.Load() {
			return reason.Errorf(reason.UnknownFolder(), "there is no folder")
		}
		return send()
	}
	m.intercept.Store(&lagging)
	m.must(checkFolder(t.Context(), Spec{Service: m, Folder: "docs"}))
	if checkFolder(t.Context(), Spec{Service: m, Folder: "other"}) == nil {
		t.Error("a folder that does not exist was accepted")
	}
}
