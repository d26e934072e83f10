package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/testutil"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
	"github.com/lockstep-sync/lockstep/internal/testutil/sqlitetest"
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

func waitWhy(t *testing.T, ctx context.Context, n *harness.Node, path, code string) {
	t.Helper()
	must(t, harness.Until(ctx, code, func() error {
		time.Sleep(200 * time.Millisecond)
		if out, _ := n.Run(ctx, "why", folderName+":"+path, "--json"); !strings.Contains(out.Stdout, code) {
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
	lockstep(t, ctx, b, 0, "verify")

	t.Log("a remote edit, move and deletion of a database that has a log")
	sqlitetest.Open(t, treePath(a, "x.db"), sqlitetest.Transfer).Kill()
	waitTransfers(t, ctx, b, "x.db", 3)
	must(t, os.Rename(treePath(b, "x.db"), treePath(b, "y.db")))
	waitTransfers(t, ctx, a, "y.db", 3)
	sqlitetest.Open(t, treePath(a, "y.db"), sqlitetest.Transfer).Kill()
	waitTransfers(t, ctx, b, "y.db", 4)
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
	waitNotice(t, ctx, a, "is damaged")

	t.Log("a file stops syncing when it becomes a sidecar")
	writeFile(t, a, "y.db-journal", nil)
	waitSynced(t, ctx, c, a)
	sqlitetest.Run(t, treePath(a, "y.db"), "pragma journal_mode=persist", sqlitetest.Schema)
	lockstep(t, ctx, a, 0, "wait", "--all")
	if listing := lockstep(t, ctx, b, 0, "ls", folderName).Stdout; strings.Contains(listing, "journal") {
		t.Errorf("the head has a sidecar:\n%s", listing)
	}
}
