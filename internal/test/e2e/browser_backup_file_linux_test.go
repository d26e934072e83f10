package e2e

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// The set-up page recovers from a file that version 0.4 wrote, without a recovery key.
func TestBrowserBackupFile(t *testing.T) {
	ctx := testContext(t, 5*time.Minute)
	dir := t.TempDir()
	const frozen = "../../../cli/testdata/frozen/0.4.0.tar.gz"
	must(t, exec.CommandContext(ctx, "tar", "-xzf", frozen, "--no-same-owner", "-C", dir, "backups").Run())

	b := newBrowser(t, ctx)
	replacement := openNewMachine(t, ctx, b)
	b.click("Recover from a backup")
	b.fill("Where is the backup?", "file")
	b.seeNo("Recovery key")
	b.fill("Does this machine stay on?", "yes")
	b.fill("Path of the file", filepath.Join(dir, "backups", "key"))
	b.click("Recover")
	b.see("not a Lockstep backup")

	b.fill("Path of the file", filepath.Join(dir, "backups", "file"))
	b.click("Recover")
	b.see("Recovered from your backup")
	waitContent(t, ctx, filepath.Join(replacement.dir, "Sync", "docs", "letters", "letter"), "second\n")
	b.seeNo("continues the backup")
}
