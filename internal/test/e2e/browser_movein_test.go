package e2e

import (
	"testing"

	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// The UI says that a new rule matches synced files, and untracks them without deleting them.
func TestBrowserForgetIgnored(t *testing.T) {
	u := newUITest(t)
	u.share()
	u.save(u.desktop, "build.log", "output")
	u.save(u.laptop, ignore.Name, "*.log\n")
	u.click(folderName)
	u.see("Ignore rules match 1 synced path")
	u.audit("still-synced")
	u.click("Review and stop syncing")
	u.see("Nothing is deleted")
	u.see("build.log")
	u.audit("forget-ignored")
	u.click("Stop syncing")
	u.seeNo("Ignore rules match")
	lockstep(t, u.ctx, u.desktop, 0, "wait", "--all")
	u.expect("build.log", "output")
}

// The folder's page says what this machine's own rules leave out.
func TestBrowserIgnoredHere(t *testing.T) {
	u := newUITest(t)
	u.share()
	u.save(u.laptop, "build.log", "output")
	lockstep(t, u.ctx, u.desktop, 0, "folder", "pause", folderName)
	writeFile(t, u.desktop, ignore.LocalFile, []byte("*.log\n"))
	lockstep(t, u.ctx, u.desktop, 0, "folder", "resume", folderName)
	u.click(folderName)
	u.see("match 1 path of this folder")
	u.see("Not on this machine")
	u.audit("ignored-here")
}
