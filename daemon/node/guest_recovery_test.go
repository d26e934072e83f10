package node

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/guest"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// backUp returns a function that replaces the member with a copy of its home as it is now, and recovers the
// cluster from that. The folder is then synced anew. The directories in lose are missing afterwards.
func (f *hostFixture) backUp(lose ...string) (restore func()) {
	h := f.n.home
	saved := filepath.Join(f.t.TempDir(), "home")
	f.whileStopped(func() { f.must(os.CopyFS(saved, os.DirFS(string(h)))) })
	f.must(f.n.quorum.Barrier(f.ctx))
	return func() {
		f.whileStopped(func() {
			f.must(os.RemoveAll(string(h)))
			f.must(os.RemoveAll(f.root))
			f.must(os.Chmod(saved, 0o700))
			f.must(os.Chmod(filepath.Join(home.Dir(saved).IdentityDir(), transport.KeyFile), 0o600))
			f.must(os.Rename(saved, string(h)))
			f.must(rejoin.BeginRecover(h, &cluster.FatalError{Remedy: cluster.Recover, Reason: "restored", RemoveOthers: true}))
			f.must(rejoin.Resume(f.ctx, h))
			for _, dir := range lose {
				f.must(os.RemoveAll(dir))
			}
			f.must(os.RemoveAll(h.Path("folders.json")))
		})
		f.must(f.n.quorum.Barrier(f.ctx))
		if len(lose) == 0 {
			_, err := api.OpFolderRemove.Call(f.ctx, f.n.api(), api.FolderRemoveRequest{Name: "docs"})
			f.must(err)
		}
		f.addFolder("docs")
		if len(lose) == 0 {
			f.settle()
		}
	}
}

func (g *guestFixture) settings() guest.Settings {
	g.t.Helper()
	settings, err := guest.LoadSettings(g.home)
	g.must(nil, err)
	return settings
}

// forgetKeys makes the owner's keys unknown to a stopped guest, as a recovery from a backup does.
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
	g.expectStopped(reason.OwnerSuspended.Code(), "suspended")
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

// lostPhoto has several chunks.
var lostPhoto = func() string {
	data := make([]byte, 3<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return string(data)
}()

// loseContent returns a stopped guest, and an owner that has recovered the history of its files but no content.
// The last revision adds the photo.
func loseContent(t *testing.T, write bool) (*hostFixture, *guestFixture) {
	owner := newHostFixture(t)
	owner.save(owner.root, "plan")
	g := newGuestFixture(t).join(owner.invite("friend", write))
	g.wait()
	if write {
		putFile(t, g.root, "photo", lostPhoto)
	} else {
		putFile(t, owner.root, "photo", lostPhoto)
		owner.settle()
	}
	g.wait()
	g.stop()
	owner.backUp(owner.n.home.PacksDir(), owner.n.home.LocalDir())()
	return owner, g
}

// wantStored checks that the member can read all versions of its files.
func (f *hostFixture) wantStored() {
	f.t.Helper()
	v := f.n.machine.View()
	defer v.Close()
	f.must(v.In(f.docs()).EachContent(func(c meta.Content) error {
		if !f.n.chunks.IsStored(f.ctx, workspace.FileOf(c.Content)) {
			return fmt.Errorf("the owner lacks the %d bytes of revision %d", c.Size, c.Revision)
		}
		return nil
	}))
}

func TestGuestSuppliesLostContent(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]bool{"writer": true, "reader": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			owner, g := loseContent(t, write)
			owner.setShare(api.ShareSetRequest{Resume: true})
			g.start()
			g.wait()
			owner.wantStored()
			owner.settle()
			wantFile(t, owner.root, "photo", lostPhoto)
		})
	}
}

func TestGuestSuppliesLostContentBeforeItIsRolledBack(t *testing.T) {
	t.Parallel()
	owner, g := loseContent(t, true)
	v := owner.n.machine.View()
	head, err := v.In(owner.docs()).Head()
	owner.must(errors.Join(err, v.Close()))
	before := api.Rev{Kind: api.RevNumber, Number: uint64(head.Revision - 1)}
	rollback := api.RollbackRequest{Target: docs("photo"), Rev: before}
	g.must(api.OpRollback.Call(g.ctx, owner.n.api(), rollback, ignoreChange))
	owner.setShare(api.ShareSetRequest{Resume: true})
	g.start()
	g.wait()
	owner.wantStored()
	if _, err := os.Lstat(filepath.Join(g.root, "photo")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the guest has not followed the rollback: %v", err)
	}
}

