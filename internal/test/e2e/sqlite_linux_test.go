package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/sqlitetest"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const walMode = "pragma journal_mode=wal"

func startSQLiteCluster(t *testing.T) (_ context.Context, _ *harness.Cluster, a, b *harness.Node) {
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "sqlite3")
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	return ctx, c, c.Nodes[0], c.Nodes[1]
}

// waitTransfers waits until a database is a single file with the given number of transfers, or any
// number if want is negative. Every version that it sees must be consistent.
func waitTransfers(t *testing.T, ctx context.Context, n *harness.Node, db string, want int) {
	t.Helper()
	private := filepath.Join(t.TempDir(), "copy")
	must(t, harness.Until(ctx, fmt.Sprintf("%d transfers in %s on %s", want, db, n.Name), func() error {
		time.Sleep(50 * time.Millisecond)
		if sidecars, _ := filepath.Glob(treePath(n, db+"-*")); sidecars != nil {
			return fmt.Errorf("found %q", sidecars)
		}
		data, err := os.ReadFile(treePath(n, db))
		if err != nil || len(data) < 1<<20 {
			return errors.New("it has no tables")
		}
		must(t, os.WriteFile(private, data, 0o600))
		if got := sqlitetest.Transfers(t, private); got != want && want >= 0 {
			return fmt.Errorf("it has %d", got)
		}
		return nil
	}))
}

// checkHistory checks that every version of a database is consistent, and returns their transfers, newest first.
func checkHistory(t *testing.T, ctx context.Context, n *harness.Node, db string) (transfers []int) {
	t.Helper()
	for _, v := range versions(t, ctx, n, db) {
		if v.Action == "delete" || v.Action == "set-aside" {
			continue
		}
		private := filepath.Join(t.TempDir(), "copy")
		data := lockstep(t, ctx, n, 0, "history", "cat", fmt.Sprintf("%s:%s@%d", folderName, v.Path, v.Revision)).Stdout
		must(t, os.WriteFile(private, []byte(data), 0o600))
		if sqlitetest.Run(t, private, "pragma integrity_check", ".tables") != "ok\n" { // It is empty before its first commit.
			transfers = append(transfers, sqlitetest.Transfers(t, private))
		}
	}
	return transfers
}

func waitWhy(t *testing.T, ctx context.Context, n *harness.Node, path, code string) {
	t.Helper()
	waitPrinted(t, ctx, n, code, "why", folderName+":"+path, "--json")
}

// waitPrinted repeats a command until it prints want.
func waitPrinted(t *testing.T, ctx context.Context, n *harness.Node, want string, args ...string) {
	t.Helper()
	must(t, harness.Until(ctx, want, func() error {
		time.Sleep(200 * time.Millisecond)
		if out, _ := n.Run(ctx, args...); !strings.Contains(out.Stdout, want) {
			return errors.New(out.Stdout)
		}
		return nil
	}))
}

