package e2e

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestBrowserHomeIsCalmAfterRecovery(t *testing.T) {
	u := newUITest(t)
	u.share()
	u.expectBanners(0)
	backup := api.BackupAddRequest{Name: "disk", URL: t.TempDir()}
	key := loseServerWithBackup(t, u.ctx, u.cluster, backup)
	keyFile := filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(keyFile, []byte(key), 0o600))
	spare := t.TempDir()
	must(t, os.CopyFS(spare, os.DirFS(backup.URL)))

	t.Log("the laptop carries on")
	lockstep(t, u.ctx, u.laptop, 0, "alerts", "dismiss") // The set-up has lowered the copies.
	u.signIn(u.laptop)
	lockstep(t, u.ctx, u.laptop, 0, "recover", "--i-know-the-others-are-gone")
	u.see("Reconnect")
	u.audit("home-recovered")
	u.expectBanners(1)
	lockstep(t, u.ctx, u.laptop, 0, "backup", "add", backup.Name, backup.URL, "--key-file", keyFile)
	u.see("2 shares are suspended")
	u.expectBanners(1)
	u.click("Activity")
	u.see("recovery left out")
	u.audit("activity-recovered")

	t.Log("a new machine recovers from the backup")
	must(t, u.laptop.Stop(u.ctx))
	next, err := newCluster(t).NewNode("next")
	must(t, err)
	lockstep(t, u.ctx, next, 0, "backup", "recover", spare, "--to", t.TempDir(), "--key-file", keyFile, "--listen", "127.0.0.1:0")
	defer lockstep(t, context.WithoutCancel(u.ctx), next, 0, "stop")
	u.signIn(next)
	u.see("In sync")
	u.audit("home-from-backup")
	u.expectBanners(1)
}

func TestBrowserHomeExplainsTooFewCopies(t *testing.T) {
	u := newUITest(t)
	writeFile(t, u.desktop, "plan.md", []byte("first"))
	lockstep(t, u.ctx, u.desktop, 0, "folder", "add", u.desktop.Tree, "--name", folderName)
	u.signIn(u.desktop)
	u.see("In sync")
	u.see("Too few copies")
	u.see("sync the whole folder on another machine")
	u.audit("home-too-few-copies")
	u.click("Add a backup")
	u.until("the Backup page", `() => location.hash === "#/backup"`)
	u.click("Cancel") // The dialog has opened, too.
	u.seeNoDialog()

	t.Log("a backup ends the warning")
	lockstep(t, u.ctx, u.desktop, 0, "backup", "add", "disk", t.TempDir(), "--stays-attached")
	u.click("Home")
	u.see("In sync")
	u.seeNo("Too few copies")
}
