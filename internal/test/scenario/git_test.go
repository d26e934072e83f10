//go:build unix

package scenario

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// These scripts run apart from the others, because a shell would undo dropPrivileges.
func TestGitScenarios(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	runScripts(t, "testdata/git/*.txtar")
}

// A peer may get each save as soon as it is queued. None of them may leave it with files of another commit.
func TestCheckoutWithoutLeader(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	// The filter stalls Git after it has written the first file, and the hook before it moves HEAD.
	const slowGit = `mkdir ../../hooks
		printf '#!/bin/sh\nsleep 0.2' >../../hooks/post-index-change
		chmod +x ../../hooks/*
		echo slow filter=slow >../../attributes
		git -c core.hooksPath="$PWD/../../hooks" -c core.attributesFile="$PWD/../../attributes" \
			-c filter.slow.smudge='sleep 1; cat' `
	for _, command := range []string{"switch -q topic", "reset -q --hard topic", "rebase -q topic"} {
		t.Run(command, func(t *testing.T) {
			withCluster(t, func(c *cluster) {
				a, b, ctx := c.node("a"), c.node("b"), t.Context()
				c.run(`a: write repo/; sh repo "git init -qb main; commit base; commit slow; git switch -qc topic"`,
					`a: sh repo "echo topic | tee base >slow; git commit -qam topic; git switch -q main"`,
					"sync", "a: leaderless", "b: leaderless")
				a.shell(ctx, "repo", slowGit+command)
				a.flush(ctx)
				for save := range slices.Chunk(a.saves(), 1) {
					value(b.engine.Carry(ctx, save))
					b.awaitInstalled(ctx)
					b.shell(ctx, "repo", "grep base base; grep slow slow")
				}
				c.run("sync", `b: sh repo "grep topic base; git diff --exit-code HEAD"`)
			})
		})
	}
}

// shell runs a script in a directory of the folder and returns its output.
func (n *node) shell(ctx context.Context, dir, script string) string {
	const prelude = `commit() { echo $1 >$1; git add $1; git commit -qm $1; }; `
	cmd := exec.CommandContext(ctx, "sh", "-ec", prelude+script)
	cmd.Dir = n.path(dir)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + n.cluster.dir, "GIT_CONFIG_NOSYSTEM=1", "GIT_TEMPLATE_DIR=",
		"GIT_AUTHOR_NAME=" + n.name, "GIT_COMMITTER_NAME=" + n.name, "EMAIL=user@example.org",
	}
	out, err := cmd.CombinedOutput()
	require(err == nil, "%s: %s: %v\n%s", n.name, script, err, out)
	return string(out)
}

// checkRepository checks that a repository is valid, and that its refs reach commits with the given subjects.
func (n *node) checkRepository(ctx context.Context, dir string, subjects []string) {
	out := n.shell(ctx, dir, "git fsck --full --strict --no-dangling")
	require(out == "", "%s: git fsck: %s", n.name, out)
	out = n.shell(ctx, dir, "git log --all --format=%s")
	for _, subject := range subjects {
		require(slices.Contains(strings.Fields(out), subject), "%s: no ref reaches %q, only:\n%s", n.name, subject, out)
	}
}