func TestSQLiteLog(t *testing.T) {
	ctx, c, a, b := startSQLiteCluster(t)
	conn := sqlitetest.Open(t, treePath(a, "x.db"), walMode, sqlitetest.Schema)
	waitTransfers(t, ctx, b, "x.db", 0)
	conn.Exec(sqlitetest.Transfer)
	waitTransfers(t, ctx, b, "x.db", 1)
	waitWhy(t, ctx, a, "x.db-wal", "database_sidecar")

	before := waitIdle(t, ctx, c).HeadRevision
	conn.Close()
	lockstep(t, ctx, a, 0, "wait")
	if after := waitIdle(t, ctx, c).HeadRevision; after != before {
		t.Errorf("a checkpoint took the head from %d to %d", before, after)
	}

	t.Log("a write to the log while the daemon is stopped")
	must(t, b.Stop(ctx))
	sqlitetest.Open(t, treePath(b, "x.db"), sqlitetest.Transfer).Kill()
	must(t, b.Start(ctx))
	waitTransfers(t, ctx, a, "x.db", 2)
	lockstep(t, ctx, b, 0, "history", "verify")

	t.Log("a remote edit, move and deletion of a database that has a log")
	sqlitetest.Open(t, treePath(a, "x.db"), sqlitetest.Transfer).Kill()
	waitTransfers(t, ctx, b, "x.db", 3)
	must(t, os.Rename(treePath(b, "x.db"), treePath(b, "y.db")))
	waitTransfers(t, ctx, a, "y.db", 3)
	sqlitetest.Open(t, treePath(a, "y.db"), sqlitetest.Transfer).Kill()
	waitTransfers(t, ctx, b, "y.db", 4)
	checkHistory(t, ctx, a, "y.db")
	must(t, os.Remove(treePath(b, "y.db")))
	waitSynced(t, ctx, c, b)

	t.Log("a restore over a log, and an arrival beside an orphaned one")
	restore := []string{"restore", fmt.Sprintf("%s:x.db@%d", folderName, before), "--force", "--to", treePath(a, "z.db")}
	for range 2 {
		lockstep(t, ctx, a, 0, restore...)
		waitTransfers(t, ctx, a, "z.db", 1)
		waitTransfers(t, ctx, b, "z.db", 1)
		conn = sqlitetest.Open(t, treePath(a, "z.db"), sqlitetest.Transfer)
		if out := lockstep(t, ctx, a, 1, restore...); !strings.Contains(out.Stderr, "in use") {
			t.Errorf("restore over an open database: %s", out.Stderr)
		}
		conn.Kill()
		waitTransfers(t, ctx, b, "z.db", 2)
	}
	must(t, os.Remove(treePath(a, "z.db")))
	lockstep(t, ctx, a, 0, "wait", "--all")
	sqlitetest.Run(t, treePath(b, "z.db"), sqlitetest.Schema)
	waitTransfers(t, ctx, a, "z.db", 0)
	if got := conflicts(t, ctx, a, "--all"); len(got) > 0 {
		t.Errorf("conflicts: %+v", got)
	}
}

func TestSQLiteWaitIncludesOpenDatabases(t *testing.T) {
	ctx, _, a, b := startSQLiteCluster(t)
	for _, mode := range []string{"wal", "delete"} {
		conn := sqlitetest.Open(t, treePath(a, mode), "pragma journal_mode="+mode, sqlitetest.Schema)
		waitTransfers(t, ctx, b, mode, 0)
		conn.Exec(sqlitetest.Transfer)
		if r := lockstep(t, ctx, a, 0, "wait", "--all"); !strings.Contains(r.Stdout, "in sync") {
			t.Errorf("%s: wait printed %s%s", mode, r.Stderr, r.Stdout)
		}
		if got := sqlitetest.Transfers(t, treePath(b, mode)); got != 1 {
			t.Errorf("%s: the other node has %d transfers, want 1", mode, got)
		}
	}
}

func TestSQLiteConcurrentWriters(t *testing.T) {
	ctx, c, a, b := startSQLiteCluster(t)
	must(t, os.Mkdir(treePath(a, "d"), 0o755))
	sqlitetest.Run(t, treePath(a, "d/x.db"), walMode, sqlitetest.Schema)
	waitTransfers(t, ctx, b, "d/x.db", 0)
	loser := sqlitetest.Open(t, treePath(b, "d/x.db"), "select n from transfers")
	sqlitetest.Run(t, treePath(a, "d/x.db"), sqlitetest.Transfer)
	waitWhy(t, ctx, b, "d/x.db", "database_open")
	loser.Exec(sqlitetest.Transfer, sqlitetest.Transfer)
	var copied string
	must(t, harness.Until(ctx, "a conflict", func() error {
		for _, conflict := range conflicts(t, ctx, a) {
			copied = "e/" + filepath.Base(conflict.CopyPath)
			return nil
		}
		return errors.New("there is none")
	}))
	must(t, os.Rename(treePath(a, "d"), treePath(a, "e")))
	loser.Exec(sqlitetest.Transfer)
	waitTransfers(t, ctx, a, copied, 3)
	if _, err := os.Stat(treePath(b, "d/x.db")); err != nil {
		t.Errorf("an open database was moved: %v", err)
	}
	loser.Exec(sqlitetest.Transfer)
	loser.Kill()
	for _, n := range c.Nodes {
		waitTransfers(t, ctx, n, "e/x.db", 1)
		waitTransfers(t, ctx, n, copied, 4)
	}
	if got := conflicts(t, ctx, a, "--all"); len(got) != 1 {
		t.Errorf("conflicts: %+v, want one", got)
	}
}

