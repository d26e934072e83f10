package node

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestGuestRestoresNothingThatItWithholds(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("symlinks need a privilege")
	}
	t.Parallel()
	owner := newHostFixture(t)
	owner.must(os.Symlink("/etc/passwd", filepath.Join(owner.root, "link")))
	for _, dir := range []string{"p/.git", "bare/objects", "bare/refs"} {
		owner.must(os.MkdirAll(filepath.Join(owner.root, dir), 0o755))
	}
	for _, file := range []string{"p/.git/config", "p/text", "bare/HEAD", "bare/config"} {
		putFile(t, owner.root, file, "text")
	}
	owner.settle()
	g := newGuestFixture(t).join(owner.invite("friend", false))
	g.wait()
	then := number(g.status().Folders[0].HeadRevision)
	owner.must(os.RemoveAll(filepath.Join(owner.root, "bare")))
	owner.settle()
	g.wait()

	var paths []string
	var info api.TreeInfo
	note := func(item api.TreeItem) error {
		if item.Info != nil {
			info = *item.Info
		} else {
			paths = append(paths, item.Path)
		}
		return nil
	}
	g.must(nil, api.OpTree.Call(g.ctx, g.client, api.TreeRequest{Target: docs(""), Rev: then}, note))
	if !slices.Equal(paths, []string{"p", "p/text"}) || info.Files != 1 || !strings.Contains(info.Notice, "left out") {
		t.Errorf("got %v, %+v", paths, info)
	}
	for _, p := range []string{"link", "p/.git", "bare/config"} {
		wantText(t, api.OpTree.Call(g.ctx, g.client, api.TreeRequest{Target: docs(p), Rev: then}, note), "is withheld")
	}

	putFile(t, g.root, "mine", "mine")
	waitUntil(t, "the status names the share", func() bool {
		f := g.status().Folders[0]
		return strings.Contains(f.Summary, "share is read-only") && strings.Contains(f.LocalOnly[0].Reason, "share is read-only")
	})
	why, err := api.OpWhy.Call(g.ctx, g.client, api.WhyRequest{Target: docs("mine")})
	if err != nil || render.Message(why.Cause) != "it was created on this machine, and the share is read-only" {
		t.Errorf("why: %+v, %v", why, err)
	}
	if fresh, err := api.OpLog.Call(g.ctx, g.client, api.LogRequest{Target: docs("")}, func(api.LogEntry) error { return nil }); !fresh.Shared {
		t.Errorf("the log's freshness: %+v, %v", fresh, err)
	}
}

func TestGuestFeedRespectsTheReserve(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	owner := newHostFixture(t)
	g := newGuestFixture(t).join(owner.invite("friend", false))
	g.wait()
	head := g.status().Folders[0].HeadRevision
	reserve := func(size string) {
		putFile(t, filepath.Dir(filepath.Dir(g.home)), "config.toml", "free_space_reserve = \""+size+"\"\n")
		g.restart()
	}
	reserve("900000 GiB")
	owner.save(owner.root, "later")
	g.expectStopped(reason.NoRoomForShare.Code(), "nearly full")
	if _, err := os.Lstat(filepath.Join(g.root, "later")); !errors.Is(err, os.ErrNotExist) || g.status().Folders[0].HeadRevision != head {
		t.Errorf("the revision was applied: %v", err)
	}
	reserve("1 MiB")
	g.wait()
	wantFile(t, g.root, "later", "content of later")
}

func TestGuestSaysThatTheOwnerIsOutOfSpace(t *testing.T) {
	t.Parallel()
	owner := newHostFixture(t)
	owner.save(owner.root, "first")
	g := newGuestFixture(t).join(owner.invite("friend", true))
	g.wait()
	reserve := func(size string) {
		owner.whileStopped(func() { putFile(t, string(owner.n.home), "config.toml", "free_space_reserve = \""+size+"\"\n") })
	}
	reserve("900000 GiB")
	putFile(t, g.root, "mine", "mine")
	var st api.Status
	waitUntil(t, "the status says why the save waits", func() bool {
		st = g.status()
		return strings.Contains(st.Folders[0].Summary, "queued because the owner's machine is out of disk space")
	})
	if f := st.Folders[0]; f.InSync || !f.Share.Cause.Is(reason.OwnerOutOfSpace) || len(st.Problems) == 0 {
		t.Errorf("in sync: %v, cause: %v, problems: %v", f.InSync, f.Share.Cause, st.Problems)
	}
	g.must(api.OpStatus.Call(g.ctx, g.client, api.StatusRequest{Linearizable: true}))

	reserve("1 MiB")
	g.await(reason.InSyncWithOwner.Code())
	owner.settle()
	wantFile(t, owner.root, "mine", "mine")
}
