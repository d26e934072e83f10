package e2e

import (
	"strconv"
	"strings"
	"testing"
	"time"

	tusd "github.com/tus/tusd/v2/pkg/handler"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestUploadsOfDevicesAndDirectoryLogins(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	ctx := testContext(t, 5*time.Minute)
	owner := newLinkOwner(t, ctx, map[string]string{"trip/plan.txt": "plan"})
	// Each file has its path as its content, which comes with the announcement.
	upload := func(status int, user siteUser, path string) {
		t.Helper()
		metadata := tusd.SerializeMetadataHeader(map[string]string{"folder": folderName, "path": path})
		response := visitor{t}.request("POST", "http://"+user.Address+"/api/v1/uploads/", strings.NewReader(path),
			"Authorization", "Bearer "+user.Token, "Tus-Resumable", "1.0.0", "Upload-Metadata", metadata,
			"Upload-Length", strconv.Itoa(len(path)), "Content-Type", "application/offset+octet-stream")
		if response.status != status {
			t.Fatalf("%s: got %d %s, want %d", path, response.status, response.body, status)
		}
	}
	upload(403, owner.siteDevice("tablet", false), "a")
	upload(201, owner.siteDevice("phone", true), "camera/a")
	waitContent(t, ctx, treePath(owner.node, "camera/a"), "camera/a")

	friend := owner.siteLogin(folderName+":trip", "anna", "--write")
	upload(400, friend, "%2e%2e/camera/b")
	upload(201, friend, "camera/b")
	waitContent(t, ctx, treePath(owner.node, "trip/camera/b"), "camera/b")
}
