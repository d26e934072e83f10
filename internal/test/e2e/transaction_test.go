//go:build unix

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func commitArgs(path, message, script string) []string {
	return []string{"history", "commit", path, "--json", "-m", message, "--", "sh", "-ec", script}
}

// beginTransaction returns once the script first has run in a transaction. finish lets it run the script
// rest, and checks the exit code.
func beginTransaction(t *testing.T, ctx context.Context, n *harness.Node, path, first, rest string) (finish func(code int) harness.Result) {
	t.Helper()
	gate, done := filepath.Join(t.TempDir(), "gate"), make(chan harness.Result, 1)
	script := fmt.Sprintf("exec >/dev/null 2>&1; %s; touch '%s'; while [ -e '%[2]s' ]; do sleep 0.02; done; %s", first, gate, rest)
	go func() {
		r, _ := n.Run(ctx, commitArgs(path, "message", script)...)
		done <- r
	}()
	must(t, harness.Until(ctx, "the command has started", func() error { _, err := os.Stat(gate); return err }))
	return func(code int) harness.Result {
		t.Helper()
		must(t, os.Remove(gate))
		r := <-done
		if r.Code != code {
			t.Fatalf("exit code %d, want %d: %s", r.Code, code, r.Stderr)
		}
		return r
	}
}

func waitText(t *testing.T, ctx context.Context, path, want string) {
	t.Helper()
	must(t, harness.Until(ctx, path+" has "+want, func() error {
		if got, err := os.ReadFile(path); err != nil || strings.TrimSpace(string(got)) != want {
			return fmt.Errorf("it has %q: %w", got, err)
		}
		return nil
	}))
}

// transactionCluster returns two nodes with a few files. Only the first has a vote.
func transactionCluster(t *testing.T) (ctx context.Context, c *harness.Cluster, a, b *harness.Node) {
	t.Parallel()
	ctx = testContext(t, 3*time.Minute)
	c = startCluster(t, ctx, 2, withoutProxies)
	for _, p := range []string{"p/x", "p/y", "p/z", "p/d/1", "p/d/2", "p/d/3", "outside"} {
		writeFile(t, c.Nodes[0], p, []byte("old"))
	}
	writeFile(t, c.Nodes[0], ".lockstepignore", []byte("*.o\n"))
	waitSynced(t, ctx, c, c.Nodes[0])
	return ctx, c, c.Nodes[0], c.Nodes[1]
}

const everyKindOfChange = "cd p; echo new > x; mv d e; rm e/1; echo new >> e/2; mkdir -p n/n; echo new > n/n/f; ln -s x link; rm y; mkdir y"

func TestTransactionCommits(t *testing.T) {
	ctx, c, a, b := transactionCluster(t)
	finish := beginTransaction(t, ctx, a, "p", everyKindOfChange, "echo last > last")

	// Only the rest of the folder syncs.
	writeFile(t, b, "p/z", []byte("b"))
	lockstep(t, ctx, b, 0, "wait")
	writeFile(t, b, "outside", []byte("b"))
	waitText(t, ctx, treePath(a, "outside"), "b")
	lockstep(t, ctx, a, 0, commitArgs("outside", "disjoint", "echo a > outside")...)
	writeFile(t, a, "another", []byte("a"))
	waitText(t, ctx, treePath(b, "another"), "a")
	waitText(t, ctx, treePath(a, "p/z"), "old")
	waitText(t, ctx, treePath(b, "p/x"), "old")
	checkFails(t, ctx, a, 4, []string{"not run"}, "history", "commit", "p/e", "--timeout", "2s", "-m", "overlap", "--", "true")
	lockstep(t, ctx, a, 0, "status", "--check")
	before, err := a.Folder(ctx, folderName)
	if must(t, err); before.InSync || !strings.Contains(before.Summary, "transaction") {
		t.Errorf("status during the transaction: %s", before.Summary)
	}

	res := decode[api.TransactionResult](t, finish(0).Stdout)
	lockstep(t, ctx, a, 0, "wait", "--all")
	waitSynced(t, ctx, c, a)
	waitText(t, ctx, treePath(a, "p/z"), "b")
	lockstep(t, ctx, b, 0, commitArgs(".", "nothing", "true")...)
	last := decode[[]api.LogCommit](t, lockstep(t, ctx, b, 0, "log", folderName, "--json", "-n", "1").Stdout)[0]
	if res.Revision != before.HeadRevision+1 || last.Revision != res.Revision || last.Message != "message" || last.Origin != "transaction" {
		t.Errorf("after revision %d, the result is %+v and the last commit is %+v", before.HeadRevision, res, last)
	}
}

