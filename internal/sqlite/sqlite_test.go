//go:build linux

package sqlite_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/sqlite/dbcheck"
	"github.com/lockstep-sync/lockstep/internal/test/sqlitetest"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

type fixture struct {
	*testing.T
	fs       vfs.FS
	db, copy string
	// afterBlock, if set, runs after each large read of the main file.
	afterBlock func()
}

func newFixture(t *testing.T) *fixture {
	dir := t.TempDir()
	f, err := vfs.OpenReal(dir)
	x := &fixture{T: t, fs: f, db: filepath.Join(dir, "x.db"), copy: filepath.Join(t.TempDir(), "copy.db")}
	x.must(err)
	t.Cleanup(func() { f.Close() })
	return x
}

func (x *fixture) must(err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

// open creates the database, given a journal mode and optionally a locking mode.
func (x *fixture) open(modes string) *sqlitetest.Conn {
	mode := append(strings.Fields(modes), "normal")
	return sqlitetest.Open(x.T, x.db, "pragma synchronous=off", "pragma locking_mode="+mode[1], "pragma journal_mode="+mode[0], sqlitetest.Schema)
}

type interrupted struct {
	vfs.Handle
	after func()
}

func (h interrupted) ReadAt(b []byte, off int64) (int, error) {
	if len(b) > 64<<10 {
		defer h.after()
	}
	return h.Handle.ReadAt(b, off)
}

// capture writes a snapshot to x.copy.
func (x *fixture) capture() (sqlite.Result, error) {
	h, err := x.fs.Open("x.db")
	x.must(err)
	defer h.Close()
	if x.afterBlock != nil {
		h = interrupted{h, x.afterBlock}
	}
	await := func(st vfs.Stat) { time.Sleep(24*time.Millisecond - time.Since(time.Unix(0, st.CTime))) }
	source := sqlite.Source{FS: x.fs, Path: "x.db", File: h, Await: await, Check: dbcheck.Damage}
	return sqlite.Capture(x.Context(), source, func(r io.ReaderAt, size int64) error {
		data, err := io.ReadAll(io.NewSectionReader(r, 0, size))
		return errors.Join(err, os.WriteFile(x.copy, data, 0o600))
	})
}

const busy = -1

// transfers returns the number of transfers in a snapshot, or busy.
func (x *fixture) transfers() int {
	x.Helper()
	result, err := x.capture()
	if errors.Is(err, sqlite.ErrBusy) {
		return busy
	}
	if x.must(err); result.Damage != "" {
		x.Fatalf("damage: %s", result.Damage)
	}
	return sqlitetest.Transfers(x.T, x.copy)
}

func (x *fixture) expect(when string, want int) {
	x.Helper()
	if got := x.transfers(); got != want {
		x.Fatalf("%s: the snapshot has %d transfers, want %d", when, got, want)
	}
}

func (x *fixture) expectSameBytes() {
	x.Helper()
	a, errA := os.ReadFile(x.db)
	b, errB := os.ReadFile(x.copy)
	if x.must(errors.Join(errA, errB)); !bytes.Equal(a, b) {
		x.Fatal("the main file differs from the snapshot")
	}
}

func TestOpenAndKilledWriters(t *testing.T) {
	for modes, want := range map[string]struct{ idle, writing int }{
		"wal": {1, 1}, "delete": {1, busy}, "truncate": {1, busy}, "persist": {1, busy}, "memory": {1, busy}, "off": {1, busy},
		"wal exclusive": {1, 1}, "delete exclusive": {1, busy}, "truncate exclusive": {1, busy}, "off exclusive": {busy, busy},
	} {
		t.Run(modes, func(t *testing.T) {
			t.Parallel()
			x := newFixture(t)
			conn := x.open(modes)
			conn.Exec("pragma synchronous=normal", sqlitetest.Transfer) // This gives a journal several segments.
			x.expect("idle", want.idle)
			if _, err := sqlite.Consolidate(x.fs, "x.db", "temp"); !errors.Is(err, sqlite.ErrBusy) {
				t.Fatalf("Consolidate of an open database: %v", err)
			}
			conn.Exec(sqlitetest.Unfinished + " where id < 200")
			x.expect("in a transaction", want.writing)
			if conn.Kill(); modes == "memory" || strings.HasPrefix(modes, "off") {
				return // SQLite cannot recover either.
			}
			x.expect("killed", 1)
			_, err := sqlite.Consolidate(x.fs, "x.db", "temp")
			for errors.Is(err, sqlite.ErrBusy) { // A process that another test is starting can briefly have it open.
				_, err = sqlite.Consolidate(x.fs, "x.db", "temp")
			}
			x.must(err)
			x.expectSameBytes()
			if names, _ := x.fs.ReadDir(""); !slices.Equal(names, []string{"x.db"}) {
				t.Errorf("files after Consolidate: %q", names)
			}
		})
	}
}

func TestConstantWriter(t *testing.T) {
	const ms = time.Millisecond
	for modes, pause := range map[string]time.Duration{
		"wal": 0, "wal exclusive": 0, "delete": ms, "truncate": ms, "persist": ms, "memory": ms, "off": ms, "delete exclusive": 50 * ms,
	} {
		t.Run(modes, func(t *testing.T) {
			x := newFixture(t)
			x.open(modes).Repeat("pragma cache_size=5;"+sqlitetest.Transfer, pause)
			for last, versions := 0, 0; versions < 4 && !t.Failed(); {
				if n := x.transfers(); n > last {
					last, versions = n, versions+1
				} else if n != busy && n < last {
					t.Fatalf("a snapshot has %d transfers after one with %d", n, last)
				}
			}
		})
	}
}

// These writes leave indexes alone, so the integrity check would not notice a torn copy.
func TestCheckpointsDuringCopy(t *testing.T) {
	const (
		large   = "update t set balance = balance + iif(id < 1000, 1, -1); update transfers set n = n + 1;"
		small   = "update transfers set n = n + 1;"
		restart = "pragma wal_checkpoint(restart);"
	)
	for name, test := range map[string]struct {
		sql     string
		follows bool
	}{
		"one restart":  {large + restart + small, true},
		"two restarts": {restart + large + restart + small, false},
		"truncation":   {large + "pragma wal_checkpoint(truncate);" + small, false},
		"size limit":   {"pragma journal_size_limit=100000;" + large + restart + small, false},
		"overwritten":  {large + restart + small + small + small, false},
	} {
		t.Run(name, func(t *testing.T) {
			x := newFixture(t)
			conn := x.open("wal")
			conn.Exec("pragma wal_autocheckpoint=0", "drop index by_balance", "update t set pad = randomblob(1200)", "vacuum", restart, small, small)
			blocks := 0
			x.afterBlock = func() {
				if blocks++; blocks == 2 { // The log has been read once by now.
					conn.Exec(test.sql)
				}
			}
			if n := x.transfers(); test.follows && (n != 4 || blocks != 3) {
				t.Errorf("got %d transfers after %d reads, want 4 from the first attempt", n, blocks)
			}
		})
	}
}

func TestCheckpointKeepsContent(t *testing.T) {
	x := newFixture(t)
	conn := x.open("wal")
	conn.Exec(sqlitetest.Transfer, "pragma wal_checkpoint", "update t set pad = null", "vacuum")
	x.expect("open", 1)
	conn.Close()
	x.expectSameBytes()
}

func TestDamage(t *testing.T) {
	index := func(on string) string {
		return "update sqlite_schema set sql = 'create index i on t(" + on + ")' where name = 'i'"
	}
	for name, test := range map[string]struct {
		sql     string
		size    int64
		damaged bool
	}{
		"unknown collation":     {sql: index("a collate unheard")},
		"unknown function":      {sql: index("unheard(a)")},
		"unknown virtual table": {sql: "insert into sqlite_schema values('table', 'v', 'v', 0, 'create virtual table v using unheard(a)')"},
		"full-text search":      {sql: "create virtual table v using fts5(a); insert into v values('word')"},
		"quoted string":         {sql: `create table q(a check(a <> "x")); create index j on t(a) where a <> "x"`},
		"UTF-16":                {sql: "select 1"},
		"wrong index":           {sql: index("b"), damaged: true},
		"truncated":             {sql: "select 1", size: 5000, damaged: true},
		"only a header":         {sql: "select 1", size: 16, damaged: true},
	} {
		t.Run(name, func(t *testing.T) {
			x := newFixture(t)
			encoding := "UTF-8"
			if name == "UTF-16" {
				encoding = name
			}
			sqlitetest.Run(t, x.db, ".dbconfig defensive off", ".dbconfig dqs_ddl on", "pragma synchronous=off; pragma encoding='"+encoding+"'", "pragma journal_mode=wal",
				"create table t(a, b); create index i on t(a desc); insert into t values('a', 1), ('b', 2)", "pragma writable_schema=on", test.sql)
			if test.size > 0 {
				x.must(os.Truncate(x.db, test.size))
			}
			result, err := x.capture()
			if x.must(err); (result.Damage != "") != test.damaged {
				t.Errorf("damage: %q", result.Damage)
			}
			x.expectSameBytes()
		})
	}
}

func TestOwner(t *testing.T) {
	x := newFixture(t)
	x.open("wal").Kill()
	sqlitetest.Open(t, filepath.Join(filepath.Dir(x.db), "new"), "begin; create table t(a)").Kill()
	for name, text := range map[string]string{"travel": "notes", "travel-journal": "", "my-wal": "notes", "empty": "", "empty-journal": "", "x.db-journal": "notes"} {
		x.must(os.WriteFile(filepath.Join(filepath.Dir(x.db), name), []byte(text), 0o600))
	}
	for range 2 { // with and without the main file
		for p, want := range map[id.Path]id.Path{
			"x.db-wal": "x.db", "x.db-shm": "x.db", "new-journal": "new",
			"empty-journal": "", "x.db-journal": "", "travel-journal": "", "my-wal": "", "-wal": "",
		} {
			if got := sqlite.Owner(x.fs, p); got != want {
				t.Errorf("Owner(%q) = %q, want %q", p, got, want)
			}
		}
		os.Remove(x.db)
	}
}
