package backup_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/recovery"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
)

// awaitOnlyWriter waits until m lists one backup, which works and has the given writer.
func (m *machine) awaitOnlyWriter(name string) {
	m.t.Helper()
	eventually(m.t, func() error {
		list := m.status().Backups
		if len(list) != 1 || list[0].Writer != name || list[0].Cause != nil {
			return fmt.Errorf("the remotes are %+v, want one on %s", list, name)
		}
		return nil
	})
}

func TestMovedDiskIsListedOnce(t *testing.T) {
	t.Parallel()
	a := newCluster(t)
	b := a.invite()
	a.save("file", kib)
	onA := api.BackupAddRequest{Name: backupName, URL: t.TempDir(), StaysAttached: true}
	onB := api.BackupAddRequest{Name: backupName, URL: filepath.Join(t.TempDir(), "disk"), StaysAttached: true}
	onB.Key = call(a, api.OpBackupAdd, onA).Key
	a.awaitState(api.BackupCurrent)

	must(t, os.Rename(onA.URL, onB.URL))
	a.awaitState(api.BackupFailed)
	call(b, api.OpBackupAdd, onB)
	a.awaitOnlyWriter("b")
	b.awaitOnlyWriter("b")

	must(t, os.Rename(onB.URL, onA.URL))
	call(a, api.OpBackupAdd, onA)
	a.awaitOnlyWriter("a")
	b.awaitOnlyWriter("a")
}

func TestSampleComesFromTheBackup(t *testing.T) {
	t.Parallel()
	a := newCluster(t)
	a.save("file", 1024*kib)
	disk := t.TempDir()
	added := call(a, api.OpBackupAdd, api.BackupAddRequest{Name: backupName, URL: disk})
	a.awaitState(api.BackupCurrent)

	wrong, err := repository.NewKey()
	must(t, err)
	_, err = try(a, api.OpBackupTest, api.BackupTestRequest{Name: backupName, Key: wrong})
	mustFail(t, err, repository.ErrWrongKey)
	typed := strings.ToLower(added.Key[:15] + " " + added.Key[15:40] + "\r\n" + added.Key[40:])
	req := api.BackupTestRequest{Name: backupName, Key: typed}
	if res := call(a, api.OpBackupTest, req); res.Files != 1 || len(res.Failed) > 0 {
		t.Errorf("an intact backup gives %+v", res)
	}

	packs, err := filepath.Glob(filepath.Join(disk, "*", "packs", "*"))
	must(t, err)
	for _, name := range packs {
		data, err := os.ReadFile(name)
		must(t, err)
		if len(data) > 512*kib { // The others have only metadata.
			data[len(data)/2] ^= 1
			must(t, os.WriteFile(name, data, 0o600))
		}
	}
	if res := call(a, api.OpBackupTest, req); res.Files != 0 || len(res.Failed) != 1 {
		t.Errorf("a damaged backup gives %+v", res)
	}
}

func TestKeyIsShownOnlyUntilConfirmed(t *testing.T) {
	t.Parallel()
	a := newCluster(t)
	check := func(name, wantKey string) {
		t.Helper()
		shown, err := try(a, api.OpBackupKey, api.BackupKeyRequest{Name: name})
		if shown.Key != wantKey {
			t.Errorf("%s shows the key %q (%v), want %q", name, shown.Key, err, wantKey)
		}
		for _, r := range a.status().Backups {
			if r.Name == name && r.KeyUnconfirmed != (wantKey != "") {
				t.Errorf("the status is %+v", r)
			}
		}
	}
	inTerminal := api.BackupAddRequest{Name: "terminal", URL: t.TempDir()}
	otherKey := call(a, api.OpBackupAdd, inTerminal).Key
	inTerminal.ConfirmKeyLater = true // Changing a backup must not reveal its key.
	call(a, api.OpBackupAdd, inTerminal)
	check("terminal", "")

	disk := t.TempDir()
	key := call(a, api.OpBackupAdd, api.BackupAddRequest{Name: backupName, URL: disk, ConfirmKeyLater: true}).Key
	call(a, api.OpBackupAdd, api.BackupAddRequest{Name: backupName, URL: disk})
	_, err := try(a, api.OpBackupConfirmKey, api.BackupConfirmKeyRequest{Name: backupName, Key: otherKey})
	mustFail(t, err, repository.ErrWrongKey)
	check(backupName, key)

	call(a, api.OpBackupConfirmKey, api.BackupConfirmKeyRequest{Name: backupName, Key: key})
	check(backupName, "")
	a.stop()
	a.start()
	check(backupName, "")
}

func TestWrongDirectoryIsExplained(t *testing.T) {
	t.Parallel()
	a := newCluster(t)
	top := t.TempDir()
	disk := filepath.Join(top, "disk")
	inside := filepath.Join(disk, "backup")
	must(t, os.Mkdir(disk, 0o755))
	key := call(a, api.OpBackupAdd, api.BackupAddRequest{Name: backupName, URL: inside}).Key
	a.awaitState(api.BackupCurrent)

	const unplugged = "the backup's disk is not there"
	check := func(err error, want string) {
		t.Helper()
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, `"owner"`) {
			t.Errorf("got %q, want %q and no name of an object", got, want)
		}
	}
	for dir, want := range map[string]string{
		disk:                       "this directory is not a backup, but there is one in " + inside,
		top:                        "this directory is not a backup",
		t.TempDir():                unplugged, // It may be a mount point.
		filepath.Join(top, "gone"): unplugged,
	} {
		req := api.BackupAddRequest{Name: backupName, URL: dir, Key: key}
		_, err := try(a, api.OpBackupAdd, req)
		check(err, want)
		_, err = recovery.SnapshotTimes(t.Context(), req)
		check(err, want)
	}

	must(t, os.Rename(disk, disk+".away"))
	_, err := try(a, api.OpBackupTest, api.BackupTestRequest{Name: backupName, Key: key})
	check(err, unplugged)
}
