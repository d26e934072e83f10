package e2e

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// laterRelease makes a process pose as a release that supports one more level.
const laterRelease = failpoint.Env + "=level/later-release=error"

// Different releases sync until the upgrade is finished. Then they exchange nothing and say which one to
// upgrade. They sync again once both are upgraded.
func TestUpgradeToLaterRelease(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	waitIdle(t, ctx, c)

	must(t, b.Stop(ctx))
	must(t, b.Start(ctx, laterRelease))
	writeFile(t, b, "mixed", []byte("b"))
	must(t, c.WaitEqual(ctx))
	waitIdle(t, ctx, c)
	for _, n := range c.Nodes {
		if r := lockstep(t, ctx, n, 0, "status", "--check"); !containsWords(r.Stdout, `"a" runs an older version`) {
			t.Errorf("status on %s does not say what the upgrade waits for:\n%s", n.Name, r.Stdout)
		}
	}
	if r := lockstep(t, ctx, b, 1, "machine", "upgrade", "finish", "--yes"); !containsWords(r.Stderr, `new version on "a" first`) {
		t.Errorf("finishing without the only voter: %s", r.Stderr)
	}

	must(t, c.Stop(ctx))
	must(t, a.Start(ctx, laterRelease))
	must(t, b.Start(ctx)) // It goes back.
	waitIdle(t, ctx, c)
	if r := lockstep(t, ctx, a, 2, "machine", "upgrade", "finish"); !containsWords(r.Stderr, "would stop syncing") {
		t.Errorf("finishing without confirmation: %s", r.Stderr)
	}
	lockstep(t, ctx, a, 0, "machine", "upgrade", "finish", "--yes")
	writeFile(t, a, "from-a", []byte("a"))
	writeFile(t, b, "from-b", []byte("b"))
	checkUpgradeAdvice(t, ctx, b, "upgrade Lockstep on this machine")
	checkUpgradeAdvice(t, ctx, a, fmt.Sprintf("upgrade Lockstep on %q", b.Name))
	if r := lockstep(t, ctx, b, 4, "invite"); !containsWords(r.Stderr, "upgrade Lockstep on this machine") || strings.Contains(r.Stderr, "recover") {
		t.Errorf("invite does not advise only the upgrade: %s", r.Stderr)
	}
	if len(contents(t, a)) != 2 || len(contents(t, b)) != 2 {
		t.Errorf("files were exchanged: %v, %v", contents(t, a), contents(t, b))
	}

	token := decode[api.Invite](t, lockstep(t, ctx, a, 0, "invite", "--json").Stdout).Token
	join := exec.CommandContext(ctx, binary, "--home", t.TempDir(), "machine", "join", token, "--listen", "127.0.0.1:0")
	if out, err := join.CombinedOutput(); err == nil || !containsWords(string(out), "upgrade Lockstep on this machine") {
		t.Errorf("join: got %v and %q, want advice to upgrade the new machine", err, out)
	}

	must(t, b.Stop(ctx))
	must(t, b.Start(ctx, laterRelease))
	must(t, c.WaitEqual(ctx))
	waitIdle(t, ctx, c)
	if files := contents(t, a); len(files) != 3 {
		t.Errorf("after the upgrade, the files are %v", files)
	}
	lockstep(t, ctx, a, 0, "status", "--check")
	lockstep(t, ctx, b, 0, "status", "--check")
}

// checkUpgradeAdvice checks that n does not claim to be in sync, and that its commands give the advice.
func checkUpgradeAdvice(t *testing.T, ctx context.Context, n *harness.Node, advice string) {
	t.Helper()
	must(t, harness.Until(ctx, "the advice to upgrade", func() error {
		f, err := n.Folder(ctx, folderName)
		if err != nil {
			return err
		}
		// While the new file is being read, the summary says that instead.
		if f.Files == 1 && f.QueuedSaves == 0 {
			return errors.New("the new file has not been saved")
		}
		if f.InSync || !strings.Contains(f.Summary, advice) {
			return fmt.Errorf("the summary is %q", f.Summary)
		}
		return nil
	}))
	for _, command := range []string{"status --check", "doctor", "wait --all"} {
		r, err := n.Run(ctx, strings.Fields(command)...)
		must(t, err)
		if r.Code == 0 || !containsWords(r.Stdout+r.Stderr, advice) {
			t.Errorf("%s on %s: got %+v, want a failure that says %q", command, n.Name, r, advice)
		}
	}
}

// containsWords is like strings.Contains, but ignores how text is wrapped.
func containsWords(text, words string) bool {
	return strings.Contains(strings.Join(strings.Fields(text), " "), words)
}
