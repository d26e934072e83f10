//go:build unix

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

func commitArgs(path, message, script string) []string {
	return []string{"commit", path, "--json", "-m", message, "--", "sh", "-ec", script}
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
	checkFails(t, ctx, a, 4, []string{"not run"}, "commit", "p/e", "--timeout", "2s", "-m", "overlap", "--", "true")
	lockstep(t, ctx, a, 0, "status", "--check")
	before, err := a.Folder(ctx, folderName)
	if must(t, err); before.InSync || !strings.Contains(before.Summary, "transaction") {
		t.Errorf("status during the transaction: %s", before.Summary)
	}

	res := decode[control.TransactionResult](t, finish(0).Stdout)
	lockstep(t, ctx, a, 0, "wait", "--all")
	waitSynced(t, ctx, c, a)
	waitText(t, ctx, treePath(a, "p/z"), "b")
	lockstep(t, ctx, b, 0, commitArgs(".", "nothing", "true")...)
	last := decode[[]control.LogCommit](t, lockstep(t, ctx, b, 0, "log", folderName, "--json", "-n", "1").Stdout)[0]
	if res.Revision != before.HeadRevision+1 || last.Revision != res.Revision || last.Message != "message" || last.Origin != "transaction" {
		t.Errorf("after revision %d, the result is %+v and the last commit is %+v", before.HeadRevision, res, last)
	}
}

func TestTransactionCommandFails(t *testing.T) {
	ctx, c, a, b := transactionCluster(t)
	head := waitIdle(t, ctx, c).HeadRevision
	writeFile(t, b, "p/ignored.o", []byte("stays"))
	want := snapshot(t, b)
	r := lockstep(t, ctx, b, 1, commitArgs(".", "fails", everyKindOfChange+"; (sleep 0.5; echo late > z) & exit 7")...)
	res := decode[control.TransactionResult](t, r.Stdout)
	if diff := harness.Diff(want, snapshot(t, b)); len(diff) > 0 || res.Committed || !strings.Contains(r.Stderr, ".lockstep/reverted/") {
		t.Errorf("differences %q, output %s%s", diff, r.Stdout, r.Stderr)
	}
	for p, content := range map[string]string{"p/x": "new", "p/e/2": "oldnew", "p/n/n/f": "new", "p/z": "late"} {
		waitText(t, ctx, filepath.Join(res.Where, p), content)
	}
	lockstep(t, ctx, b, 0, "wait")
	if got := waitIdle(t, ctx, c).HeadRevision; got != head {
		t.Errorf("the head moved from revision %d to %d", head, got)
	}

	must(t, a.Kill())
	lockstep(t, ctx, b, 4, "commit", "p", "--timeout", "2s", "-m", "no quorum", "--", "rm", "p/x")
	waitText(t, ctx, treePath(b, "p/x"), "old")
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
		if res := decode[control.TransactionResult](t, finish(1).Stdout); !res.Conflict {
			t.Errorf("%q: %+v", race, res)
		}
		must(t, harness.WaitTree(ctx, want, c.Nodes...))
	}
	if all := conflicts(t, ctx, a, "--all"); len(all) > 0 {
		t.Errorf("conflicts: %+v", all)
	}
}

func TestTransactionCrashes(t *testing.T) {
	ctx, c, a, b := transactionCluster(t)
	head, want := waitIdle(t, ctx, c).HeadRevision, snapshot(t, a)

	// The command outlives `lockstep commit`.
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
	if got := waitIdle(t, ctx, c).HeadRevision; got != head+2 {
		t.Errorf("two transactions made %d revisions", got-head)
	}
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

	log := decode[[]control.LogCommit](t, lockstep(t, ctx, a, 0, "log", folderName, "--json", "-n", "100000").Stdout)
	moved, committed := 0, map[any]bool{}
	for i := len(log) - 1; i >= 0; i-- {
		balance := func(account string) int {
			return decode[int](t, lockstep(t, ctx, a, 0, "cat", fmt.Sprintf("%s:bank/%s@%d", folderName, account, log[i].Revision)).Stdout)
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