// published returns the revisions after the given one that did more than set content aside, newest first.
func published(t *testing.T, ctx context.Context, n *harness.Node, after uint64) []api.LogCommit {
	t.Helper()
	log := decode[[]api.LogCommit](t, lockstep(t, ctx, n, 0, "log", folderName, "--json", "-n", "100000").Stdout)
	return slices.DeleteFunc(log, func(c api.LogCommit) bool { return c.Revision <= after || c.Origin == "set-aside" })
}

func TestTransactionCommandFails(t *testing.T) {
	ctx, c, a, b := transactionCluster(t)
	head := waitIdle(t, ctx, c).HeadRevision
	writeFile(t, b, "p/ignored.o", []byte("stays"))
	want := snapshot(t, b)
	r := lockstep(t, ctx, b, 1, commitArgs(".", "fails", everyKindOfChange+"; (sleep 0.5; echo late > z) & exit 7")...)
	res := decode[api.TransactionResult](t, r.Stdout)
	if diff := harness.Diff(want, snapshot(t, b)); len(diff) > 0 || res.Committed || !strings.Contains(r.Stderr, ".lockstep/reverted/") {
		t.Errorf("differences %q, output %s%s", diff, r.Stdout, r.Stderr)
	}
	for p, content := range map[string]string{"p/x": "new", "p/e/2": "oldnew", "p/n/n/f": "new", "p/z": "late"} {
		waitText(t, ctx, filepath.Join(res.DiscardedDir, p), content)
	}
	lockstep(t, ctx, b, 0, "wait")
	waitIdle(t, ctx, c)
	if got := published(t, ctx, b, head); len(got) > 0 {
		t.Errorf("the failed transaction has published %+v", got)
	}
	if out := lockstep(t, ctx, a, 0, "log", folderName+":p/z").Stdout; !strings.Contains(out, "set-aside") {
		t.Errorf("history lacks what the command wrote:\n%s", out)
	}

	must(t, a.Kill())
	lockstep(t, ctx, b, 4, "history", "commit", "p", "--timeout", "2s", "-m", "no quorum", "--", "rm", "p/x")
	waitText(t, ctx, treePath(b, "p/x"), "old")
}

func TestTransactionInterrupted(t *testing.T) {
	ctx, _, a, _ := transactionCluster(t)
	checkFails(t, ctx, a, 2, []string{"give a message"}, "history", "commit", "p", "--", "true")
	// A terminal interrupts both processes.
	lockstep(t, ctx, a, 1, commitArgs("p", "interrupted", "echo new >p/x; trap 'sleep 0.1; echo clean >outside' INT; kill -INT $PPID $$")...)
	waitText(t, ctx, treePath(a, "outside"), "clean")
	waitText(t, ctx, treePath(a, "p/x"), "old")
}

func TestTransactionConflicts(t *testing.T) {
	ctx, c, a, b := transactionCluster(t)
	for _, race := range [][2]string{
		{"echo a > p/x", "echo b > p/x"},
		{"echo a > p/x", "mv p/x p/moved"},
		{"echo a > p/y", "rm p/y"},
		{"touch p/lock", "touch p/lock"},
		{"rm -r p/d", "echo b > p/d/4"},
	} {
		finish := beginTransaction(t, ctx, a, "p", race[0], "echo a > p/z")
		first := exec.Command("sh", "-ec", race[1])
		first.Dir = b.Tree
		must(t, first.Run())
		lockstep(t, ctx, b, 0, "wait")
		want := snapshot(t, b)
		if res := decode[api.TransactionResult](t, finish(1).Stdout); !res.Conflict {
			t.Errorf("%q: %+v", race, res)
		}
		must(t, harness.WaitTree(ctx, want, c.Nodes...))
	}
	if all := conflicts(t, ctx, a, "--all"); len(all) > 0 {
		t.Errorf("conflicts: %+v", all)
	}
}

func TestTransactionCrashes(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	ctx, c, a, b := transactionCluster(t)
	head, want := waitIdle(t, ctx, c).HeadRevision, snapshot(t, a)

	// The command outlives `lockstep history commit`.
	beginTransaction(t, ctx, b, "p", "echo 1 > p/x", "kill -9 $PPID; sleep 0.5; echo 1 > p/y")(-1)
	lockstep(t, ctx, b, 0, "wait")
	must(t, harness.WaitTree(ctx, want, a, b))

	// The daemon is down when the command ends.
	finish := beginTransaction(t, ctx, b, "p", "echo 2 > p/x", "echo 2 > p/y")
	must(t, b.Kill())
	finish(3)
	must(t, b.Start(ctx))
	lockstep(t, ctx, b, 0, "wait")
	must(t, harness.WaitTree(ctx, want, a, b))

	// The daemon restarts while the command runs.
	finish = beginTransaction(t, ctx, b, "p", "echo 3 > p/x", "echo 3 > p/y")
	must(t, b.Kill())
	must(t, b.Start(ctx))
	finish(0)

	// The daemon crashes before it has recorded an accepted commit.
	must(t, b.Kill())
	must(t, b.Start(ctx, "LOCKSTEP_FAILPOINTS=folder/transaction-accepted=kill"))
	lockstep(t, ctx, b, 4, commitArgs("p", "unknown", "echo 4 > p/x; echo 4 > p/y")...)
	_ = b.Kill()
	must(t, b.Start(ctx))
	lockstep(t, ctx, b, 0, "wait", "--all")
	waitSynced(t, ctx, c, a)
	waitText(t, ctx, treePath(b, "p/y"), "4")
	waitIdle(t, ctx, c)
	if got := published(t, ctx, b, head); len(got) != 2 {
		t.Errorf("two transactions made %d revisions", len(got))
	}
}

