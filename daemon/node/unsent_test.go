package node

import (
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

func TestWaitForAllCoversAServerThatHasYetToKeepANewFolder(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	nodes := voterCluster(t)
	server, laptop := nodes[0], nodes[1]
	if _, err := api.OpNodeSet.Call(ctx, server.api(), api.NodeSetRequest{Name: server.cfg.Name, Server: "true"}); err != nil {
		t.Fatal(err)
	}
	f := newKeptFolder(t, ctx, laptop)
	putFile(t, f.root, "film", incompressible(1<<20))
	f.check(api.OpWait.Call(ctx, laptop.api(), api.WaitRequest{All: true, Timeout: time.Minute}))
	if copies := f.replication(laptop); copies.Keeper(server.self).Complete() < copies.Head {
		t.Errorf("the server has not stored the file: %+v", copies)
	}
}

func isSaveRefusal(r *reason.Reason) bool { return r.Is(reason.DriveSavesRefused) }

// queueSaveForRemovedFolder leaves the laptop with a queued save of "diary" for a folder that the server has removed.
func queueSaveForRemovedFolder(t *testing.T) (server, laptop *checkedMachine) {
	server = newSyncingMachine(t)
	invite, err := api.OpInvite.Call(server.ctx, server.client, api.InviteRequest{Role: "auto"})
	server.must(err)
	laptop = newCheckedMachine(t, "b", invite.Token)
	laptop.start()
	laptop.must(laptop.addFolder(laptop.root))
	_, err = api.OpNodeSet.Call(server.ctx, server.client, api.NodeSetRequest{Name: "a", Server: "true"})
	server.must(err)
	laptop.save("second")

	server.stop()
	putFile(t, laptop.root, "diary", "saved offline")
	laptop.await("the save to be queued", func(st api.Status) bool { return st.Folders[0].QueuedSaves > 0 })
	laptop.stop()
	server.start()
	_, err = api.OpFolderRemove.Call(server.ctx, server.client, api.FolderRemoveRequest{Name: "docs", Everywhere: true})
	server.must(err)
	laptop.start()
	laptop.await("a notice of the refused save", func(st api.Status) bool { return slices.ContainsFunc(st.NoticeReasons, isSaveRefusal) })
	return server, laptop
}

func TestQueuedSaveIsNoProblemOnceItsDirectorySyncsAgain(t *testing.T) {
	t.Parallel()
	_, laptop := queueSaveForRemovedFolder(t)
	if _, err := api.OpWait.Call(laptop.ctx, laptop.client, api.WaitRequest{Timeout: time.Minute}); err == nil {
		t.Error("wait succeeded although no folder has the file")
	}
	laptop.must(laptop.addFolder(laptop.root))
	_, err := api.OpWait.Call(laptop.ctx, laptop.client, api.WaitRequest{Timeout: time.Minute})
	laptop.must(err)
	if text, _ := readVersion(laptop.ctx, laptop.client, docs("diary"), api.Rev{Kind: api.RevHead}); text != "saved offline" {
		t.Errorf("the new folder has %q", text)
	}
	laptop.await("the notice to end", func(st api.Status) bool { return !slices.ContainsFunc(st.NoticeReasons, isSaveRefusal) })
}

func TestQueuedSaveOutlastsRemovalEverywhere(t *testing.T) {
	t.Parallel()
	server, _ := queueSaveForRemovedFolder(t)
	_, err := api.OpFolderRestore.Call(server.ctx, server.client, api.RemovedFolderRequest{Name: "docs"})
	server.must(err)
	waitUntil(t, "the save to be in history", func() bool {
		text, _ := readVersion(server.ctx, server.client, docs("diary"), api.Rev{Kind: api.RevHead})
		return text == "saved offline"
	})
}
