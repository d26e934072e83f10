package backup_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/recovery"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestRecoveryKeepsFoldersOutOfTheBackup(t *testing.T) {
	t.Parallel()
	a := newCluster(t)
	a.save("file", kib)
	disk := t.TempDir()
	added := call(a, api.OpBackupAdd, api.BackupAddRequest{Name: backupName, URL: disk})
	a.awaitState(api.BackupCurrent)
	a.stop()

	places := []string{disk, filepath.Join(disk, "new", "Sync")}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(disk, link); err == nil { // Windows may not allow it.
		places = append(places, link)
	}
	for _, to := range places {
		_, err := recovery.Recover(t.Context(), recovery.RecoverOptions{
			Home: newMachine(t).home, Backup: api.BackupAddRequest{URL: disk, Key: added.Key}, To: to, ReadOnly: true,
			Listen:     testutil.PrivateLoopback(),
			Progress:   func(int64, int64) {},
			WriteFiles: func(recovery.RestoreResult) error { return nil },
		})
		if err == nil || !strings.Contains(err.Error(), "inside the backup") {
			t.Errorf("recovering to %s: %v, want a refusal", to, err)
		}
		if _, err := os.Lstat(filepath.Join(to, folderName)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("recovering to %s has created a directory in the backup", to)
		}
	}
}

func TestRecoveryHasWhatWasSetAside(t *testing.T) {
	t.Parallel()
	a := newCluster(t)
	current := a.save("file", kib)
	a.set("mode", "receive")
	mine := []byte(strings.Repeat("only in history ", kib))
	must(t, os.WriteFile(filepath.Join(a.root, "file"), mine, 0o644))
	call(a, api.OpFolderRevert, api.FolderRevertRequest{Name: folderName})
	revision := a.wait(0)
	disk := t.TempDir()
	added := call(a, api.OpBackupAdd, api.BackupAddRequest{Name: backupName, URL: disk})
	a.awaitState(api.BackupCurrent)
	a.stop()

	b := newMachine(t)
	res, err := recovery.Recover(t.Context(), recovery.RecoverOptions{
		Home: b.home, Backup: api.BackupAddRequest{URL: disk, Key: added.Key}, To: filepath.Dir(b.root), ReadOnly: true,
		Listen:   testutil.PrivateLoopback(),
		Progress: func(int64, int64) {},
		WriteFiles: func(recovery.RestoreResult) error {
			b.start()
			b.wait(0)
			return nil
		},
	})
	must(t, err)
	if res.Incomplete > 0 || len(res.Corruption) > 0 {
		t.Errorf("the backup is incomplete: %+v", res)
	}
	b.checkReads(current, version{path: fmt.Sprintf("aside-r%d/file", revision), revision: revision, data: mine})
	if _, problems := b.verify(api.VerifyRequest{Folder: folderName}); len(problems) > 0 {
		t.Errorf("verify finds %+v", problems)
	}
}
