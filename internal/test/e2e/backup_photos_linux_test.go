package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
)

// A photo that only the bucket has is listed by its modification time, and is fetched only when someone looks at it.
func TestListingPhotosReadsNoBucket(t *testing.T) {
	r := newBackupTest(t, 1)
	a := r.Nodes[0]
	photo := testphoto.TakenAt(testphoto.JPEG(64, 48), time.Date(1999, 12, 31, 23, 0, 0, 0, time.UTC))
	writeFile(t, a, "old.jpg", append(photo, randomBytes(1, 2<<20)...))
	r.run(a, "wait", folderName)
	r.add(a, "created")
	r.await(a, "")
	r.run(a, "folder", "set", folderName, "copies=1", "history=thin")
	r.run(a, "folder", "rm", folderName)
	must(t, os.WriteFile(filepath.Join(a.Home, "config.toml"), []byte(eraseAtOnce+"cache_size = 0\n"), 0o600))
	restartAll(t, r.ctx, r.Cluster)
	must(t, harness.Until(r.ctx, "the photo to be evicted", func() error {
		if got := runGC(t, r.ctx, a); got.Needed+got.Kept > 1<<15 { // The list of its chunks stays.
			return fmt.Errorf("%+v", got)
		}
		return nil
	}))

	if listed := r.run(a, "find", "--photos"); !strings.Contains(listed, "docs:old.jpg") || strings.Contains(listed, "1999-12-31") {
		t.Errorf("find --photos prints:\n%s", listed)
	}
	file, err := api.OpDriveStat.Call(r.ctx, a.Client(), api.DriveStatRequest{DriveTree: api.DriveTree{Folder: folderName}, Path: "old.jpg"})
	must(t, err)
	request := api.DrivePhotoRequest{Folder: folderName, File: file, Want: api.PhotoThumbnail}
	if got, err := api.OpDrivePhoto.Call(r.ctx, a.Client(), request); err != nil || len(got.Thumbnail) == 0 {
		t.Errorf("there is no thumbnail: %q, %v", got.Refusal, err)
	}
}
