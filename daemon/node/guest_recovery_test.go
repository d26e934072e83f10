package node

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/share/guest"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// backUp returns a function that replaces the member and its folder with what they are now.
func (f *hostFixture) backUp() (restore func()) {
	var archive bytes.Buffer
	toArchive := func(api.BackupInfo) io.Writer { return &archive }
	_, err := api.OpBackup.Call(f.ctx, f.n.api(), api.BackupRequest{}, toArchive)
	f.must(err)
	return func() {
		h := string(f.n.home)
		address := f.n.transport.ListenAddr().String()
		f.whileStopped(func() {
			f.must(os.RemoveAll(h))
			f.must(os.RemoveAll(f.root))
			_, err := Restore(f.ctx, RestoreOptions{Home: h, In: &archive, Listen: address, Alone: true})
			f.must(err)
		})
		f.must(f.n.quorum.Barrier(f.ctx))
		f.addFolder("docs")
		f.settle()
	}
}

func (g *guestFixture) settings() guest.Settings {
	g.t.Helper()
	settings, err := guest.LoadSettings(g.home)
	g.must(nil, err)
	return settings
}

// forgetKeys makes the owner's keys unknown to a stopped guest, as a recovery from a bucket does.
func (g *guestFixture) forgetKeys() {
	settings := g.settings()
	for i := range settings.Grant.Members {
		settings.Grant.Members[i].Key = id.Node{1}
	}
	g.must(nil, home.WriteJSON(filepath.Join(g.home, "share.json"), settings))
}

// loseGuestsFiles returns a stopped writer that has the only copy of some files that its owner had confirmed.
func loseGuestsFiles(t *testing.T) (*hostFixture, *guestFixture) {
	owner := newHostFixture(t)
	owner.save(owner.root, "plan")
	owner.save(owner.root, "list")
	g := newGuestFixture(t).join(owner.invite("friend", true))
	g.wait()
	restore := owner.backUp()
	mkdir(t, g.root, "album")
	for _, name := range []string{"list", "album/photo", "album/notes"} {
		putFile(t, g.root, name, "sent "+name)
	}
	g.wait()
	owner.whileStopped(func() {
		for _, name := range []string{"plan", "album/notes", "album/new"} {
			putFile(t, g.root, name, "queued "+name)
		}
		queue := api.UndoRequest{Target: docs(""), DryRun: true, SaveFirst: true}
		g.must(api.OpUndo.Call(g.ctx, g.client, queue, ignoreChange))
		g.stop()
	})
	restore()
	return owner, g
}

func wantGuestsFilesBack(t *testing.T, owner *hostFixture, g *guestFixture) {
	t.Helper()
	waitUntil(t, "the guest is in sync", func() bool { return g.tryWait() == nil })
	owner.settle()
	for _, root := range []string{g.root, owner.root} {
		wantFile(t, root, "album/photo", "sent album/photo")
		for _, name := range []string{"plan", "album/notes", "album/new"} {
			wantFile(t, root, name, "queued "+name)
		}
		copies, _ := filepath.Glob(filepath.Join(root, "list*conflict*"))
		if len(copies) != 1 {
			t.Fatalf("%s has the conflict copies %v", root, copies)
		}
		wantFile(t, root, filepath.Base(copies[0]), "sent list")
	}
	if aside, _ := filepath.Glob(filepath.Join(g.root, ".lockstep", "reverted", "*")); len(aside) > 0 {
		t.Errorf("files were set aside in %v", aside)
	}
}

func TestGuestCarriesOnWithASuccessor(t *testing.T) {
	t.Parallel()
	owner, g := loseGuestsFiles(t)
	g.forgetKeys()
	g.start()
	g.expectStopped(reason.OwnerSuspended, "suspended")
	owner.setShare(api.ShareSetRequest{Resume: true})
	wantGuestsFilesBack(t, owner, g)
	if got := g.settings().Grant.Members[0].Key; got != owner.n.self {
		t.Errorf("the guest knows the key %s, want %s", got, owner.n.self)
	}
}

func TestNewInvitationKeepsWhatARecoveryLost(t *testing.T) {
	t.Parallel()
	owner, old := loseGuestsFiles(t)
	old.must(nil, guest.SaveBases(home.Dir(old.home), old.settings().Folder, old.root, slog.New(slog.DiscardHandler)))
	old.must(nil, os.Remove(folder.MarkerPath(old.root)))
	old.must(api.OpShareRemove.Call(old.ctx, owner.n.api(), api.ShareRemoveRequest{Folder: "docs", Name: "friend"}))
	g := newGuestFixture(t)
	g.root = old.root
	wantGuestsFilesBack(t, owner, g.join(owner.invite("friend", true)))
}

func TestReaderKeepsWhatARecoveryLost(t *testing.T) {
	t.Parallel()
	owner := newHostFixture(t)
	owner.save(owner.root, "plan")
	g := newGuestFixture(t).join(owner.invite("friend", false))
	g.wait()
	restore := owner.backUp()
	putFile(t, owner.root, "plan", "newer")
	owner.save(owner.root, "lost")
	g.wait()
	g.stop()
	restore()
	owner.setShare(api.ShareSetRequest{Resume: true})
	g.start()
	waitUntil(t, "the reader reports its files", func() bool {
		st, err := api.OpStatus.Call(g.ctx, g.client, api.StatusRequest{})
		return err == nil && len(st.Folders) == 1 && len(st.Folders[0].LocalOnly) == 2 && !st.Folders[0].InSync
	})
	wantFile(t, g.root, "plan", "newer")
	wantFile(t, g.root, "lost", "content of lost")
}

func TestRevokedGuestAcceptsNoSuccessor(t *testing.T) {
	t.Parallel()
	owner := newHostFixture(t)
	g := newGuestFixture(t).join(owner.invite("friend", true))
	g.wait()
	restore := owner.backUp()
	g.must(api.OpShareRemove.Call(g.ctx, owner.n.api(), api.ShareRemoveRequest{Folder: "docs", Name: "friend"}))
	g.expectStopped(reason.OwnerRevoked, "no longer shares")
	g.stop()
	restore()
	owner.setShare(api.ShareSetRequest{Resume: true})
	g.forgetKeys()
	g.start()
	g.expectStopped(reason.OwnerRevoked, "no longer shares")
}

func TestRemovedMemberCannotPassForASuccessor(t *testing.T) {
	t.Parallel()
	owner := newHostFixture(t)
	g := newGuestFixture(t).join(owner.invite("friend", true))
	g.wait()
	d := &doorstep{t: t, ctx: owner.ctx, node: owner.n}
	stolen := d.newKey()
	d.admit(stolen, "stolen")
	known := *g.settings().Grant.Recognition
	d.remove(stolen)
	var renewed *protocol.Secret
	waitUntil(t, "the guest has another secret", func() bool {
		renewed = g.settings().Grant.Recognition
		return renewed != nil && *renewed != known
	})
	owner.must(protocol.Challenge(owner.ctx, *renewed, g.settings().Grant.Members[0]))
}
