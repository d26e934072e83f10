// Package dbcheck runs SQLite's own integrity check.
//
// It contains all of SQLite, which is slow to compile and to link. Only daemon/node imports it, and passes
// [Damage] to the code that needs it.
package dbcheck

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/util/ioutil"
	"github.com/ncruces/go-sqlite3/vfs/readervfs"
)

// minCheckRate, in bytes per second, bounds the time of a check, because a schema can contain
// arbitrarily slow expressions.
const minCheckRate = 1 << 20

// Damage returns the first problem that SQLite finds in a database, or "". What SQLite cannot examine
// is not a problem. SQLite runs in its own bounded memory and can read nothing but r, which has size bytes.
// It is safe for concurrent use.
func Damage(ctx context.Context, r io.ReaderAt, size int64) string {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(10+size/minCheckRate)*time.Second)
	defer cancel()
	name := rand.Text()
	readervfs.Create(name, ioutil.NewSizeReaderAt(io.NewSectionReader(r, 0, size)))
	defer readervfs.Delete(name)

	result, err := runCheck(ctx, name, false)
	if errors.Is(err, sqlite3.ERROR) { // An index needs one of its program's collations or functions.
		result, err = runCheck(ctx, name, true)
	}
	if errors.Is(err, sqlite3.CORRUPT) || errors.Is(err, sqlite3.NOTADB) {
		return strings.TrimPrefix(err.Error(), "sqlite3: ")
	}
	if result == "ok" {
		return ""
	}
	result, _, _ = strings.Cut(strings.TrimPrefix(result, "*** in database main ***\n"), "\n")
	return result
}

// runCheck returns the first row of a check. A quick one does not compare indexes with their tables.
func runCheck(ctx context.Context, name string, quick bool) (string, error) {
	defer func() { _ = recover() }() // The library panics at its memory limit or on an invalid access.
	conn, err := sqlite3.OpenFlags("file:"+name+"?vfs=reader&immutable=1", sqlite3.OPEN_READONLY|sqlite3.OPEN_URI)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	conn.SetInterrupt(ctx)
	query := "PRAGMA integrity_check(1)"
	if quick {
		if query, err = "PRAGMA quick_check(1)", conn.AnyCollationNeeded(); err != nil {
			return "", err
		}
	}
	stmt, _, err := conn.Prepare(query)
	if err != nil {
		return "", err
	}
	defer stmt.Close()
	if !stmt.Step() {
		return "", stmt.Err()
	}
	return stmt.ColumnText(0), nil
}