func TestSQLiteConstantWriters(t *testing.T) {
	ctx, _, a, b := startSQLiteCluster(t)
	stops := map[string]func(){}
	for _, mode := range []string{"wal", "delete", "truncate", "persist", "memory", "off"} {
		conn := sqlitetest.Open(t, treePath(a, mode), "pragma journal_mode="+mode, sqlitetest.Schema)
		stops[mode] = conn.Repeat(sqlitetest.Transfer, 50*time.Millisecond)
	}
	for db, stop := range stops {
		waitTransfers(t, ctx, b, db, -1)
		stop()
	}
	for db := range stops {
		waitTransfers(t, ctx, b, db, sqlitetest.Transfers(t, treePath(a, db)))
		t.Logf("%s: versions with %v transfers", db, checkHistory(t, ctx, b, db))
	}
}

func TestSQLiteLockedAndDamaged(t *testing.T) {
	ctx, c, a, b := startSQLiteCluster(t)
	sqlitetest.Run(t, treePath(a, "x.db"), sqlitetest.Schema)
	waitTransfers(t, ctx, b, "x.db", 0)
	conn := sqlitetest.Open(t, treePath(a, "x.db"), "pragma journal_mode=off", sqlitetest.Unfinished)
	waitWhy(t, ctx, a, "x.db", "database_busy")
	waitTransfers(t, ctx, b, "x.db", 0)
	conn.Kill()
	waitSynced(t, ctx, c, a)
	waitPrinted(t, ctx, a, "damaged", "status")

	t.Log("a file stops syncing when it becomes a sidecar")
	writeFile(t, a, "y.db-journal", nil)
	waitSynced(t, ctx, c, a)
	sqlitetest.Run(t, treePath(a, "y.db"), "pragma journal_mode=persist", sqlitetest.Schema)
	lockstep(t, ctx, a, 0, "wait", "--all")
	if listing := lockstep(t, ctx, b, 0, "ls", folderName).Stdout; strings.Contains(listing, "journal") {
		t.Errorf("the head has a sidecar:\n%s", listing)
	}
}

func TestSQLiteOpenOnReceiver(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"wal", "delete"} {
		t.Run(mode, func(t *testing.T) {
			ctx, c, a, b := startSQLiteCluster(t)
			must(t, os.Mkdir(treePath(a, "d"), 0o755))
			sqlitetest.Run(t, treePath(a, "d/x.db"), "pragma journal_mode="+mode, sqlitetest.Schema)
			waitSynced(t, ctx, c, a)
			first := waitIdle(t, ctx, c).HeadRevision
			// whileOpen checks that a change to path waits, visibly, until b closes db.
			whileOpen := func(db, path string, change func()) {
				t.Helper()
				conn := sqlitetest.Open(t, treePath(b, db), "select n from transfers")
				before := snapshot(t, b)
				change()
				waitWhy(t, ctx, b, path, "database_open")
				if _, err := commonHead(ctx, c); err == nil {
					t.Error("the nodes claim to be in sync")
				}
				waitPrinted(t, ctx, b, "is out of date", "status")
				lockstep(t, ctx, b, 4, "wait", "--timeout", "200ms")
				if after := snapshot(t, b); after[db] != before[db] {
					t.Errorf("the open database changed: %q", harness.Diff(before, after))
				}
				conn.Close()
				waitSynced(t, ctx, c, a)
			}
			whileOpen("d/x.db", "e", func() { must(t, os.Rename(treePath(a, "d"), treePath(a, "e"))) })
			whileOpen("e/x.db", "e/x.db", func() { sqlitetest.Run(t, treePath(a, "e/x.db"), sqlitetest.Transfer) })
			whileOpen("e/x.db", "e/x.db", func() { lockstep(t, ctx, a, 0, "rollback", folderName+":e/x.db@head~1") })
			whileOpen("e/x.db", "y.db", func() { must(t, os.Rename(treePath(a, "e/x.db"), treePath(a, "y.db"))) })

			t.Log("a rollback over the log of a killed writer")
			sqlitetest.Open(t, treePath(a, "y.db"), sqlitetest.Transfer, sqlitetest.Transfer, sqlitetest.Unfinished).Kill()
			lockstep(t, ctx, a, 0, "rollback", fmt.Sprintf("%s@%d", folderName, first))
			waitTransfers(t, ctx, a, "d/x.db", 0)
			waitSynced(t, ctx, c, a)
			if got := checkHistory(t, ctx, b, "d/x.db"); !slices.Contains(got, 2) {
				t.Errorf("history lacks the writer's last commit: %v", got)
			}
			whileOpen("d/x.db", "d/x.db", func() { must(t, os.RemoveAll(treePath(a, "d"))) })
			if got := conflicts(t, ctx, a, "--all"); len(got) > 0 {
				t.Errorf("conflicts: %+v", got)
			}
		})
	}
}

