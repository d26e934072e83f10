package backup_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/recovery"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// The tests in this file are sequential, because failpoints are global.

// disk is a backup in a directory that can fill up.
type disk struct {
	t       *testing.T
	request api.BackupAddRequest
}

// addDisk makes m the writer of a new disk, and waits for the upload.
func (m *machine) addDisk() *disk {
	m.t.Helper()
	m.t.Cleanup(failpoint.Reset)
	d := &disk{t: m.t, request: api.BackupAddRequest{Name: backupName, URL: m.t.TempDir(), StaysAttached: true}}
	d.request.Key = call(m, api.OpBackupAdd, d.request).Key
	m.wait(2)
	return d
}

// used returns the size of all files on the disk.
func (d *disk) used() (size int64) {
	_ = filepath.Walk(d.request.URL, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			size += info.Size()
		}
		return nil
	})
	return size
}

// fill leaves no byte free.
func (d *disk) fill() {
	capacity := d.used()
	failpoint.Set("backend/written", func() error {
		if d.used() > capacity {
			return syscall.ENOSPC
		}
		return nil
	})
}

// awaitUsedBelow waits until the files on the disk take less than limit bytes.
func (d *disk) awaitUsedBelow(limit int64) {
	d.t.Helper()
	eventually(d.t, func() error {
		if used := d.used(); used >= limit {
			return fmt.Errorf("the disk still holds %d bytes", used)
		}
		return nil
	})
}

// recover starts a new machine from nothing but the disk.
func (d *disk) recover() *machine {
	d.t.Helper()
	m := newMachine(d.t)
	_, err := recovery.Recover(d.t.Context(), recovery.RecoverOptions{
		Home: m.home, Backup: d.request, Listen: testutil.PrivateLoopback(), To: filepath.Dir(m.root), ReadOnly: true,
		Progress:   func(int64, int64) {},
		WriteFiles: func(recovery.RestoreResult) error { return nil },
	})
	must(d.t, err)
	m.start()
	return m
}

// checkSaysFull checks all that m says about its backup, whose last complete copy is from the time saved.
func (m *machine) checkSaysFull(saved time.Time) {
	m.t.Helper()
	st := m.status()
	full := st.Backups[0]
	text := render.Message(reason.BackupProblem(full.Writer, full.Name, full.Cause))
	if !strings.Contains(text, "is full") || !strings.Contains(text, saved.Local().Format("Monday, 2006-01-02 15:04")) {
		m.t.Errorf("the status says %q", text)
	}
	if text := render.Text(st.Folders[0].Replication.Reasons...); !strings.Contains(text, `"offsite" has no room`) {
		m.t.Errorf("the folder's status says %q", text)
	}
}

func TestFullDiskGoesOnAfterPurge(t *testing.T) {
	a := newCluster(t)
	family := a.save("family", 128*kib)
	d := a.addDisk()
	a.save("stored film", 512*kib)
	a.wait(2)
	saved := a.awaitState(api.BackupCurrent).Saved
	d.fill()
	a.save("unstored film", 1024*kib)
	// A save waits in memory for the next snapshot, so nothing has found the disk full yet.
	if got := a.status().Backups[0]; got.State == api.BackupCurrent {
		t.Errorf("the backup passes for current without the last save: %+v", got)
	}
	a.tag("upload-now")
	a.awaitState(api.BackupFailed)
	a.checkSaysFull(saved)

	a.purge("stored film")
	for _, h := range a.purge("unstored film").Holders {
		if h.State == api.HolderOffline {
			t.Errorf("the purge says %q", h.Summary)
		}
	}
	spring := a.save("spring", 256*kib)
	call(a, api.OpGC, api.GCRequest{Now: true})
	a.awaitState(api.BackupCurrent)
	a.awaitHolders()
	d.awaitUsedBelow((128 + 256 + 64) * kib)
	d.recover().checkReads(family, spring)
}

// The loss of its index resets the disk's watermark. Retention then prunes the version that the disk has, although
// the next one does not fit.
func TestFullDiskKeepsLastCopies(t *testing.T) {
	a := newCluster(t)
	backedUp := a.save("thesis", 128*kib)
	d := a.addDisk()
	a.save("film", 512*kib)
	a.wait(2)
	saved := a.awaitState(api.BackupCurrent).Saved
	d.fill()
	must(t, os.Remove(filepath.Join(a.root, "film")))
	edited := a.save("thesis", 1024*kib)
	a.set("retention", "last=1")
	a.awaitState(api.BackupFailed)

	t.Log("after a restart, it is still full, and frees the deleted file when the delay is over")
	a.stop()
	must(t, os.RemoveAll(home.Dir(a.home).Path(home.BackupsDir)))
	a.eraseDelay = "0s"
	a.start()
	a.checkSaysFull(saved)
	a.awaitNoCopy()
	call(a, api.OpGC, api.GCRequest{})
	d.awaitUsedBelow((128 + 64) * kib)
	a.checkSaysFull(saved)
	d.recover().checkReads(backedUp)

	t.Log("it goes on when something else is deleted from the disk")
	failpoint.Reset()
	call(a, api.OpGC, api.GCRequest{})
	a.awaitState(api.BackupCurrent)
	d.recover().checkReads(edited)
}
