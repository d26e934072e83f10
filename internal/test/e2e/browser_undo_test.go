package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

func TestBrowserUndoOlderChange(t *testing.T) {
	u := newUITest(t)
	u.share()
	u.save(u.desktop, "plan.md", "good")
	good := u.save(u.desktop, "budget.csv", "good")
	u.save(u.desktop, "plan.md", "better")
	u.save(u.desktop, "budget.csv", "better")
	// A rollback changes both files in one revision.
	lockstep(t, u.ctx, u.desktop, 0, "rollback", fmt.Sprintf("%s@%d", folderName, good))
	mistake := waitIdle(t, u.ctx, u.cluster).HeadRevision
	u.save(u.laptop, "budget.csv", "later")

	u.click(folderName, "Timeline")
	u.see("Restored from")
	u.audit("undo-timeline")
	u.click(fmt.Sprint("Undo revision ", mistake))
	u.see("This changes 1 item")
	u.see("it has changed since")
	u.audit("undo")
	u.click("Undo this change")
	u.see("1 item left alone")
	u.expect("plan.md", "better")
	u.expect("budget.csv", "later")
	u.see(fmt.Sprint("Undo of revision ", mistake))
	u.audit("undo-done")

	u.click("Undo", "Undo this change")
	u.expect("plan.md", "good")
}

func TestBrowserUndoOfIgnoreRulesWarns(t *testing.T) {
	u := newUITest(t)
	u.share()
	before := u.save(u.desktop, "plan.md", "plan")
	created := u.save(u.desktop, ignore.Name, "*.log\n")
	extended := u.save(u.desktop, ignore.Name, "*.log\n.env\n")
	u.click(folderName, "Timeline", fmt.Sprint("Undo the latest change, revision ", extended))
	u.see("no longer ignored")
	u.audit("undo-ignore-rules")

	for _, c := range []struct {
		command string
		warns   bool
	}{
		{fmt.Sprintf("undo %s@%d --dry-run", folderName, before), false},
		{fmt.Sprintf("rollback %s@%d --dry-run", folderName, created), true},
		{fmt.Sprintf("rollback %s@%d", folderName, before), true},
		{"undo " + folderName, false}, // It brings the rules back.
		{"undo " + folderName, true},
	} {
		stderr := lockstep(t, u.ctx, u.desktop, 0, strings.Fields(c.command)...).Stderr
		if strings.Contains(stderr, "no longer ignored") != c.warns {
			t.Errorf("%s printed %q, want a warning: %t", c.command, stderr, c.warns)
		}
	}
}
