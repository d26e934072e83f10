package e2e

import (
	"fmt"
	"os"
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

	u.click(folderName, "History")
	u.see("Restored from")
	u.audit("undo-timeline")
	u.click(fmt.Sprint("Undo revision ", mistake))
	u.see("This changes 1 file")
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

// seeDeletion waits for a dialog whose heading and button both have label, in red.
func (b *browser) seeDeletion(label string) {
	b.t.Helper()
	b.until(label+" in red", `(label) => {
		const heading = document.querySelector("dialog h2");
		const button = document.querySelector("dialog button.primary");
		const isRed = (color) => {
			const [red, green, blue] = color.match(/\d+/g).map(Number);
			return red > 1.5 * green && red > 1.5 * blue;
		};
		const hasLabel = heading.textContent === label + "?" && button.textContent === label;
		const inRed = isRed(getComputedStyle(heading).color) && isRed(getComputedStyle(button).backgroundColor);
		return (hasLabel && inRed) || heading.textContent;
	}`, label)
}

// A confirmation counts what its plan does, and not what the page has listed or the user has selected.
func TestBrowserUndoSaysWhatItDeletes(t *testing.T) {
	u := newUITest(t)
	u.share()
	before := u.save(u.desktop, "notes.txt", "first")
	must(t, os.MkdirAll(treePath(u.desktop, "trip/.previews"), 0o755))
	for i := range 7 {
		writeFile(t, u.desktop, fmt.Sprintf("trip/%d.raw", i), []byte(fmt.Sprint(i)))
	}
	for i := range 3 { // These are no news, but they count.
		writeFile(t, u.desktop, fmt.Sprintf("trip/.previews/%d.small", i), []byte(fmt.Sprint("small ", i)))
	}
	imported := u.save(u.desktop, "trip/7.raw", "7")
	rollBack := func(to uint64) { // Unlike edits on disk, this is sure to be one revision.
		lockstep(t, u.ctx, u.desktop, 0, "rollback", "--yes", fmt.Sprintf("%s@%d", folderName, to))
	}
	rollBack(before)
	u.click("Home", "Undo the change to 11 files")
	u.see("Undo the change to 11 files?")
	u.click("Undo this change")
	u.see("Undid the change to 11 files")
	u.expect("trip/7.raw", "7")
	u.click("Dismiss")
	u.see("Recovered by")

	u.click("Undo the change to 11 files")
	u.seeDeletion("Delete 11 files")
	u.see("deletes 11 files")
	u.audit("undo-deletes")
	u.click("Delete 11 files")
	u.see("Deleted by")
	u.click("Dismiss")

	rollBack(imported)
	u.click(folderName, "Files", "Select trip", "Undo selected")
	u.seeDeletion("Delete 11 files")
	u.click("Cancel")

	u.save(u.desktop, "notes.txt", "second")
	u.click("History", fmt.Sprint("Roll back to here, revision ", before))
	u.seeDeletion("Roll back and delete 11 files")
	u.audit("rollback-deletes")
}

func TestBrowserUndoOfIgnoreRulesWarns(t *testing.T) {
	u := newUITest(t)
	u.share()
	before := u.save(u.desktop, "plan.md", "plan")
	created := u.save(u.desktop, ignore.Name, "*.log\n")
	extended := u.save(u.desktop, ignore.Name, "*.log\n.env\n")
	u.click(folderName, "History", fmt.Sprint("Undo the latest change, revision ", extended))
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
