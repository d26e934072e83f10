package node

import (
	"errors"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// The thief revokes the stolen phone himself, so that its short name is left to another person's.
func TestShortNameOfARevokedDeviceLeadsToNoOther(t *testing.T) {
	f := newAppFixture(t)
	f.addBrowser("samira", "phone")
	kims := f.sessionOf(f.addBrowser("kim", "phone"))
	remove := func(r api.DeviceRemoveRequest) error {
		_, err := f.admin.RemoveDevice(f.ctx, r)
		return err
	}
	f.must(remove(api.DeviceRemoveRequest{Name: "samira.phone"}))

	if err := remove(api.DeviceRemoveRequest{Name: "phone", Lost: true}); err == nil || kims.HasEnded() {
		t.Errorf("the short name gave %v, and kim's phone has ended: %v", err, kims.HasEnded())
	}
	err := remove(api.DeviceRemoveRequest{Name: "samira.phone"})
	if failure, ok := errors.AsType[*reason.Error](err); !ok || !failure.Reason.Is(reason.DeviceRevoked) {
		t.Errorf("removing it again gave %v", err)
	}
}

func TestDeviceReportsEachLossOnce(t *testing.T) {
	f := newAppFixture(t)
	f.addBrowser("samira", "phone")
	tablet := f.sessionOf(f.addBrowser("samira", "tablet"))
	report := api.DeviceRemoveRequest{Name: "phone", Lost: true}
	_, err := api.OpDeviceRemove.Call(f.ctx, tablet, report)
	f.must(err)
	if _, err := api.OpDeviceRemove.Call(f.ctx, tablet, report); err == nil {
		t.Error("the same report was committed again")
	}
}

func TestUploadsOfARevokedDeviceFreeItsPersonsRoom(t *testing.T) {
	f := newAppFixture(t)
	var sweeper sync.WaitGroup
	sweeper.Go(func() { _ = f.shares.Run(t.Context()) }) // It always returns nil.
	t.Cleanup(sweeper.Wait)
	begin := func(device string) {
		sender := prober{davApp: davApp{appFixture: f}, token: f.addBrowser("samira", device), folder: "samira"}
		if got := sender.beginUpload(); got.status != 201 {
			t.Fatalf("the upload of %s: %d %s", device, got.status, got.body)
		}
	}
	begin("phone")
	begin("tablet")
	_, err := f.admin.RemoveDevice(f.ctx, api.DeviceRemoveRequest{Name: "samira.phone"})
	f.must(err)

	own, err := f.sessionOf(f.addBrowser("samira", "new")).Access("samira")
	f.must(err)
	quota, err := own.Quota()
	f.must(err)
	waitUntil(t, "only the tablet's upload is left", func() bool { return f.shares.Uploads().Unfinished(quota.Share) == 10 })
}
