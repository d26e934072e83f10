package mount

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/test/sqlitetest"
)

// arrivedTransfers checks that the synced directory has only an intact app.db, and counts its transfers.
func (m *mounted) arrivedTransfers() int {
	m.t.Helper()
	m.wait()
	files := m.files(m.synced)
	for name := range files {
		if name != "app.db" {
			m.t.Fatalf("%s has left the mount", name)
		}
	}
	copied := filepath.Join(m.t.TempDir(), "copy.db")
	m.must(os.WriteFile(copied, []byte(files["app.db"]), 0o644))
	return sqlitetest.Transfers(m.t, copied)
}

func (m *mounted) awaitTransfers(want int) {
	m.t.Helper()
	m.until(fmt.Sprint(want, " transfers have arrived"), func() bool { return m.arrivedTransfers() == want })
}

// syncAll does what a program does just before it commits.
func (m *mounted) syncAll() {
	m.t.Helper()
	if out, err := exec.Command("sh", "-c", `sync "$0"*`, m.at("app.db")).CombinedOutput(); err != nil {
		m.t.Fatalf("sync: %v: %s", err, out)
	}
}

func TestDatabaseArrivesWhole(t *testing.T) {
	for _, mode := range []string{"delete full", "truncate normal", "persist off", "wal full", "wal off"} {
		t.Run(mode, func(t *testing.T) {
			m := newMounted(t)
			journal, synchronous, _ := strings.Cut(mode, " ")
			settings := []string{"pragma journal_mode=" + journal, "pragma synchronous=" + synchronous}
			sqlitetest.Run(t, m.at("app.db"), append(settings, sqlitetest.Schema)...)
			m.awaitTransfers(0)

			program := sqlitetest.Open(t, m.at("app.db"), settings...)
			program.Exec(sqlitetest.Transfer)
			m.awaitTransfers(1)

			program.Exec(sqlitetest.Transfer, sqlitetest.Unfinished)
			m.syncAll()
			if got := m.arrivedTransfers(); got != 2 {
				t.Fatalf("in a transaction, %d transfers have arrived, want 2", got)
			}

			program.Exec("rollback", sqlitetest.Transfer, sqlitetest.Unfinished)
			program.Kill()
			m.awaitTransfers(3)
			m.until("the mount has let go of the database", func() bool { return m.root.heldChild("app.db") == nil })

			// What the killed program has left must not be applied to a later version.
			sqlitetest.Run(t, filepath.Join(m.synced, "app.db"), sqlitetest.Transfer)
			m.wait()
			m.until("the mount shows it", func() bool { return sqlitetest.Transfers(t, m.at("app.db")) == 4 })
			m.awaitTransfers(4)
		})
	}
}

func TestDatabaseCopiedWithItsWAL(t *testing.T) {
	m := newMounted(t)
	source := filepath.Join(t.TempDir(), "app.db")
	sqlitetest.Run(t, source, "pragma journal_mode=wal", sqlitetest.Schema)
	sqlitetest.Open(t, source, sqlitetest.Transfer).Kill()
	m.must(exec.Command("cp", source, source+"-shm", source+"-wal", m.point).Run())
	m.awaitTransfers(1)
}

func TestOnlySidecarsStayInTheMount(t *testing.T) {
	m := newMounted(t)
	sqlitetest.Run(t, m.at("app.db"), "create table t(x)")
	database := m.files(m.point)["app.db"]
	m.write("travel-journal", "")
	m.write("app.db-journal", "")
	m.write("blank", "")
	m.must(os.Rename(m.at("blank"), m.at("app.db-wal")))
	m.wantSynced(map[string]string{"app.db": database, "travel-journal": ""})

	m.write("app.db-journal", "dear diary")
	m.wantSynced(map[string]string{"app.db": database, "travel-journal": "", "app.db-journal": "dear diary"})

	// The daemon has the rule for every other client.
	save := api.DriveChange{Folder: "docs", Action: api.DriveSave, Path: "app.db-shm"}
	_, err := api.OpDriveChange.Call(t.Context(), m.daemon, save, strings.NewReader(""))
	if api.DriveCode(err) != reason.DriveIgnored.Code() {
		t.Errorf("saving a sidecar: got %v, want it to be ignored", err)
	}
}

