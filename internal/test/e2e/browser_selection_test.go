package e2e

import (
	"fmt"
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestBrowserSelection(t *testing.T) {
	u := newUITest(t)
	u.share()
	u.save(u.desktop, "old/todo.txt", "pack")
	u.save(u.desktop, "plan.md", "first")
	first := u.save(u.desktop, "budget.csv", "first")
	for _, text := range []string{"good", "oops"} {
		u.save(u.desktop, "plan.md", text)
		u.save(u.desktop, "budget.csv", text)
	}

	u.click(folderName, "Select plan.md", "Select budget.csv", "Undo selected")
	u.see("Undo the last change to 2 files?")
	u.audit("undo-selected")
	u.click("Undo changes")
	u.see("Undid the last change to 2 files")
	u.seeNo("2 selected")
	u.expect("plan.md", "good")
	u.expect("budget.csv", "good")

	u.call(`(rev) => location.hash += "?rev=" + rev`, fmt.Sprint(first))
	u.see("You are looking at")
	u.click("Select this page", "Restore selected")
	u.see("old: nothing would change")
	u.click("Restore")
	u.see("Restored 2 files")
	u.expect("plan.md", "first")
	u.expect("budget.csv", "first")

	// The selection has both a directory and the file in it.
	must(t, os.RemoveAll(treePath(u.desktop, "old")))
	must(t, os.Remove(treePath(u.desktop, "plan.md")))
	u.save(u.desktop, "budget.csv", "later")
	u.click("Deleted", "Select old", "Select old/todo.txt", "Select plan.md")
	u.audit("deleted-selected")
	u.click("Recover selected", "Recover")
	u.see("Recovered 2 files")
	u.see("No deleted files")
	u.expect("old/todo.txt", "pack")
	u.expect("plan.md", "first")
}

// TestBrowserPicture takes the picture of the timeline for the README.
func TestBrowserPicture(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	if os.Getenv("LOCKSTEP_SCREENSHOTS") == "" {
		t.Skip("LOCKSTEP_SCREENSHOTS is not set")
	}
	u := newUITest(t)
	u.share()
	u.save(u.desktop, "plan.md", tripPlan("Monday"))
	u.save(u.desktop, "tickets.txt", "Coach 4")
	u.save(u.desktop, "budget.csv", "train,120\n")
	u.save(u.laptop, "photos/river.png", gradient(t, 200))
	u.save(u.laptop, "plan.md", tripPlan("Friday"))
	must(t, os.Remove(treePath(u.desktop, "tickets.txt")))
	lockstep(t, u.ctx, u.desktop, 0, "wait", "--all")
	u.save(u.laptop, "budget.csv", "train,120\nhotel,340\n")
	u.click(folderName, "History")
	u.see("In sync")
	u.see("tickets.txt")
	u.audit("readme")
}
