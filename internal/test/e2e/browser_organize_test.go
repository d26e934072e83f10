package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// appTest is a browser of one width, and a node that serves the public site.
type appTest struct {
	*browser
	node  *harness.Node
	width int64
}

// runApp runs a test at the width of a phone, and at that of a desktop.
func runApp(t *testing.T, files map[string]string, test func(a appTest)) {
	for _, width := range []int64{375, 1280} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			ctx := testContext(t, 10*time.Minute)
			b := newBrowser(t, ctx)
			b.do(chromedp.EmulateViewport(width, 800))
			test(appTest{b, newLinkOwner(t, ctx, files).node, width})
		})
	}
}

// inspect audits the page. An audit covers every width, so one of the runs is enough.
func (a appTest) inspect(name string) {
	a.t.Helper()
	if a.width == 375 {
		a.audit(name)
		a.do(chromedp.EmulateViewport(a.width, 800))
	}
}

func (a appTest) run(args ...string) string {
	a.t.Helper()
	return lockstep(a.t, a.ctx, a.node, 0, args...).Stdout
}

func (a appTest) expect(path, want string) {
	a.t.Helper()
	waitContent(a.t, a.ctx, treePath(a.node, path), want)
}

func (a appTest) expectGone(path string) {
	a.t.Helper()
	a.run("wait")
	if _, err := os.Lstat(treePath(a.node, path)); !os.IsNotExist(err) {
		a.t.Fatalf("%s still exists (error %v)", path, err)
	}
}

// undo takes back the change that the given message announces.
func (a appTest) undo(message string) {
	a.t.Helper()
	a.see(message)
	a.click("Undo")
	a.see("The change was undone")
}

func (a appTest) seeTyped(want string) {
	a.t.Helper()
	a.until("the editor's text", `(want) => document.querySelector("textarea")?.value === want`, want)
}

func householdFiles() map[string]string {
	return map[string]string{
		"plan.md": tripPlan("Monday"), "budget.csv": "train,120\n", "song.wav": silence(),
		"trip/tickets.txt": "Coach 4", "trip/plan.md": "another plan", "trip/old/list.txt": "socks",
	}
}

func TestBrowserOrganize(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		written := time.Date(2019, 6, 15, 12, 0, 0, 0, time.UTC)
		letter := filepath.Join(a.t.TempDir(), "letter.txt")
		must(a.t, os.WriteFile(letter, []byte("Dear Anna"), 0o644))
		must(a.t, os.Chtimes(letter, written, written))
		must(a.t, os.Rename(letter, treePath(a.node, "letter.txt")))
		a.signIn(a.node)
		a.click("Lockstep")
		a.see("7 files")
		a.seeNo("evision")
		a.inspect("home")
		a.click(folderName)
		a.see("Jun 15, 2019")
		a.inspect("organize")

		a.click("New", "New folder")
		a.fill("Name", "Büro #1")
		a.click("Create", "Actions for budget.csv")
		a.inspect("organize-menu")
		a.click("Move", "Büro #1", "Move here")
		a.expect("Büro #1/budget.csv", "train,120\n")
		a.undo("Moved budget.csv to Büro #1")
		a.expect("budget.csv", "train,120\n")
		a.expectGone("Büro #1/budget.csv")

		// A selection can skip a name that is taken, and one Undo takes back all that has moved.
		a.click("Actions for budget.csv", "Select", "Select letter.txt", "Select plan.md")
		a.inspect("organize-selection")
		a.click("Move selected", "trip")
		a.inspect("organize-move")
		a.click("Move here")
		a.see("This name is taken")
		a.inspect("organize-taken")
		a.expectGone("trip/letter.txt")
		a.click("Skip")
		a.expect("trip/letter.txt", "Dear Anna")
		a.undo("Moved 2 items to trip. Skipped plan.md")
		a.expect("letter.txt", "Dear Anna")
		a.expect("budget.csv", "train,120\n")
		a.expect("trip/plan.md", "another plan")

		a.click("Actions for plan.md", "Rename")
		a.fill("Name", "budget.csv")
		a.click("Rename")
		a.until("a refusal", `() => !!document.querySelector("dialog [role=alert]")`)
		a.inspect("organize-rename")
		a.fill("Name", "Lisbon.md")
		a.click("Rename")
		a.expect("Lisbon.md", tripPlan("Monday"))
		a.undo("Renamed plan.md to Lisbon.md")
		a.expect("plan.md", tripPlan("Monday"))

		a.click("Actions for trip", "Delete", "Delete")
		a.see("Deleted trip")
		a.expectGone("trip")
		a.undo("Deleted trip")
		a.expect("trip/old/list.txt", "socks")

		a.click("New", "New folder")
		a.fill("Name", "mistake")
		a.click("Create")
		a.undo("Created mistake")
		a.expectGone("mistake")

		a.click("New", "New text file", "Create")
		a.fill("Text", "milk\n")
		a.click("Save")
		a.expect("Notes.txt", "milk\n")
		a.see("5 B")
		a.inspect("view")
		a.undo("Saved Notes.txt")
		a.expect("Notes.txt", "")
	})
}