func TestUnsavedDatabaseIsKeptWithItsWAL(t *testing.T) {
	m := newMounted(t)
	sqlitetest.Run(t, m.at("app.db"), "pragma journal_mode=wal", sqlitetest.Schema)
	m.awaitTransfers(0)
	program := sqlitetest.Open(t, m.at("app.db"), "pragma synchronous=off", "select n from transfers")
	m.onCalls(api.OpDriveChange.Operation, func(func() error) error {
		return reason.Errorf(reason.DriveNoSpace(""), "the disk is full")
	})
	program.Exec(sqlitetest.Transfer)
	program.Kill()
	var kept []string
	m.until("the database is kept", func() bool {
		kept, _ = filepath.Glob(filepath.Join(m.spool, "unsaved", "*", "app.db-wal"))
		return len(kept) == 1
	})
	if got := sqlitetest.Transfers(t, strings.TrimSuffix(kept[0], "-wal")); got != 1 {
		t.Errorf("the kept database has %d transfers, want 1", got)
	}
}

func TestClosedDatabaseShowsWhatHasArrivedMeanwhile(t *testing.T) {
	m := newMounted(t)
	m.neverExpires = true
	m.crashAndMount()
	sqlitetest.Run(t, m.at("app.db"), "pragma journal_mode=wal", sqlitetest.Schema)
	m.awaitTransfers(0)
	reader := sqlitetest.Open(t, m.at("app.db"), "select n from transfers")
	sqlitetest.Run(t, filepath.Join(m.synced, "app.db"), sqlitetest.Transfer)
	m.wait()
	// Once the mount shows a later change, it has also heard of the one to the database.
	m.write("marker", "old")
	m.wait()
	m.must(os.WriteFile(filepath.Join(m.synced, "marker"), []byte("new"), 0o644))
	m.until("the mount shows the marker", func() bool {
		marker, _ := os.ReadFile(m.at("marker"))
		return string(marker) == "new"
	})
	held, err := os.Stat(m.at("app.db"))
	m.must(err)
	reader.Close()
	m.until("the mount shows the newer version", func() bool {
		now, err := os.Stat(m.at("app.db"))
		return err == nil && !now.ModTime().Equal(held.ModTime())
	})
	if got := sqlitetest.Transfers(t, m.at("app.db")); got != 1 {
		t.Errorf("the mount shows %d transfers, want 1", got)
	}
}

func TestDatabaseComesBackFromTheTrashWithItsWAL(t *testing.T) {
	for _, remounts := range []bool{false, true} {
		t.Run(fmt.Sprint("remounts=", remounts), func(t *testing.T) {
			m := newMounted(t)
			m.must(os.Mkdir(m.at("app"), 0o755))
			sqlitetest.Run(t, m.at("app/app.db"), "pragma journal_mode=wal", sqlitetest.Schema)
			program := sqlitetest.Open(t, m.at("app/app.db"), sqlitetest.Transfer)
			m.must(m.moveToTrash("app"))
			program.Kill()
			if remounts {
				m.crashAndMount()
			}
			m.must(os.Rename(m.at(trashFiles+"app"), m.at("app")))
			m.until("the transfer has arrived", func() bool {
				m.wait()
				files := m.files(m.synced)
				copied := filepath.Join(t.TempDir(), "copy.db")
				m.must(os.WriteFile(copied, []byte(files["app/app.db"]), 0o644))
				return len(files) == 1 && sqlitetest.Transfers(t, copied) == 1
			})
		})
	}
}

// "rm -r" may come to the WAL first, and history must not end with the database as it is without that.
func TestDeletingAWALDoesNotRollBack(t *testing.T) {
	m := newMounted(t)
	sqlitetest.Run(t, m.at("app.db"), "pragma journal_mode=wal", sqlitetest.Schema)
	sqlitetest.Open(t, m.at("app.db"), "pragma synchronous=off", sqlitetest.Transfer)
	m.awaitTransfers(1)
	m.must(os.Remove(m.at("app.db-wal")))
	if got := m.arrivedTransfers(); got != 1 {
		t.Errorf("the folder has %d transfers, want 1", got)
	}
}
