package access

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/meta"
)

func TestSlowUploadsFailNoOtherChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(Options{}).memoryOf(meta.Share{})
		take := func(action api.DriveAction) func() {
			release, err := m.takeTurn(t.Context(), action)
			if err != nil {
				t.Fatalf("%s: %v", action, err)
			}
			return release
		}
		var finish func()
		for range maxChanges {
			finish = take(api.DriveSave)
		}
		take(api.DriveMakeDirectory)
		time.AfterFunc(time.Hour, finish)
		take(api.DriveSave)
	})
}
