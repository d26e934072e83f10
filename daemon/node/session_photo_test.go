package node

import (
	"net/http"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
)

func TestSessionSeesOnlyItsOwnPhotos(t *testing.T) {
	f := newAccessFixture(t)
	content := string(testphoto.TakenAt(testphoto.JPEG(8, 8), time.Now()))
	f.commits(saveOf("private.jpg", content), content)
	phone := f.device("phone", false)
	friend := f.browser(api.ShareAddRequest{Name: "anna", Path: "pub"})
	private := phone.stat("private.jpg")
	forged := friend.stat("a")
	forged.DriveContent = private.DriveContent

	for _, part := range []api.PhotoPart{api.PhotoThumbnail, api.PhotoTaken} {
		sees := func(c sessionUser, file api.DriveEntry) (bool, error) {
			photo, err := api.OpDrivePhoto.Call(f.ctx, c, api.DrivePhotoRequest{Folder: "docs", File: file, Want: part})
			return photo.Thumbnail != nil || !photo.Taken.IsZero(), err
		}
		if seen, err := sees(phone, private); !seen {
			t.Errorf("the device gets no %s: %v", part, err)
		}
		_, err := sees(friend, private)
		f.wantStatus("a photo outside the directory", err, http.StatusNotFound)
		if seen, err := sees(friend, forged); seen || err != nil {
			t.Errorf("the %s of a forged hash: %v, %v", part, seen, err)
		}
	}
}
