package e2e

import (
	"os"
	"path/filepath"
	"testing"
)

func TestBrowserUnsyncedFolder(t *testing.T) {
	u := newUITest(t)
	writeFile(t, u.desktop, "note", []byte("saved"))
	lockstep(t, u.ctx, u.desktop, 0, "folder", "add", u.desktop.Tree, "--name", folderName)
	lockstep(t, u.ctx, u.desktop, 0, "wait")
	lockstep(t, u.ctx, u.laptop, 0, "status", "--linearizable")
	u.signIn(u.laptop)
	u.click(folderName)
	u.see("note")
	u.audit("unsynced-files")
	u.click("Deleted")
	u.see("No deleted files")

	must(t, os.Remove(filepath.Join(u.desktop.Tree, "note")))
	lockstep(t, u.ctx, u.desktop, 0, "wait")
	u.click("Recover note")
	u.see("No deleted files")
	u.seeNo("may not be updated yet")
	u.click("History")
	u.see("(undelete)")
	u.audit("unsynced-timeline")
}
