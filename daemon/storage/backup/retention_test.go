package backup_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/recovery"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// purge deletes a file and purges it.
func (m *machine) purge(path string) api.PurgeResult {
	m.t.Helper()
	must(m.t, os.Remove(filepath.Join(m.root, path)))
	m.wait(0)
	return call(m, api.OpPurge, api.PurgeRequest{Target: api.Target{Folder: folderName, Rel: api.RawPath(path)}})
}

// awaitSwept waits until m no longer checks deleted files for late writes. After a restart, that takes a minute.
func (m *machine) awaitSwept() {
	m.t.Helper()
	eventually(m.t, func() error {
		displaced, err := filepath.Glob(filepath.Join(m.root, id.ReservedName, "kept", "*"))
		if len(displaced) > 0 {
			return fmt.Errorf("%q have not been swept", displaced)
		}
		return err
	})
}

func describeHolders(holders []api.Holder) (out []string) {
	for _, h := range holders {
		out = append(out, h.Name+" "+string(h.State))
	}
	return out
}

// awaitHolders waits until m reports these holders, as "NAME STATE", for the last purge.
func (m *machine) awaitHolders(want ...string) (last api.Purge) {
	m.t.Helper()
	eventually(m.t, func() error {
		purges := call(m, api.OpPurges, api.PurgesRequest{})
		if len(purges) == 0 {
			return errors.New("there is no purge")
		}
		last = purges[len(purges)-1]
		if last.ErasedEverywhere != (len(last.Holders) == 0) {
			m.t.Fatalf("the purge is %+v", last)
		}
		if got := describeHolders(last.Holders); !slices.Equal(got, want) {
			return fmt.Errorf("the holders are %q, want %q", got, want)
		}
		return nil
	})
	return last
}

func testPurgedByOther(t *testing.T, p *prefix) {
	a := newCluster(t)
	b := a.invite()
	start := time.Now()
	secret := b.save("secret", 256*kib)
	a.set("history", "full")
	a.wait(2)
	p.create(a)
	b.awaitState(api.BackupCurrent)
	safe := time.Now()

	res := b.purge("secret")
	if got := describeHolders(res.Holders); !slices.Equal(got, []string{"a holding", "b erasing", "offsite holding"}) {
		t.Errorf("the purge reports %q", got)
	}
	a.awaitHolders("a holding", "offsite holding")
	call(a, api.OpGC, api.GCRequest{})
	b.awaitState(api.BackupCurrent)
	for _, h := range b.awaitHolders("a holding", "offsite holding").Holders {
		if h.Machine != "a" || h.Until.Before(safe.Add(7*24*time.Hour)) {
			t.Errorf("the holder is %+v", h)
		}
	}
	p.restoreBefore(safe, true).checkReads(secret)
	_, err := recovery.Recover(t.Context(), recovery.RecoverOptions{Home: newMachine(t).home, Backup: p.request(p.key), ReadOnly: true, Before: start})
	mustFail(t, err, fmt.Errorf("its snapshots are from %d", safe.Year()))

	t.Log("only a command on the writer erases it early")
	call(b, api.OpGC, api.GCRequest{Now: true})
	a.awaitSwept()
	a.stop()
	b.awaitHolders("a offline", "offsite offline")
	a.start()
	a.wait(0)
	if res := call(a, api.OpGC, api.GCRequest{Now: true}); !slices.Equal(res.Backups, []string{backupName}) {
		t.Errorf("gc names the remotes %q", res.Backups)
	}
	b.awaitHolders()
	p.checkSize(0)

	t.Log("a confirmation is remembered")
	a.stop()
	b.stop()
	b.start()
	b.awaitHolders()
}

func testDestroyExpires(t *testing.T, p *prefix) {
	a := newCluster(t)
	a.save("secret", 256*kib)
	p.create(a)
	call(a, api.OpFolderRemove, api.FolderRemoveRequest{Name: folderName, Everywhere: true})
	res := call(a, api.OpFolderDestroy, api.RemovedFolderRequest{Name: folderName})
	if got := describeHolders(res.Holders); !slices.Equal(got, []string{"a erasing", "offsite holding"}) {
		t.Errorf("the destruction reports %q", got)
	}
	a.awaitState(api.BackupCurrent)
	if last := a.awaitHolders("offsite holding"); !last.Destroyed {
		t.Errorf("the purge is %+v", last)
	}
	p.checkSize(256 * kib)

	a.stop()
	a.eraseDelay = "1s"
	a.start()
	a.awaitHolders()
	p.checkSize(0)
}

// A recovery from an old snapshot takes the backup over, and leaves the newer snapshots usable.
func testRecoverOld(t *testing.T, p *prefix) {
	a := newCluster(t)
	older := a.save("file", 128*kib)
	p.create(a)
	between := time.Now()
	newer := a.save("file", 256*kib)
	a.wait(2)
	a.stop()
	stopped := time.Now()

	recovered := p.restoreBefore(between, false)
	diverged := recovered.save("file", kib)
	recovered.wait(2)
	call(recovered, api.OpGC, api.GCRequest{})
	recovered.awaitState(api.BackupCurrent)
	recovered.stop()
	p.restore(true).checkReads(older, diverged)
	p.restoreBefore(stopped, true).checkReads(older, newer)
}
