package node

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// leaveFixture has two machines that sync the folder "docs". The one that joined is about to leave.
type leaveFixture struct {
	t              *testing.T
	ctx            context.Context
	stayer, leaver leaveMachine
	stopLeaver     func()
}

type leaveMachine struct {
	*api.Client
	home, root string
}

func newLeaveFixture(t *testing.T) *leaveFixture {
	t.Helper()
	base, h := newHome(t)
	other := filepath.Join(base, "other")
	x := &leaveFixture{
		t: t, ctx: testContext(t),
		stayer: leaveMachine{api.NewClient(h), h, mkdir(t, base, "stays")},
		leaver: leaveMachine{api.NewClient(other), other, mkdir(t, base, "leaves")},
	}
	t.Cleanup(startNode(t, x.ctx, h))
	x.add(x.stayer)
	x.join()
	t.Cleanup(func() { x.stopLeaver() })
	x.add(x.leaver)
	return x
}

func (x *leaveFixture) must(_ any, err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *leaveFixture) join() {
	x.t.Helper()
	invite, err := api.OpInvite.Call(x.ctx, x.stayer, api.InviteRequest{Role: "auto"})
	x.must(nil, err)
	x.must(nil, Join(x.ctx, JoinOptions{Home: x.leaver.home, Token: invite.Token, Name: "b", Listen: testutil.PrivateLoopback()}))
	x.stopLeaver = startNode(x.t, x.ctx, x.leaver.home)
}

func (x *leaveFixture) add(m leaveMachine) *api.FolderPlan {
	x.t.Helper()
	res, err := api.OpFolderAdd.Call(x.ctx, m, api.FolderAddRequest{Path: api.RawPath(m.root), Name: "docs"})
	x.must(nil, err)
	return res.Plan
}

func (x *leaveFixture) set(m leaveMachine, key, value string) {
	x.t.Helper()
	x.must(api.OpFolderSet.Call(x.ctx, m, api.FolderSetRequest{Name: "docs", Set: map[string]string{key: value}}))
}

// write takes files as NAME=TEXT.
func (x *leaveFixture) write(m leaveMachine, files ...string) {
	x.t.Helper()
	for _, file := range files {
		name, text, _ := strings.Cut(file, "=")
		x.must(nil, os.WriteFile(filepath.Join(m.root, name), []byte(text), 0o644))
	}
}

func (x *leaveFixture) wait(m leaveMachine) {
	x.t.Helper()
	x.must(api.OpWait.Call(x.ctx, m, api.WaitRequest{All: true, Timeout: time.Minute}))
}

func (x *leaveFixture) leave() {
	x.t.Helper()
	res, err := api.OpLeave.Call(x.ctx, x.leaver, api.LeaveRequest{})
	x.must(nil, err)
	if !res.HandedOver {
		x.t.Errorf("the hand-over is not confirmed: %+v", res)
	}
	waitUntil(x.t, "the departure", func() bool {
		_, err := api.OpStatus.Call(x.ctx, x.leaver, api.StatusRequest{})
		return api.IsNotSetUp(err)
	})
	x.stopLeaver()
	x.stopLeaver = func() {}
}

func (x *leaveFixture) expect(m leaveMachine, name, want string) {
	x.t.Helper()
	if got, err := os.ReadFile(filepath.Join(m.root, name)); string(got) != want {
		x.t.Errorf("%s is %q, want %q: %v", name, got, want, err)
	}
}

func TestLeaveDeletesUnfinishedUploads(t *testing.T) {
	t.Parallel()
	x := newLeaveFixture(t)
	h := home.Dir(x.leaver.home)
	for _, dir := range []string{h.Path(home.OwnUploadsDir), h.Path(home.SharedUploadsDir)} {
		x.must(nil, os.MkdirAll(dir, 0o700))
		x.must(nil, os.WriteFile(filepath.Join(dir, "part"), []byte("private"), 0o600))
	}
	x.wait(x.leaver)
	x.leave()
	if _, err := os.Stat(h.Path(home.UploadsDir)); !os.IsNotExist(err) {
		t.Errorf("the uploads remain (error %v)", err)
	}
}

// A machine can leave once another one holds its files, even if only in history.
func TestLeaveFilesWithKeeper(t *testing.T) {
	t.Parallel()
	x := newLeaveFixture(t)
	x.set(x.stayer, "history", "thin")
	x.set(x.stayer, "only", "/other")
	x.write(x.leaver, "f=text")
	x.wait(x.leaver)
	_, err := api.OpLeave.Call(x.ctx, x.leaver, api.LeaveRequest{})
	if err == nil || !strings.Contains(err.Error(), "only up-to-date copy of docs") {
		t.Fatalf("leaving with the only copy: %v", err)
	}

	x.set(x.stayer, "history", "full")
	x.must(api.OpWait.Call(x.ctx, x.leaver, api.WaitRequest{Copies: 2, Timeout: time.Minute}))
	preview, err := api.OpLeave.Call(x.ctx, x.leaver, api.LeaveRequest{DryRun: true})
	if err != nil || len(preview.FilesAtRisk) > 0 {
		t.Errorf("dry run: %+v, %v", preview, err)
	}
	x.leave()
	x.set(x.stayer, "only", "*")
	x.wait(x.stayer)
	x.expect(x.stayer, "f", "text")
}

// Edits between leaving and joining again are based on the versions that the directory really had.
func TestEditAfterLeaving(t *testing.T) {
	t.Parallel()
	x := newLeaveFixture(t)
	x.write(x.stayer, "here=base", "there=base", "both=base", "skipped=base")
	x.wait(x.stayer)
	x.wait(x.leaver)
	x.set(x.leaver, "mode", "send")
	x.write(x.stayer, "skipped=theirs")
	x.wait(x.stayer)
	x.leave()

	x.write(x.leaver, "here=mine", "both=mine", "skipped=mine")
	x.write(x.stayer, "there=theirs", "both=theirs")
	x.wait(x.stayer)
	x.join()
	if plan := x.add(x.leaver); plan.Edited.Count != 1 || plan.Different.Count != 2 {
		t.Errorf("want 1 edited and 2 different files: %+v", plan)
	}
	x.wait(x.leaver)
	x.expect(x.stayer, "here", "mine")
	for _, name := range []string{"there", "both", "skipped"} {
		x.expect(x.stayer, name, "theirs")
		x.expect(x.leaver, name, "theirs")
	}
	var paths []string
	err := api.OpConflicts.Call(x.ctx, x.stayer, api.ConflictsRequest{}, func(c api.Conflict) error {
		paths = append(paths, c.Path)
		x.expect(x.stayer, c.CopyPath, "mine")
		if c.BaseRevision == 0 {
			t.Errorf("the conflict has no base: %+v", c)
		}
		return nil
	})
	x.must(nil, err)
	slices.Sort(paths)
	if !slices.Equal(paths, []string{"both", "skipped"}) {
		t.Errorf("conflicts in %q, want both and skipped", paths)
	}
}