// The joining node has the head's main files, and more in their logs.
func TestSQLiteJoin(t *testing.T) {
	t.Parallel()
	for prefer, want := range map[string]struct{ transfers, conflicts int }{"cluster": {0, 0}, "mine": {1, 0}, "both": {0, 1}} {
		t.Run(prefer, func(t *testing.T) {
			testutil.SkipUnlessExtended(t)
			t.Parallel()
			ctx := testContext(t, 2*time.Minute)
			c := startCluster(t, ctx, 1)
			a := c.Nodes[0]
			sqlitetest.Run(t, treePath(a, "x.db"), walMode, sqlitetest.Schema)
			sqlitetest.Open(t, treePath(a, "same.db"), walMode, sqlitetest.Schema).Kill()
			lockstep(t, ctx, a, 0, "wait")
			b, err := c.Add(ctx, "b")
			must(t, err)
			for _, name := range []string{"x.db", "same.db", "same.db-wal"} {
				data, err := os.ReadFile(treePath(a, name))
				must(t, err)
				writeFile(t, b, name, data)
			}
			sqlitetest.Open(t, treePath(b, "x.db"), sqlitetest.Transfer).Kill()
			lockstep(t, ctx, b, 0, "folder", "add", b.Tree, "--name", folderName, "--prefer", prefer)
			lockstep(t, ctx, b, 0, "wait", "--all")
			for _, n := range c.Nodes {
				for db, want := range map[string]int{"x.db": want.transfers, "same.db": 0} {
					if got := sqlitetest.Transfers(t, treePath(n, db)); got != want {
						t.Errorf("%s has %d transfers on %s, want %d", db, got, n.Name, want)
					}
				}
			}
			got := conflicts(t, ctx, a)
			if len(got) != want.conflicts {
				t.Errorf("conflicts: %+v, want %d", got, want.conflicts)
			}
			for _, conflict := range got {
				waitTransfers(t, ctx, a, conflict.CopyPath, 1)
			}
		})
	}
}

func TestSQLiteOnLimitedFilesystems(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, f := range filesystems {
		if f.name != "exfat" && f.name != "ntfs" {
			continue
		}
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			ctx := testContext(t, 2*time.Minute)
			p := &diskPair{t: t, ctx: ctx, volume: f.create(t)}
			p.join()
			conn := sqlitetest.Open(t, treePath(p.b, "x.db"), walMode, sqlitetest.Schema, sqlitetest.Transfer)
			waitTransfers(t, ctx, p.a, "x.db", 1)
			sqlitetest.Run(t, treePath(p.a, "x.db"), sqlitetest.Transfer)
			waitWhy(t, ctx, p.b, "x.db", "database_open")
			conn.Kill()
			waitTransfers(t, ctx, p.b, "x.db", 2)
			p.sync()
		})
	}
}

