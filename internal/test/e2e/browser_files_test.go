package e2e

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// expectZip waits for a downloaded archive, and checks its number of entries and one of its files.
func (u *uiTest) expectZip(name string, entries int, path, want string) {
	u.t.Helper()
	var archive *zip.ReadCloser
	must(u.t, harness.Until(u.ctx, "the download of "+name, func() (err error) {
		archive, err = zip.OpenReader(filepath.Join(u.downloads, name))
		return err
	}))
	defer archive.Close()
	got, err := fs.ReadFile(archive, path)
	if err != nil || string(got) != want || len(archive.File) != entries {
		u.t.Errorf("%s has %d entries, and %s has %.50q (error %v)", name, len(archive.File), path, got, err)
	}
}

func TestBrowserFiles(t *testing.T) {
	u := newUITest(t)
	u.share()
	for i := range 102 {
		writeFile(t, u.desktop, fmt.Sprintf("photos/%d.png", i+1), []byte(gradient(t, uint8(i*40))))
	}
	writeFile(t, u.desktop, "notes/old/todo.txt", []byte("pack"))
	writeFile(t, u.desktop, "budget.csv", []byte("train,120\n"))
	u.save(u.desktop, "plan.md", tripPlan("Monday"))

	// A folder opens on its files.
	u.click(folderName, "Size")
	u.until("the largest file first", `() => /notes.*photos.*plan.md.*budget.csv/s.test(document.querySelector("tbody")?.innerText)`)
	u.click("Select notes", "Select plan.md")
	u.see("2 selected")
	u.audit("selection")
	u.click("Download selected")
	u.expectZip(folderName+".zip", 4, "notes/old/todo.txt", "pack")

	// A directory of photos opens as a grid, and the viewer crosses its pages.
	u.click("Clear", "Files", "photos")
	u.see("Page 1 of 2")
	u.until("thumbnails", `() => [...document.querySelectorAll(".photos img")].filter((img) => img.naturalWidth).length >= 18`)
	u.audit("photos")
	u.click("100.png")
	u.see("100 of 102")
	u.seePhoto("100.png")
	u.do(chromedp.KeyEvent(kb.ArrowRight))
	u.see("101.png")
	u.click("Next")
	u.see("102.png")
	u.do(chromedp.KeyEvent(kb.ArrowLeft))
	u.see("101.png")
	u.seePhoto("101.png")
	u.audit("viewer")
	u.click("Close")
	u.seeNoViewer()
	u.fill("Sort by", "-name")
	u.see("102.png")
	u.click("Actions for this folder", "Download as zip")
	u.expectZip("photos.zip", 102, "1.png", gradient(t, 0))

	// Invalid rules are refused before any confirmation.
	u.click("Settings")
	u.see("one a month forever")
	u.fill("History to keep", "custom")
	u.fill("Rules", "sometimes=3d")
	u.click("Save")
	u.see(`unknown rule "sometimes"`)
	u.seeNo("Limit the history")
	u.fill("History to keep", "all=30d")
	u.click("Save")
	u.see("This deletes 0 existing revisions")
	u.audit("retention")
	u.click("Limit history")
	u.see("Saved the settings")

	// On a phone, everything above the page's content fits in a third of the screen.
	u.click("Files", "Pause")
	u.see("Syncing is paused")
	u.audit("banners")
	u.do(chromedp.EmulateViewport(375, 667))
	u.until("a short header", `() => {
		const {bottom} = document.querySelector(".tabs").getBoundingClientRect();
		return bottom < innerHeight / 3 || bottom;
	}`)
	u.call(`() => document.querySelector(".banners > button").click()`)
	u.see("Show less")
}