func TestTransactionChangesIgnoreRules(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	ctx, c, a, b := transactionCluster(t)
	writeFile(t, a, "p/d/.lockstepignore", []byte(".env\n"))
	waitSynced(t, ctx, c, a)
	writeFile(t, b, "p/d/.env", []byte("secret"))
	lockstep(t, ctx, b, 0, commitArgs("p", "ignored", "mkdir p/d/u p/cache; touch p/d/u/.env; echo '*' > p/cache/.lockstepignore")...)
	head, want := waitIdle(t, ctx, c).HeadRevision, snapshot(t, b)
	for _, script := range []string{"echo .env > p/.lockstepignore; echo secret > p/.env", "rm p/d/.lockstepignore", "echo '*' > p/d/.lockstepignore; touch p/d/new"} {
		for _, crash := range []bool{false, true} {
			finish := beginTransaction(t, ctx, b, "p", script, "false")
			if crash {
				must(t, b.Kill())
			}
			finish(1)
			if crash {
				must(t, b.Start(ctx))
			}
			lockstep(t, ctx, b, 0, "wait")
			waitIdle(t, ctx, c)
			if got, diff := published(t, ctx, b, head), harness.Diff(want, snapshot(t, b)); len(got) > 0 || len(diff) > 0 {
				t.Fatalf("%q, crash %v: %d new revisions, differences %q", script, crash, len(got), diff)
			}
			lockstep(t, ctx, b, 1, "log", folderName+":p/.env")
			lockstep(t, ctx, b, 1, "log", folderName+":p/d/.env")
		}
	}
}

func TestTransactionParentMoves(t *testing.T) {
	ctx, c, a, b := transactionCluster(t)
	const half = "echo half > %s/d/1; echo half > %[1]s/d/new; mv %[1]s %s"
	finish := beginTransaction(t, ctx, b, "p/d", fmt.Sprintf(half, "p", "q"), "echo half > q/d/2")
	waitText(t, ctx, treePath(a, "q/x"), "old")
	must(t, b.Kill())
	must(t, b.Start(ctx))
	finish(1)
	lockstep(t, ctx, b, 1, commitArgs("q/d", "at once", fmt.Sprintf(half, "q", "r"))...)
	lockstep(t, ctx, b, 0, "wait", "--all")
	waitSynced(t, ctx, c, a)
	for _, name := range []string{"1", "2", "new"} {
		if got, _ := os.ReadFile(treePath(a, "r/d/"+name)); string(got) == "half\n" {
			t.Fatalf("%s was published", name)
		}
	}
	waitText(t, ctx, treePath(b, "r/d/1"), "old")
}

func TestTransactionPreconditions(t *testing.T) {
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 1, withoutProxies, withoutRoot(t))
	a := c.Nodes[0]
	lockstep(t, ctx, a, 0, commitArgs(".", "setup", "mkdir -p o u/closed; ln -s o link")...)
	checkFails(t, ctx, a, 1, []string{"symlink", "not run"}, commitArgs("link/", "symlink", "true")...)

	must(t, os.Chmod(treePath(a, "u/closed"), 0o300))
	checkFails(t, ctx, a, 1, []string{"u/closed", "not run"}, commitArgs("u", "unreadable", "true")...)
	writeFile(t, a, ".lockstepignore", []byte("closed\n"))
	lockstep(t, ctx, a, 0, commitArgs("u", "ignored", "touch u/new")...)
}

func TestTransactionAwaitsOpenFile(t *testing.T) {
	ctx, _, a, _ := transactionCluster(t)
	f, err := os.Create(treePath(a, "p/open"))
	must(t, err)
	defer f.Close()
	// Where writers cannot be detected, the file is committed first and the command runs.
	r, err := a.Run(ctx, "history", "commit", "p", "--timeout", "2s", "-m", "open", "--", "false")
	must(t, err)
	if _, err := os.Stat(f.Name()); err != nil {
		t.Fatalf("%v: %s", err, r.Stderr)
	}
	must(t, f.Close())
	lockstep(t, ctx, a, 1, commitArgs("p", "closed", "false")...)
	waitText(t, ctx, f.Name(), "")
}

