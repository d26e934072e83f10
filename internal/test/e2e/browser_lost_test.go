package e2e

import (
	"strings"
	"testing"
)

// A machine goes back to a snapshot after it has committed saves that nobody has fetched.
func TestBrowserGoesBackFromLostVersions(t *testing.T) {
	u := newUITest(t)
	writeFile(t, u.desktop, "letter", []byte("received"))
	lockstep(t, u.ctx, u.desktop, 0, "folder", "add", u.desktop.Tree, "--name", folderName)
	lockstep(t, u.ctx, u.laptop, 0, "folder", "add", u.laptop.Tree, "--name", folderName)
	lockstep(t, u.ctx, u.desktop, 0, "wait", "--all")
	restore := saveDirs(t, u.ctx, u.laptop, u.laptop.Home, u.laptop.Tree)
	lockstep(t, u.ctx, u.desktop, 0, "folder", "pause", folderName)
	writeFile(t, u.laptop, "letter", []byte(strings.Repeat("lost", 100_000)))
	writeFile(t, u.laptop, "new", []byte(strings.Repeat("also lost", 100_000)))
	lockstep(t, u.ctx, u.laptop, 0, "wait")
	restore()
	must(t, u.laptop.Start(u.ctx))
	lockstep(t, u.ctx, u.desktop, 0, "folder", "resume", folderName)

	u.signIn(u.desktop)
	u.see("o machine has the newest version of 2 files")
	u.audit("lost")
	t.Log(lockstep(t, u.ctx, u.desktop, 5, "status", "--check").Stdout)
	u.click("Go back to the previous version")
	u.see("This changes 1 file")
	u.click("Restore")
	u.click("Delete the file")
	u.click("Delete 1 file")
	u.seeNo("o machine has the newest version")
	lockstep(t, u.ctx, u.desktop, 0, "wait", "--all")
	u.expect("letter", "received")
	checkOnDisk(t, u.laptop, false, "new")
	u.see("In sync")
}