func TestReaderSaysThatTheOwnerHasNoRoomForLostContent(t *testing.T) {
	t.Parallel()
	owner, g := loseContent(t, false)
	owner.setShare(api.ShareSetRequest{Resume: true})
	configure := func(reserve string) {
		putFile(t, string(owner.n.home), "config.toml", "free_space_reserve = \""+reserve+"\"\n")
	}
	owner.whileStopped(func() { configure("900000 GiB") })
	g.start()
	if g.await(reason.OwnerOutOfSpace.Code()).Folders[0].InSync {
		t.Error("the guest is in sync, although the owner lacks its content")
	}

	owner.whileStopped(func() { configure("1 MiB") })
	g.wait()
	owner.wantStored()
}

func TestNewInvitationSuppliesLostContent(t *testing.T) {
	t.Parallel()
	owner, old := loseContent(t, true)
	old.must(nil, os.Remove(folder.MarkerPath(old.root)))
	g := newGuestFixture(t)
	g.root = old.root
	g.join(owner.invite("again", true)).wait()
	owner.wantStored()
}

func TestHostTakesOnlyTheLostContentThatAGuestCanSee(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	f.save(f.root, "past")
	v := f.n.machine.View()
	var past protocol.VersionRef
	f.must(v.In(f.docs()).History("past", func(x meta.Version) error {
		past = protocol.VersionRef{Entry: x.ID, Version: x.VersionID}
		return nil
	}))
	f.must(v.Close())
	f.must(os.Remove(filepath.Join(f.root, "past")))
	f.save(f.root, "plan")
	f.save(f.addFolder("other"), "secret")
	g := f.guest("friend")
	f.backUp(f.n.home.PacksDir(), f.n.home.LocalDir())()
	f.setShare(api.ShareSetRequest{Resume: true})
	client := f.dial(g.key, f.n)

	wanted := func() (all []protocol.Wanted) {
		caughtUp := errors.New("caught up")
		err := client.Follow(f.ctx, protocol.Cursor{}, func(item protocol.Item) error {
			if item.Wanted != nil {
				all = append(all, *item.Wanted)
			}
			if item.CaughtUp != nil {
				return caughtUp
			}
			return nil
		})
		if !errors.Is(err, caughtUp) {
			t.Fatal(err)
		}
		return all
	}
	supply := func(version protocol.VersionRef, text string) error {
		var content bytes.Buffer
		w := protocol.NewFileWriter(&content)
		_, err := w.Write([]byte(text))
		f.must(errors.Join(err, w.End()))
		return client.Supply(f.ctx, version, &content)
	}
	plan := wanted()
	if len(plan) != 1 || plan[0].Size != int64(len("content of plan")) {
		t.Fatalf("the member wants %+v", plan)
	}
	f.wantRefusal(supply(past, "content of past"), protocol.NotVisible)
	f.wantRefusal(supply(plan[0].Of, "content of nalp"), protocol.Invalid)
	if len(wanted()) != 1 {
		t.Error("the member has taken wrong content")
	}
	f.must(supply(plan[0].Of, "content of plan"))
	if rest := wanted(); len(rest) != 0 {
		t.Errorf("the member still wants %+v", rest)
	}
}

func TestRevokedGuestAcceptsNoSuccessor(t *testing.T) {
	t.Parallel()
	owner := newHostFixture(t)
	g := newGuestFixture(t).join(owner.invite("friend", true))
	g.wait()
	restore := owner.backUp()
	g.must(api.OpShareRemove.Call(g.ctx, owner.n.api(), api.ShareRemoveRequest{Folder: "docs", Name: "friend"}))
	g.expectStopped(reason.OwnerRevoked.Code(), "no longer shares")
	g.stop()
	restore()
	owner.setShare(api.ShareSetRequest{Resume: true})
	g.forgetKeys()
	g.start()
	g.expectStopped(reason.OwnerRevoked.Code(), "no longer shares")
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