func TestTransactionDeletesExcludedFile(t *testing.T) {
	ctx, _, _, b := transactionCluster(t)
	lockstep(t, ctx, b, 0, "folder", "set", folderName, "only=*,!/p/d/1")
	res := decode[api.TransactionResult](t, lockstep(t, ctx, b, 1, commitArgs("p", "delete", "rm -r p/d")...).Stdout)
	if res.Conflict || !strings.Contains(res.Error, "p/d/1") {
		t.Errorf("the result is %+v, want an error that names the excluded file", res)
	}
}

func TestTransactionLeavesProcess(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	ctx, _, a, _ := transactionCluster(t)
	gate := t.TempDir()
	script := fmt.Sprintf("exec >/dev/null 2>&1; while [ -e '%s' ]; do sleep 0.1; done & false", gate)
	if r := lockstep(t, ctx, a, 1, "history", "commit", ".", "--timeout", "5s", "-m", "fails", "--", "sh", "-c", script); !strings.Contains(r.Stderr, "do not edit") {
		t.Fatalf("there is no warning: %s", r.Stderr)
	}
	must(t, a.Kill())
	must(t, a.Start(ctx))
	must(t, harness.Until(ctx, "the check fails", func() error {
		r, err := a.Run(ctx, "status", "--check")
		if err == nil && (r.Code == 0 || !strings.Contains(r.Stdout+r.Stderr, "stop the processes")) {
			return fmt.Errorf("the result is %+v", r)
		}
		return err
	}))
	must(t, os.Remove(gate))
	lockstep(t, ctx, a, 0, commitArgs(".", "waits for the first", "true")...)
	lockstep(t, ctx, a, 0, "status", "--check")
}

// Three nodes move amounts between two accounts while their daemons are killed.
func TestTransactionBank(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 10*time.Minute)
	c := startCluster(t, ctx, 3, withoutProxies)
	a := c.Nodes[0]
	waitRoles(t, ctx, a, map[string]string{"a": "voter", "b": "voter", "c": "voter"})
	const total = 1000
	lockstep(t, ctx, a, 0, commitArgs("bank", "0", fmt.Sprintf("mkdir bank; echo %d > bank/x; echo 0 > bank/y", total))...)

	// Each attempt has its own amount, which is also its message.
	var attempts, acknowledged atomic.Int64
	var exitCodes sync.Map
	var stop atomic.Bool
	var clients sync.WaitGroup
	for _, n := range c.Nodes {
		clients.Go(func() {
			for ; !stop.Load() && ctx.Err() == nil; time.Sleep(rand.N(200 * time.Millisecond)) {
				amount := fmt.Sprint(attempts.Add(1))
				script := fmt.Sprintf("cd bank; read x < x; read y < y; echo $((x-%s)) > x; sleep 0.03; echo $((y+%[1]s)) > y", amount)
				r, err := n.Run(ctx, commitArgs("bank", amount, script)...)
				if exitCodes.Store(amount, r.Code); err == nil && r.Code == 0 {
					acknowledged.Add(1)
				}
			}
		})
	}
	for i := range scaleLong(6, 40) {
		for goal := acknowledged.Load() + 3; acknowledged.Load() < goal; time.Sleep(rand.N(200 * time.Millisecond)) {
			must(t, ctx.Err())
		}
		must(t, c.Nodes[i%3].Kill())
		must(t, c.Nodes[i%3].Start(ctx))
	}
	stop.Store(true)
	clients.Wait()
	for _, n := range c.Nodes {
		lockstep(t, ctx, n, 0, "wait", "--linearizable")
	}
	waitIdle(t, ctx, c)
	waitSynced(t, ctx, c, a)

	log := published(t, ctx, a, 0)
	moved, committed := 0, map[any]bool{}
	for i := len(log) - 1; i >= 0; i-- {
		balance := func(account string) int {
			return decode[int](t, lockstep(t, ctx, a, 0, "history", "cat", fmt.Sprintf("%s:bank/%s@%d", folderName, account, log[i].Revision)).Stdout)
		}
		moved += decode[int](t, log[i].Message)
		if x, y := balance("x"), balance("y"); x+y != total || y != moved || committed[log[i].Message] {
			t.Fatalf("%+v: the balances are %d and %d after moving %d", log[i], x, y, moved)
		}
		committed[log[i].Message] = true
	}
	counts := map[any]int{}
	for amount, code := range exitCodes.Range {
		if counts[code]++; code != 4 && committed[amount] != (code == 0) {
			t.Errorf("transfer %v: exit code %v, committed %v", amount, code, committed[amount])
		}
	}
	t.Logf("%d revisions; attempts by exit code: %v", len(log), counts)
}
