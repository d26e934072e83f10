package shareadmin_test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestInvalidRequestsShareNothing(t *testing.T) {
	o := newOwner(t)
	tomorrow := time.Now().Add(24 * time.Hour)
	for what, r := range map[string]api.ShareAddRequest{
		"no name":                     {},
		"hooks for a reader":          {Name: "sam", AllowHooks: true},
		"hooks for an uploader":       {Name: "sam", WebDAV: true, Write: true, UploadOnly: true, AllowHooks: true},
		"a guest that only uploads":   {Name: "sam", UploadOnly: true},
		"a negative quota":            {Name: "sam", Quota: -1},
		"a login that expired before": {Name: "sam", WebDAV: true, Expires: time.Now().Add(-time.Hour)},
	} {
		_, err := o.add(r)
		wantInvalid(t, what, err)
	}
	for what, r := range map[string]api.ShareLinkRequest{
		"two lifetimes":           {Expires: tomorrow, NeverExpires: true},
		"two quotas":              {UploadOnly: true, Quota: 1, NoQuota: true},
		"a quota without uploads": {Quota: 1},
	} {
		_, err := o.link("", r)
		wantInvalid(t, what, err)
	}
	// Ignoring the path would give the guest more than the owner meant to.
	_, err := o.add(api.ShareAddRequest{Name: "sam", Path: "holidays"})
	wantInvalid(t, "a guest of one directory", err)
	o.wantShares()
}

func TestNameBelongsToOneShare(t *testing.T) {
	o := newOwner(t)
	first, err := o.add(api.ShareAddRequest{Name: "Sam Müller"})
	must(t, err)
	second, err := o.add(api.ShareAddRequest{Name: "sam-muller"})
	must(t, err)
	if first.Replaced || !second.Replaced || first.Token == second.Token {
		t.Errorf("the invitation %+v has not replaced %+v", second, first)
	}
	_, err = o.add(api.ShareAddRequest{Name: "Sam Müller", WebDAV: true})
	wantFailure(t, "a login with a guest's name", err, "already has a guest")

	_, err = o.add(api.ShareAddRequest{Name: "scanner", WebDAV: true})
	must(t, err)
	_, err = o.add(api.ShareAddRequest{Name: "scanner"})
	wantFailure(t, "a guest with a login's name", err, "already has a login")
	o.wantShares("sam-muller", "scanner")
}

func TestSetChangesOnlyWhatItNames(t *testing.T) {
	o := newOwner(t)
	expires := time.Now().Add(24 * time.Hour).Truncate(time.Second)
	_, err := o.add(api.ShareAddRequest{Name: "sam", Write: true, Quota: 1 << 20, Expires: expires})
	must(t, err)

	got, err := o.set(api.ShareSetRequest{Name: "sam", Write: new(false)})
	must(t, err)
	if got.Write || got.Quota != 1<<20 || !got.Expires.Equal(expires) {
		t.Errorf("after making it read-only: %+v", got.Guest)
	}
	got, err = o.set(api.ShareSetRequest{Name: "sam", NeverExpires: true})
	must(t, err)
	if got.Write || got.Quota != 1<<20 || !got.Expires.IsZero() {
		t.Errorf("after making it last: %+v", got.Guest)
	}
	_, err = o.set(api.ShareSetRequest{Name: "kim", Write: new(true)})
	wantFailure(t, "an unknown name", err, "is not shared with")
}

func TestLinkShowsNewFileUntilItIsRevoked(t *testing.T) {
	o := newOwner(t)
	must(t, os.WriteFile(filepath.Join(o.root, "plan.txt"), []byte("Friday"), 0o644))
	link, err := o.link("plan.txt", api.ShareLinkRequest{})
	must(t, err)
	if !link.File || link.Write || link.Expires.IsZero() {
		t.Errorf("got %+v, want a read-only link to a file that expires", link)
	}
	if !o.succeeds(http.MethodGet, link.URL, "") {
		t.Error("the link does not work")
	}
	_, err = o.set(api.ShareSetRequest{Name: link.Name, Write: new(true)})
	wantInvalid(t, "making the link writable", err)

	_, err = api.OpShareRemove.Call(o.ctx, o.api, api.ShareRemoveRequest{Folder: "docs", Name: link.Name})
	must(t, err)
	if o.succeeds(http.MethodGet, link.URL, "") {
		t.Error("the revoked link works")
	}
	o.wantShares()
}

func TestUploadLinkHasQuotaUnlessDeclined(t *testing.T) {
	o := newOwner(t)
	limited, err := o.link("inbox", api.ShareLinkRequest{UploadOnly: true})
	must(t, err)
	unlimited, err := o.link("inbox", api.ShareLinkRequest{UploadOnly: true, NoQuota: true})
	must(t, err)
	if limited.Quota != api.DefaultLinkQuota || unlimited.Quota != 0 {
		t.Errorf("the quotas are %d and %d, want the default and none", limited.Quota, unlimited.Quota)
	}
}

func TestDeviceIsPairedOnceAndRemoved(t *testing.T) {
	o := newOwner(t)
	request := api.DeviceAddRequest{Name: "phone", Folders: []api.DeviceFolder{{Name: "docs"}}}
	pairing, err := api.OpDeviceAdd.Call(o.ctx, o.api, request)
	must(t, err)
	if !o.pairs(pairing.Code) {
		t.Fatal("the code does not work")
	}
	if o.pairs(pairing.Code) {
		t.Error("the code works twice")
	}
	_, err = api.OpDeviceAdd.Call(o.ctx, o.api, request)
	wantFailure(t, "adding a paired device", err, "is already paired")

	_, err = api.OpDeviceRemove.Call(o.ctx, o.api, api.DeviceRemoveRequest{Name: "phone"})
	must(t, err)
	devices, err := api.OpDevices.Call(o.ctx, o.api, api.DevicesRequest{})
	must(t, err)
	if len(devices.Devices) != 0 {
		t.Errorf("%+v remain", devices.Devices)
	}
}
