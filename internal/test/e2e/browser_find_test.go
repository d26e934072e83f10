package e2e

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

func TestBrowserSearchAndRecent(t *testing.T) {
	for name, width := range map[string]int64{"phone": 375, "desktop": 1280} {
		t.Run(name, func(t *testing.T) {
			u := newUITest(t)
			u.share()
			u.click("Home")
			audit := func(page string) {
				u.audit(page)
				u.do(chromedp.EmulateViewport(width, 800))
			}
			u.see("No recent changes")
			audit("recent-empty")

			u.save(u.desktop, "Letters/Tax return 2025.txt", "all paid")
			u.save(u.desktop, "Letters/Müller tax.txt", "Dear Sam")
			u.save(u.desktop, "tax scan.pdf", "receipt")
			u.save(u.desktop, "notes.txt", "first")
			for i := range 8 {
				u.save(u.laptop, fmt.Sprintf("Camera/%d.raw", i), fmt.Sprint(i))
			}
			written := time.Date(2019, 6, 15, 12, 0, 0, 0, time.UTC)
			must(t, os.Chtimes(treePath(u.laptop, "Letters/Tax return 2025.txt"), written, written))
			must(t, os.Rename(treePath(u.laptop, "tax scan.pdf"), treePath(u.laptop, "Receipt.pdf")))
			must(t, os.Remove(treePath(u.laptop, "Letters/Müller tax.txt")))
			u.save(u.laptop, "notes.txt", "second")
			for _, text := range []string{"8 files", "Renamed from tax scan.pdf", "Deleted by", "Edited by laptop"} {
				u.see(text)
			}
			u.seeNo("7.raw")
			audit("recent")

			// The deletion and the rename stay, even if they are in the same revision.
			u.click("Undo the change to notes.txt")
			u.see("This changes 1 file")
			u.seeNo("revision")
			u.click("Undo this change")
			u.expect("notes.txt", "first")
			u.see("Undid the change to notes.txt")
			u.click("Dismiss")

			u.fill("Search all files", "TAX")
			u.call(`() => { setTimeout(() => document.querySelector("[role=search]").requestSubmit()); return "" }`)
			u.see("3 results")
			u.see("Was called tax scan.pdf")
			u.see("2019")
			audit("search")

			u.fill("Search all files", "2025 tax")
			u.see("1 result")
			u.click("Tax return 2025.txt")
			u.see("all paid")
			u.call(`() => { history.back(); return "" }`)
			u.see("1 result")

			u.fill("Search all files", "*.raw")
			u.see("8 results")
			u.fill("Search all files", "muller")
			u.click("Müller tax.txt")
			u.see("Dear Sam")
			u.call(`() => { history.back(); return "" }`)
			u.see("1 result")
			u.click("Recover Müller tax.txt")
			u.expect("Letters/Müller tax.txt", "Dear Sam")
			u.fill("Search all files", "nothing")
			u.see("No names match")
			audit("search-empty")

			u.click("Lockstep", "Undo the change to Receipt.pdf")
			u.see("This changes 1 file")
			u.click("Undo this change")
			u.expect("tax scan.pdf", "receipt")
		})
	}
}

func TestBrowserUndoesABurstOnlyByItself(t *testing.T) {
	u := newUITest(t)
	u.share()
	u.click("Home")
	before := u.save(u.desktop, "notes.txt", "first")
	for i := range 8 {
		u.save(u.desktop, fmt.Sprintf("%d.raw", i), fmt.Sprint(i))
	}
	rollBack := func() { // Unlike edits on disk, this is sure to be one revision.
		lockstep(t, u.ctx, u.desktop, 0, "rollback", "--yes", fmt.Sprintf("%s@%d", folderName, before))
	}
	rollBack()
	u.click("Undo the change to 8 files")
	u.see("This changes 8 files")
	u.click("Undo this change")
	u.expect("7.raw", "7")
	u.seeNo("Deleted by")

	u.save(u.desktop, "notes.txt", "second")
	rollBack()
	u.see("Deleted by")
	if u.call(`() => String(!!document.querySelector('[aria-label="Undo the change to 8 files"]'))`) != "false" {
		t.Error("undoing the deletions would also take back the edit of notes.txt")
	}
}
