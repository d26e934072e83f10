package node

import (
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// onlyCopyFixture is a server that leaves Samira's own folder to the backup "cloud", which is on a disk.
type onlyCopyFixture struct {
	*appFixture
	disk   string
	folder id.Folder
}

func newOnlyCopyFixture(t *testing.T) onlyCopyFixture {
	f := onlyCopyFixture{appFixture: newAppFixture(t), disk: t.TempDir()}
	f.addApp("samira", "laptop")
	f.addBackup(api.BackupAddRequest{URL: f.disk, StaysAttached: true, OnlyCopy: new(true)})
	folder, err := f.n.registry.ByName("samira")
	f.must(err)
	f.folder = folder.ID
	return f
}

func (f onlyCopyFixture) addBackup(request api.BackupAddRequest) {
	request.Name = "cloud"
	_, err := api.OpBackupAdd.Call(f.ctx, f.n.api(), request)
	f.must(err)
}

func (f onlyCopyFixture) save(path, content string) {
	photoFixture{f.hostFixture}.change("samira", saveOf(path, content), content)
}

func (f onlyCopyFixture) stat(path string) (api.DriveEntry, error) {
	return f.n.trees.Stat(f.ctx, api.DriveStatRequest{DriveTree: api.DriveTree{Folder: "samira"}, Path: api.RawPath(path)})
}

func (f onlyCopyFixture) isStored(path string) bool {
	file, err := f.stat(path)
	f.must(err)
	return f.n.chunks.For(f.folder).SeemsStored(f.ctx, chunks.File{Size: file.Size, Content: file.Hash})
}

func (f onlyCopyFixture) awaitEviction(path string) {
	waitUntil(f.t, path+" to be evicted", func() bool {
		_, err := api.OpGC.Call(f.ctx, f.n.api(), api.GCRequest{Now: true})
		return err == nil && !f.isStored(path)
	})
}

func (f onlyCopyFixture) isLeftToBackup() bool {
	v := f.n.machine.View()
	defer v.Close()
	copies, err := v.Keepers(f.folder).Replication()
	f.must(err)
	return !copies.SoleBackup.IsZero()
}

// A browser that has paused a download must not keep the server from making room for uploads.
func TestStalledDownloadDoesNotBlockEviction(t *testing.T) {
	f := newOnlyCopyFixture(t)
	film := make([]byte, 8<<20) // more than is read ahead
	rand.NewChaCha8([32]byte{}).Read(film)
	f.save("film", string(film))
	var content strings.Builder
	request := api.CatRequest{Target: api.Target{Folder: "samira", Rel: "film"}, Rev: api.Rev{Kind: api.RevHead}}
	f.must(api.OpCat.Call(f.ctx, f.n.api(), request, func(api.CatInfo) io.Writer {
		f.awaitEviction("film")
		return &content
	}))
	if content.String() != string(film) {
		t.Errorf("downloaded %d wrong bytes", content.Len())
	}
}

func TestOnlyCopyEndsOnlyWhileTheBackupCanBeRead(t *testing.T) {
	f := newOnlyCopyFixture(t)
	waitUntil(t, "the folder to be left to the backup", f.isLeftToBackup)
	turnOff := api.BackupAddRequest{Name: "cloud", OnlyCopy: new(false)}

	f.restart(func(string) { f.must(os.Rename(f.disk, f.disk+"-away")) })
	_, err := api.OpBackupAdd.Call(f.ctx, f.n.api(), turnOff)
	if err == nil || !f.isLeftToBackup() || !f.n.backups.HasOnlyCopy() {
		t.Errorf("it was turned off while the backup was away: %v", err)
	}
	t.Log(err)

	f.restart(func(string) { f.must(os.Rename(f.disk+"-away", f.disk)) })
	f.addBackup(turnOff)
	if f.isLeftToBackup() {
		t.Error("the folder is still left to the backup")
	}
}

// The last request to the backup has succeeded, so only a new one shows that it is away.
func TestOnlyCopyDoesNotEndJustAfterTheBackupWentAway(t *testing.T) {
	f := newOnlyCopyFixture(t)
	f.save("diary", "dear diary")
	f.awaitEviction("diary")
	f.must(os.Rename(f.disk, f.disk+"-away"))
	_, err := api.OpBackupAdd.Call(f.ctx, f.n.api(), api.BackupAddRequest{Name: "cloud", OnlyCopy: new(false)})
	if err == nil || !f.isLeftToBackup() || !f.n.backups.HasOnlyCopy() {
		t.Errorf("it was turned off while the backup was away: %v", err)
	}
}

// After a recovery, the server has no content, and the backup has no watermark yet.
func TestFilesAreNotLostWhileTheirOnlyCopyIsUnconfirmed(t *testing.T) {
	f := newOnlyCopyFixture(t)
	f.save("diary", "dear diary")
	f.awaitEviction("diary")

	// An absent disk keeps the watermark from advancing again.
	f.restart(func(string) { f.must(os.Rename(f.disk, f.disk+"-away")) })
	void := command.KeeperCmd{Op: command.KeeperVoid, Folder: f.folder, Keeper: command.Keeper{ID: f.n.backups.States()[0].ID}}
	_, err := f.n.proposer.Do(f.ctx, void)
	f.must(err)

	risk, err := f.n.keepers.HandOver(f.ctx, f.n.members.Self())
	if err != nil || !slices.Contains(risk.Folders, "samira") {
		t.Errorf("leaving would risk %q, with the error %v", risk.Folders, err)
	}
	if _, err := api.OpBackupRemove.Call(f.ctx, f.n.api(), api.BackupRemoveRequest{Name: "cloud"}); err == nil {
		t.Error("the backup with the only copy was removed without force")
	}
	restored, err := api.OpRestored.Call(f.ctx, f.n.api(), api.RestoredRequest{})
	f.must(err)
	if restored.Removed > 0 || !restored.Incomplete {
		t.Errorf("the result is %+v, want it to be incomplete and to remove nothing", restored)
	}
	if _, err := f.stat("diary"); err != nil {
		t.Errorf("the file is gone: %v", err)
	}
}