func TestSQLiteTransactions(t *testing.T) {
	ctx, _, a, b := startSQLiteCluster(t)
	script := func(sql string) string {
		return fmt.Sprintf("sqlite3 -bail x.db '.dbconfig no_ckpt_on_close on' '%s'", sql)
	}
	transfer := script(sqlitetest.Transfer) // It changes only the log.
	lockstep(t, ctx, a, 0, commitArgs(".", "create", script(walMode+";"+sqlitetest.Schema))...)
	for i, n := range []*harness.Node{a, b, b, a} {
		out := lockstep(t, ctx, n, 0, commitArgs([]string{".", "x.db"}[i%2], "transfer", transfer)...).Stdout
		if got := decode[api.TransactionResult](t, out); got.Changes != 1 {
			t.Fatalf("transfer %d: %+v, want one change", i, got)
		}
	}
	for _, path := range []string{".", "x.db"} {
		for _, change := range []string{transfer, transfer + "; rm x.db"} {
			lockstep(t, ctx, a, 1, commitArgs(path, "fail", change+"; false")...)
			waitTransfers(t, ctx, a, "x.db", 4)
		}
	}

	t.Log("another program has the database open")
	conn := sqlitetest.Open(t, treePath(a, "x.db"), "select n from transfers")
	checkFails(t, ctx, a, 4, []string{"in use"}, "history", "commit", ".", "--timeout", "2s", "-m", "early", "--", "true")
	conn.Close()
	finish := beginTransaction(t, ctx, a, ".", transfer, "false")
	conn = sqlitetest.Open(t, treePath(a, "x.db"), "select n from transfers")
	waited := make(chan error, 1)
	go func() {
		defer conn.Close()
		waited <- harness.Until(ctx, "the discard to wait", func() error {
			if !strings.Contains(a.Tail(100), "cannot be discarded yet") {
				return errors.New("it is not logged")
			}
			return nil
		})
	}()
	finish(1)
	must(t, <-waited)
	waitTransfers(t, ctx, a, "x.db", 4)
	lockstep(t, ctx, a, 0, "wait", "--all")
	if got := checkHistory(t, ctx, b, "x.db"); !slices.Equal(got, []int{4, 3, 2, 1, 0}) {
		t.Errorf("the versions have %v transfers, want one version for each transaction", got)
	}
}

func TestSQLiteSimilarNames(t *testing.T) {
	ctx, c, a, b := startSQLiteCluster(t)
	sqlitetest.Run(t, treePath(a, "work"), sqlitetest.Schema)
	waitSynced(t, ctx, c, a)
	text, blank := strings.Repeat("notes\n", 20), string(make([]byte, 512))+"data"
	files := map[string]string{"work-journal": text, "work-wal": text, "work-shm": text, "osd": blank, "osd-journal": blank}
	for name, data := range files {
		writeFile(t, a, name, []byte(data))
	}
	lockstep(t, ctx, a, 0, "wait", "--all")
	edited := treePath(b, "edited") // SQLite itself would delete the files beside "work".
	sqlitetest.Run(t, edited, sqlitetest.Schema, sqlitetest.Transfer)
	must(t, os.Rename(edited, treePath(b, "work")))
	lockstep(t, ctx, b, 0, "wait", "--all")
	for name, want := range files {
		for _, n := range c.Nodes {
			if got, err := os.ReadFile(treePath(n, name)); string(got) != want {
				t.Fatalf("%s on %s: %q, %v", name, n.Name, got, err)
			}
		}
	}
	must(t, os.Remove(treePath(b, "work-journal")))
	writeFile(t, b, "work-wal", []byte("edited"))
	waitSynced(t, ctx, c, b)
}

func TestSQLiteHardLinkedBackup(t *testing.T) {
	ctx, c, a, b := startSQLiteCluster(t)
	sqlitetest.Run(t, treePath(a, "x.db"), walMode, sqlitetest.Schema)
	sqlitetest.Open(t, treePath(a, "x.db"), sqlitetest.Transfer).Kill()
	backup := filepath.Join(filepath.Dir(a.Tree), "backup.db")
	must(t, os.Link(treePath(a, "x.db"), backup))
	waitTransfers(t, ctx, b, "x.db", 1)
	if out := lockstep(t, ctx, a, 0, "status", "--ignored").Stdout; !strings.Contains(out, "x.db-wal") {
		t.Errorf("the log is not listed as ignored:\n%s", out)
	}
	sqlitetest.Run(t, treePath(b, "x.db"), sqlitetest.Transfer)
	waitTransfers(t, ctx, a, "x.db", 2)
	waitSynced(t, ctx, c, b)
	if got := sqlitetest.Transfers(t, backup); got != 0 {
		t.Errorf("the backup has gained %d transfers", got)
	}
	if got := conflicts(t, ctx, a, "--all"); len(got) > 0 {
		t.Errorf("conflicts: %+v", got)
	}
}
