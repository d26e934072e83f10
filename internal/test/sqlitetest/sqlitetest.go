// Package sqlitetest drives the sqlite3 program. It skips the test if that is not installed.
package sqlitetest

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"
)

// SQL for a database of about 2 MB whose balances add up to zero between transactions.
const (
	Schema = `begin; create table t(id integer primary key, balance, pad); create index by_balance on t(balance);
		create table transfers(n); insert into transfers values(0);
		insert into t select value, 0, randomblob(900) from generate_series(0, 1999); commit`
	Transfer = `begin; update t set balance = balance + 1 where id % 100 = (select n * 7 % 100 from transfers);
		update t set balance = balance - 1 where id % 100 = (select (n * n + 1) % 100 from transfers);
		update transfers set n = n + 1; commit`
	// Unfinished writes half a transaction to disk.
	Unfinished = "pragma cache_size = 5; begin; update t set balance = balance + 1, pad = randomblob(1200)"
)

func command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	if _, err := exec.LookPath("sqlite3"); err != nil {
		t.Skip("sqlite3 is not installed")
	}
	return exec.Command("sqlite3", append([]string{"-init", os.DevNull, "-bail"}, args...)...)
}

// Run opens a database, runs statements, closes it and returns their output.
func Run(t *testing.T, path string, sql ...string) string {
	t.Helper()
	out, err := command(t, append([]string{path}, sql...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("sqlite3 %s: %v: %s", path, err, out)
	}
	return string(out)
}

// Transfers checks that a database with Schema is intact and balanced, and counts its transfers.
func Transfers(t *testing.T, path string) (n int) {
	t.Helper()
	out := Run(t, path, "pragma integrity_check(3)", "select sum(balance) from t", "select n from transfers")
	if _, err := fmt.Sscanf(out, "ok\n0\n%d", &n); err != nil {
		t.Fatalf("%s is inconsistent: %s", path, out)
	}
	return n
}

// Conn is a running sqlite3 without a busy timeout. Any error that it sees fails the test.
type Conn struct {
	t   *testing.T
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Scanner
}

// Open starts sqlite3 and runs statements. The process is killed when the test ends.
func Open(t *testing.T, path string, sql ...string) *Conn {
	t.Helper()
	c := &Conn{t: t, cmd: command(t, path)}
	c.in, _ = c.cmd.StdinPipe()
	out, _ := c.cmd.StdoutPipe()
	c.out = bufio.NewScanner(out)
	c.cmd.Stderr = c.cmd.Stdout
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	c.Exec(sql...)
	return c
}

// Exec runs statements and reports whether they succeeded.
func (c *Conn) Exec(sql ...string) bool {
	_, _ = fmt.Fprintf(c.in, "%s;\nselect 'done';\n", strings.Join(sql, ";\n"))
	var lines []string
	for c.out.Scan() {
		lines = append(lines, c.out.Text())
		if c.out.Text() == "done" {
			return true
		}
	}
	c.t.Errorf("%v failed: %q", c.cmd.Args, lines)
	return false
}

// Repeat runs sql again and again until stop is called. No other method may be used meanwhile.
func (c *Conn) Repeat(sql string, pause time.Duration) (stop func()) {
	var writer sync.WaitGroup
	stopped := make(chan struct{})
	writer.Go(func() {
		for c.Exec(sql) {
			select {
			case <-stopped:
				return
			case <-time.After(pause):
			}
		}
	})
	stop = sync.OnceFunc(func() { close(stopped); writer.Wait() })
	c.t.Cleanup(stop)
	return stop
}

// Close lets the process close the database and exit.
func (c *Conn) Close() { _, _ = c.in.Close(), c.cmd.Wait() }

// Kill ends the process abruptly.
func (c *Conn) Kill() { _, _ = c.cmd.Process.Kill(), c.cmd.Wait() }