func TestBrowserEditText(t *testing.T) {
	files := map[string]string{"list.txt": "\ufeffone\r\ntwo\nthree\r\nend", "latin.txt": "caf\xe9"}
	runApp(t, files, func(a appTest) {
		a.signIn(a.node)
		a.click(folderName, "Actions for latin.txt", "Edit")
		a.see("not UTF-8 text")

		// Typed text survives a failed save, leaving the page, and closing it.
		const typed = "one\nnew\ntwo\nthree\nend"
		a.click("Files", "list.txt", "Edit")
		a.seeTyped("one\ntwo\nthree\nend")
		a.fill("Text", typed)
		a.call(`() => { window.fetch = () => Promise.reject(new TypeError("offline")) }`)
		a.click("Save")
		a.see("may not be saved")
		a.seeTyped(typed)
		a.click("Files")
		a.signIn(a.node)
		a.click("Lockstep", "Continue editing")
		a.seeTyped(typed)
		a.inspect("edit")
		a.click("Save")
		a.expect("list.txt", "\ufeffone\r\nnew\r\ntwo\nthree\r\nend")

		a.click("Edit")
		a.fill("Text", "unwanted")
		a.click("Cancel", "Discard", "Edit")
		a.seeTyped(typed)

		a.fill("Text", "from the browser")
		writeFile(a.t, a.node, "list.txt", []byte("from the disk"))
		a.run("wait")
		a.click("Save")
		a.see("Someone else changed list.txt")
		a.inspect("edit-conflict")
		copyName := a.call(`() => document.querySelector(".card [role=alert] p").innerText.match(/“(.*)”/)[1]`)
		a.expect(copyName, "\ufefffrom the browser")
		a.expect("list.txt", "from the disk")
		if conflicts := a.run("conflicts"); !strings.Contains(conflicts, "list.txt") {
			a.t.Errorf("the open conflicts are %q", conflicts)
		}

		// The first page does not hide a problem.
		a.click("Lockstep")
		a.see("1 conflict is open")
		a.seeNo("not saved yet")
	})
}

func TestBrowserEditorFollowsItsFile(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		saveAfterRename := func(from, to string) {
			a.click("Edit")
			a.fill("Text", "text for "+to)
			must(a.t, os.Rename(treePath(a.node, from), treePath(a.node, to)))
			a.run("wait")
			a.click("Save")
			a.expect(to, "text for "+to)
		}
		a.signIn(a.node)
		a.click(folderName, "budget.csv")
		saveAfterRename("budget.csv", "costs #1.csv")
		a.until("the new path", `() => location.hash.endsWith("/view/costs%20%231.csv")`)
		a.see("text for costs #1.csv")

		a.open(a.addDevice("phone", "--write").URL)
		a.click("Pair this device", folderName, "Actions for costs #1.csv")
		saveAfterRename("costs #1.csv", "trip/costs.csv")
		a.until("the new path", `() => location.hash.endsWith("/view/trip/costs.csv")`)
		a.see("text for trip/costs.csv")
	})
}

func TestBrowserDeviceResolvesAConflict(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		a.open(a.addDevice("phone", "--write").URL)
		a.click("Pair this device", folderName, "Actions for budget.csv", "Edit")
		a.fill("Text", "from the phone")
		writeFile(a.t, a.node, "budget.csv", []byte("from the disk"))
		a.run("wait")
		a.click("Save")
		a.see("Someone else changed budget.csv")

		a.click("Lockstep")
		a.see("“budget.csv” in docs was changed by both a and phone")
		a.inspect("device-conflict")
		a.click("Compare them")
		a.see("from the phone")
		a.see("from the disk")
		a.inspect("device-compare")
		a.click("Keep the version from phone")
		a.see("No conflicts")
		a.run("wait")
		waitContent(a.t, a.ctx, treePath(a.node, "budget.csv"), "from the phone")
	})
}
