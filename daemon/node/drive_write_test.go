package node

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A member that does not sync a folder saves without a quorum, and has the only copy until that returns.
func TestSavesOfAMemberThatDoesNotSync(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	base, h := newHome(t)
	other := filepath.Join(base, "other")
	x := &leaveFixture{
		t: t, ctx: testContext(t),
		stayer: leaveMachine{api.NewClient(h), h, mkdir(t, base, "stays")},
		leaver: leaveMachine{api.NewClient(other), other, mkdir(t, base, "later")},
	}
	stopVoter := sync.OnceFunc(startNode(t, x.ctx, h))
	t.Cleanup(func() { stopVoter() })
	x.add(x.stayer)
	x.write(x.stayer, ".lockstepignore=*.o")
	x.wait(x.stayer)
	x.join()
	t.Cleanup(func() { x.stopLeaver() })
	save := func(path api.RawPath, text string, size int) error {
		c := api.DriveChange{Folder: "docs", Action: api.DriveSave, Path: path, Size: int64(size)}
		_, err := api.OpDriveChange.Call(x.ctx, x.leaver, c, strings.NewReader(text))
		return err
	}
	stat := func(path api.RawPath) error {
		_, err := api.OpDriveStat.Call(x.ctx, x.leaver, api.DriveStatRequest{DriveTree: api.DriveTree{Folder: "docs"}, Path: path})
		return err
	}
	waitUntil(t, "the ignore file", func() bool { return stat(".lockstepignore") == nil })
	waitUntil(t, "its rules", func() bool { return api.DriveCode(save("a.o", "1", 1)) == reason.DriveIgnored.Code() })

	stopVoter()
	film := make([]byte, 1<<20)
	_, _ = rand.Read(film)
	x.must(nil, save("film", string(film), len(film)))
	x.must(nil, save("note", "1", 1))
	if save("broken", "1", 2) == nil {
		t.Error("an incomplete save has succeeded")
	}
	x.stopLeaver()
	x.stopLeaver = startNode(t, x.ctx, other)
	x.must(nil, save("note", "2", 1))
	x.must(api.OpGC.Call(x.ctx, x.leaver, api.GCRequest{}))
	if err := stat("broken"); api.DriveCode(err) != reason.DriveNotFound.Code() {
		t.Errorf("the incomplete save: %v", err)
	}
	hasNotice := func(code reason.Code) bool {
		st, err := api.OpStatus.Call(x.ctx, x.leaver, api.StatusRequest{})
		x.must(nil, err)
		return slices.ContainsFunc(st.NoticeReasons, func(r *reason.Reason) bool { return r.Is(code) })
	}
	if !hasNotice(reason.DriveSavesQueued.Code()) {
		t.Error("the status does not mention the queued saves")
	}
	if _, err := api.OpWait.Call(x.ctx, x.leaver, api.WaitRequest{Timeout: 200 * time.Millisecond}); err == nil {
		t.Error("a wait has succeeded while saves are queued")
	}

	stopVoter = sync.OnceFunc(startNode(t, x.ctx, h))
	waited, err := api.OpWait.Call(x.ctx, x.leaver, api.WaitRequest{Folder: "docs", Timeout: time.Minute})
	if err != nil || len(waited.Folders) != 1 || !waited.Folders[0].Unsubscribed {
		t.Fatalf("the wait returned %+v, %v", waited, err)
	}
	waitUntil(t, "the end of the notices", func() bool {
		return !hasNotice(reason.DriveSavesQueued.Code()) && !hasNotice(reason.DriveSavesUncopied.Code())
	})
	waitUntil(t, "the last save", func() bool {
		text, _ := os.ReadFile(filepath.Join(x.stayer.root, "note"))
		return string(text) == "2"
	})
	x.must(api.OpWait.Call(x.ctx, x.stayer, api.WaitRequest{Copies: 1, Timeout: time.Minute}))
	x.expect(x.stayer, "film", string(film))

	x.must(nil, save("note", "3", 1))
	left, err := api.OpLeave.Call(x.ctx, x.leaver, api.LeaveRequest{DryRun: true})
	if err != nil || len(left.Unsent) > 0 {
		t.Errorf("leaving does not wait for the save: %+v, %v", left, err)
	}
	x.add(x.leaver)
	x.wait(x.leaver)
	x.expect(x.leaver, "note", "3")
	x.set(x.leaver, "mode", "receive")
	if err := save("note", "4", 1); api.DriveCode(err) != reason.DriveReadOnly.Code() {
		t.Errorf("while only receiving: %v", err)
	}
}
