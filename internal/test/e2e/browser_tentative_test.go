package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// Two laptops sync while the only machine that orders changes is off, and say so calmly.
func TestBrowserSyncWithoutQuorum(t *testing.T) {
	u := newUITest(t)
	lockstep(t, u.ctx, u.desktop, 0, "machine", "set", u.laptop.Name, "vote=never")
	travel, err := u.cluster.Add(u.ctx, "travel")
	must(t, err)
	must(t, u.cluster.Share(u.ctx, folderName))
	u.save(u.laptop, "plan.md", "first")
	must(t, u.desktop.Stop(u.ctx))

	writeFile(t, travel, "tickets.md", []byte("booked"))
	u.signIn(u.laptop)
	u.see(`Synced with "travel". 1 save will be added to history when "desktop" is back.`)
	waitContent(t, u.ctx, treePath(u.laptop, "tickets.md"), "booked")
	u.audit("tentative")
	lockstep(t, u.ctx, u.laptop, 5, "status", "--check")
	if r := lockstep(t, u.ctx, travel, 4, "wait", "--timeout", "1s"); !strings.Contains(r.Stderr, "lockstep wait --peers") {
		t.Errorf("wait does not point to --peers: %s", r.Stderr)
	}

	must(t, travel.Stop(u.ctx))
	for _, n := range []*harness.Node{u.laptop, travel} {
		writeFile(t, n, "plan.md", []byte("from "+n.Name))
	}
	must(t, travel.Start(u.ctx))
	u.see(`Some files differ from those on "travel"`)
	u.click(folderName)
	u.see("1 item will sync later")
	u.seeNo("Synced")
	u.see("(not counting queued saves)")
	u.audit("tentative-waiting")
	if r := lockstep(t, u.ctx, u.laptop, 5, "doctor"); !containsWords(r.Stdout, "machines that reach each other keep syncing") {
		t.Errorf("doctor does not say what still syncs: %s", r.Stdout)
	}
	for _, command := range [][]string{{"status"}, {"why", folderName + ":plan.md"}, {"why", folderName + ":tickets.md"}, {"conflicts"}} {
		r, err := u.laptop.Run(u.ctx, command...)
		must(t, err)
		t.Log(r.Stdout)
		if out := strings.Join(strings.Fields(r.Stdout), " "); !strings.Contains(out, "more than one machine") && !strings.Contains(out, "added to history when") {
			t.Errorf("%v does not say what waits", command)
		}
	}

	u.click("Conflicts")
	u.see("1 item may become a conflict")
	u.audit("tentative-conflicts")
	for _, command := range [][]string{{"ls", folderName}, {"log", folderName}, {"history", "show", folderName + "@head"}} {
		if out := lockstep(t, u.ctx, u.laptop, 0, command...).Stdout; strings.Count(out, "(provisional, not on disk)") != 1 {
			t.Errorf("%v does not mark the conflict copy: %s", command, out)
		}
	}
	u.click("Home", folderName)
	for _, page := range []string{"Files", "History"} {
		u.click(page)
		u.see("Provisional, not on disk")
		u.audit("tentative-" + strings.ToLower(page))
	}

	must(t, u.desktop.Start(u.ctx))
	u.see("1 conflict is open")
	u.seeNo("will sync later")
}

// A selection is deleted in one save for each file. The numbers of queued saves are in no order within a second.
func TestBrowserUndoesQueuedDeletionsOnHome(t *testing.T) {
	const files = 8
	u := newUITest(t)
	must(t, u.cluster.Share(u.ctx, folderName))
	var selection []string
	for i := range files {
		u.save(u.laptop, fmt.Sprintf("note%d.txt", i), fmt.Sprint(i))
		selection = append(selection, fmt.Sprintf("Select note%d.txt", i))
	}
	must(t, u.desktop.Kill())
	u.signIn(u.laptop)
	u.click(folderName, "Files")
	u.click(selection...)
	u.click("Delete selected", "Delete")
	u.see("Deleted 8 items")
	u.click("Home", "Undo the change to 8 files")
	u.see("This changes 8 files")
	u.click("Undo this change")
	for i := range files {
		waitContent(t, u.ctx, treePath(u.laptop, fmt.Sprintf("note%d.txt", i)), fmt.Sprint(i))
	}
}
