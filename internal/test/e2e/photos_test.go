package e2e

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// The viewer does not sync the folder. So whatever it shows while the source is stopped, it has not decoded again.
func TestThumbnailsLastUntilAPurge(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	ctx := testContext(t, 10*time.Minute)
	c := newCluster(t)
	source, err := c.Add(ctx, "source")
	must(t, err)
	writeFile(t, source, "secret.jpg", testphoto.JPEG(640, 480))
	writeFile(t, source, "other.jpg", testphoto.JPEG(480, 640))
	must(t, c.Share(ctx, folderName))
	lockstep(t, ctx, source, 0, "wait")
	viewer, err := c.Add(ctx, "viewer")
	must(t, err)

	thumbnail := func(file api.DriveEntry) error {
		request := api.DrivePhotoRequest{Folder: folderName, File: file, Want: api.PhotoThumbnail}
		photo, err := api.OpDrivePhoto.Call(ctx, viewer.Client(), request)
		if err == nil && len(photo.Thumbnail) == 0 {
			t.Fatal(photo.Refusal)
		}
		return err
	}
	view := func(path api.RawPath) (file api.DriveEntry) {
		must(t, harness.Until(ctx, "a thumbnail", func() (err error) {
			request := api.DriveStatRequest{DriveTree: api.DriveTree{Folder: folderName}, Path: path}
			if file, err = api.OpDriveStat.Call(ctx, viewer.Client(), request); err != nil {
				return err
			}
			return thumbnail(file)
		}))
		return file
	}
	expectCached := func(want int) {
		t.Helper()
		must(t, harness.Until(ctx, "the cache", func() error {
			files, err := filepath.Glob(filepath.Join(home.Dir(viewer.Home).ReadCacheDir(), "*", "*"))
			if len(files) != want {
				return fmt.Errorf("it has %d files, not %d", len(files), want)
			}
			return err
		}))
	}
	secret := view("secret.jpg")
	expectCached(1) // The original takes no room.
	must(t, viewer.Stop(ctx))
	must(t, source.Stop(ctx))
	must(t, viewer.Start(ctx))
	must(t, thumbnail(secret))

	must(t, viewer.Stop(ctx))
	must(t, source.Start(ctx))
	writeFile(t, source, "secret.jpg", nil)
	lockstep(t, ctx, source, 0, "wait")
	purge := api.PurgeRequest{Target: api.Target{Folder: folderName, Rel: "secret.jpg"}, KeepCurrent: true}
	_, err = api.OpPurge.Call(ctx, source.Client(), purge)
	must(t, err)
	must(t, viewer.Start(ctx))
	expectCached(0)
	if err := thumbnail(secret); api.DriveCode(err) != reason.DrivePurged.Code() {
		t.Errorf("after the purge: %v", err)
	}

	view("other.jpg")
	expectCached(1)
	lockstep(t, ctx, source, 0, "folder", "rm", folderName, "--everywhere")
	lockstep(t, ctx, source, 0, "folder", "destroy", folderName, "--yes")
	expectCached(0)
}
