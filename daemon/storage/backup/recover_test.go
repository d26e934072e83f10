package backup_test

import (
	"errors"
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
