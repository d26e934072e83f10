package shareadmin_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestAudienceHasTheSharesThatShowADirectory(t *testing.T) {
	o := newOwner(t)
	must(t, os.MkdirAll(filepath.Join(o.root, "trip", "old"), 0o755))
	must(t, os.MkdirAll(filepath.Join(o.root, "inbox"), 0o755))
	_, err := api.OpWait.Call(o.ctx, o.api, api.WaitRequest{Timeout: time.Minute})
	must(t, err)
	expect := func(path api.RawPath, want api.DirectoryAudience) {
		t.Helper()
		dir, err := api.OpDriveStat.Call(o.ctx, o.api, api.DriveStatRequest{DriveTree: api.DriveTree{Folder: "docs"}, Path: path})
		must(t, err)
		got, err := api.OpShareAudience.Call(o.ctx, o.api, api.AudienceRequest{Folder: "docs", Directory: dir.ID})
		must(t, err)
		if got != want {
			t.Errorf("%q: got %+v, want %+v", path, got, want)
		}
	}

	_, err = o.link("trip", api.ShareLinkRequest{})
	must(t, err)
	_, err = o.link("inbox", api.ShareLinkRequest{UploadOnly: true})
	must(t, err)
	_, err = o.add(api.ShareAddRequest{Name: "anna", WebDAV: true, Path: "trip/old"})
	must(t, err)
	expect("", api.DirectoryAudience{})
	expect("inbox", api.DirectoryAudience{})
	expect("trip", api.DirectoryAudience{Link: true})
	expect("trip/old", api.DirectoryAudience{Link: true, Login: true})

	_, err = o.add(api.ShareAddRequest{Name: "sam"})
	must(t, err)
	expect("inbox", api.DirectoryAudience{Others: true})

	unknown := api.AudienceRequest{Folder: "docs", Directory: strings.Repeat("ab", 16)}
	_, err = api.OpShareAudience.Call(o.ctx, o.api, unknown)
	wantFailure(t, "an unknown directory", err, "not in")
}
