package e2e

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Every form of drive operation passes through the guest's daemon to the node of its share.
func TestDriveOfAnAcceptedShare(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	owner := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	film := randomBytes(1, 3<<20)
	writeFile(t, owner, "film", film)
	writeFile(t, owner, "HEAD", []byte("withheld"))
	lockstep(t, ctx, owner, 0, "wait")
	token := strings.TrimSpace(lockstep(t, ctx, owner, 0, "share", "add", folderName, "friend", "--write").Stdout)
	guest := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	lockstep(t, ctx, guest, 0, "share", "accept", token, guest.Tree+"-shared", "--name", "theirs")
	lockstep(t, ctx, guest, 0, "wait", "theirs")
	daemon := guest.Client()

	page, err := api.OpDriveList.Call(ctx, daemon, api.DriveListRequest{DriveTree: api.DriveTree{Folder: "theirs"}})
	if err != nil || len(page.Entries) != 1 || page.Entries[0].Name != "film" {
		t.Fatalf("list: %+v, %v", page, err)
	}
	_, err = api.OpDriveStat.Call(ctx, daemon, api.DriveStatRequest{DriveTree: api.DriveTree{Folder: "theirs"}, Path: "HEAD"})
	if api.DriveCode(err) != reason.DriveNotFound.Code() {
		t.Errorf("stat of a withheld file: %v", err)
	}

	var got bytes.Buffer
	read := api.DriveReadRequest{Folder: "theirs", File: page.Entries[0], Offset: 1 << 20, Length: 1 << 20}
	must(t, api.OpDriveRead.Call(ctx, daemon, read, func(api.CatInfo) io.Writer { return &got }))
	if !bytes.Equal(got.Bytes(), film[1<<20:2<<20]) {
		t.Error("the range differs from the owner's file")
	}

	save := api.DriveChange{Folder: "theirs", Action: api.DriveSave, Path: "new", Size: int64(len(film))}
	if _, err := api.OpDriveChange.Call(ctx, daemon, save, bytes.NewReader(film)); api.DriveCode(err) != reason.DriveReadOnly.Code() {
		t.Errorf("save: %v", err)
	}

	errSeen := errors.New("the change was reported")
	err = api.OpDriveWatch.Call(ctx, daemon, api.DriveWatchRequest{Folder: "theirs"}, func(e api.DriveEvent) error {
		if slices.Contains(e.Paths, "news") {
			return errSeen
		}
		if e.All {
			writeFile(t, owner, "news", []byte(time.Now().String()))
		}
		return nil
	})
	if !errors.Is(err, errSeen) {
		t.Errorf("watch: %v", err)
	}
}
