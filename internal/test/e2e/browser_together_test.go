package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// twoPeople returns the phones of Sam and Alex, who may both change the household's folder.
func twoPeople(t *testing.T) (sam, alex appTest) {
	sam = newPhoneWithServer(t, 10*time.Minute)
	sam.pairAsSam("--write", folderName)
	alex = sam.anotherPhone()
	added := decode[api.AddedPerson](t, sam.run("person", "add", "Alex", "--json", "--write", folderName))
	alex.open(added.Pairing.URL)
	alex.click("Pair this device")
	alex.see("Private")
	return sam, alex
}

// rename renames a path of the household's folder, without using the page.
func (a appTest) rename(from, to string) {
	a.t.Helper()
	a.mustChange(fmt.Sprintf(`{"folder": %q, "action": "rename", "from": %q, "path": %q}`, folderName, from, to))
}

// remove deletes a path of the household's folder, without using the page.
func (a appTest) remove(path string) {
	a.t.Helper()
	a.mustChange(fmt.Sprintf(`{"folder": %q, "action": "remove", "path": %q}`, folderName, path))
}

// loseReplies lets the page's next n changes reach the server, and drops their answers.
func (a appTest) loseReplies(n int) {
	a.t.Helper()
	a.call(`(n) => {
		const send = (window.realFetch ??= fetch);
		window.fetch = async (url, options) => {
			const response = await send(url, options);
			if (options?.body?.includes?.('"key"') && n-- > 0) throw new TypeError("the reply was lost");
			return response;
		};
	}`, n)
}

func TestBrowserMovesBetweenFoldersAndTakesItBack(t *testing.T) {
	sam, alex := twoPeople(t)
	sam.mustChange(`{"folder": "sam", "action": "mkdir", "path": "diary"}`)
	sam.mustChange(`{"folder": "sam", "action": "save", "path": "diary/secret.txt", "text": "dear diary"}`)
	sam.request("share/link", fmt.Sprintf(`{"target": {"folder": %q, "rel": "trip"}, "name": "Trip"}`, folderName))

	sam.goTo("Sam")
	sam.click("Actions for diary", "Move")
	sam.see("Only you and whoever runs the server")
	sam.fill("Move to", folderName)
	sam.see("Everyone with access to the folder “" + folderName + "” can see them.")
	sam.seeNo("a link")
	sam.click("trip", "New folder")
	sam.fill("Name", "Notes")
	sam.see("anyone who has a link")
	sam.inspect("move-new-folder")
	sam.click("Create")
	sam.see("trip / Notes")
	sam.click("Move here")
	sam.expect("trip/Notes/diary/secret.txt", "dear diary")
	alex.see("secret.txt")

	sam.undo("Moved diary to Notes")
	sam.inspect("move-undone")
	sam.expectGone("trip/Notes/diary")
	alex.seeNo("secret.txt")
	if found := alex.request("find", `{"query": "secret"}`); strings.Contains(found, "secret.txt") {
		t.Errorf("Alex finds %s", found)
	}

	// A copy leaves the original, and replaces nothing.
	sam.click("Actions for diary", "Copy", "Copy here", "Keep both")
	sam.see("Copied diary to Sam as diary (2)")
	if got := sam.run("ls", "-R", "sam:"); strings.Count(got, "secret.txt") != 2 {
		t.Errorf("the folder has %s", got)
	}
	sam.undo("Copied diary")
	if got := sam.run("ls", "-R", "sam:"); strings.Count(got, "secret.txt") != 1 {
		t.Errorf("after the undo, the folder has %s", got)
	}
}

func TestBrowserFollowsAnotherPersonsRenames(t *testing.T) {
	sam, alex := twoPeople(t)
	sam.goTo(folderName)
	sam.click("trip", "Actions for tickets.txt", "Edit")
	sam.fill("Text", "Coach 5")
	alex.rename("trip", "Lisbon")
	sam.click("Save")
	sam.expect("Lisbon/tickets.txt", "Coach 5")
	sam.until("the file's new path", `() => location.hash.endsWith("/view/Lisbon/tickets.txt")`)

	// The page of a directory keeps its dialog.
	sam.click("Lisbon", "New", "New folder")
	sam.fill("Name", "maps")
	alex.rename("Lisbon", "Porto")
	sam.until("the directory's new path", `() => location.hash.endsWith("/files/Porto")`)
	sam.click("Create")
	sam.see("Created maps")

	sam.click("tickets.txt", "Versions", "Revision 1")
	sam.see("Coach 4")
	alex.rename("Porto", "Faro")
	sam.click("Restore")
	sam.see("This changes 1 file")
	sam.click("Restore")
	sam.expect("Faro/tickets.txt", "Coach 4")
	sam.until("the new path of the versions", `() => location.hash.includes("/versions/Faro/tickets.txt")`)
	sam.click("Files", "Faro")

	// A selection has what was renamed since, and drops what was deleted.
	sam.click("Actions for tickets.txt", "Select", "Select plan.md", "Select old", "Delete selected")
	alex.rename("Faro/tickets.txt", "Faro/seats.txt")
	alex.remove("Faro/old")
	sam.click("Delete")
	sam.see("Deleted 2 items. 1 item was already gone")
	sam.expectGone("Faro/seats.txt")

	sam.click("Deleted", "Select Faro/seats.txt", "Select Faro/plan.md", "Recover selected")
	sam.see("Recover 2 files?")
	alex.rename("Faro", "Braga")
	sam.click("Recover")
	sam.expect("Braga/seats.txt", "Coach 4")
	sam.expect("Braga/plan.md", "another plan")

	for _, former := range []string{"trip", "Lisbon", "Porto", "Faro"} {
		sam.expectGone(former)
	}

	sam.request("share/link", fmt.Sprintf(`{"target": {"folder": %q, "rel": "Braga"}, "name": "Inbox", "upload_only": true}`, folderName))
	sam.click("Files", "Braga")
	sam.see("maps")
	alex.remove("Braga")
	sam.see("Braga has been deleted")
	sam.inspect("directory-deleted")
	sam.click("Sharing")
	sam.see("This link no longer works, because its file or folder has been deleted.")
}

func TestBrowserSurvivesLostReplies(t *testing.T) {
	const all = 1000
	sam := newPhoneWithServer(t, 10*time.Minute)
	sam.pairAsSam("--write", folderName)
	sam.goTo(folderName)

	// The page repeats a request by itself.
	sam.loseReplies(1)
	sam.click("Actions for budget.csv", "Copy", "trip")
	sam.see(folderName + " / trip")
	sam.click("Copy here")
	sam.see("Copied budget.csv to trip")

	// So does the user, and hears what the first request did.
	sam.loseReplies(all)
	sam.click("Actions for budget.csv", "Select", "Select plan.md", "Delete selected", "Delete")
	sam.see("It is safe to try again")
	sam.expectGone("plan.md")
	sam.loseReplies(0)
	sam.click("Delete")
	sam.see("Deleted 2 items")
	sam.loseReplies(all)
	sam.click("Undo")
	sam.see("The undo did not finish")
	sam.loseReplies(0)
	sam.undo("The undo did not finish")
	sam.expect("budget.csv", "train,120\n")
	sam.expect("plan.md", tripPlan("Monday"))

	// More typing after a lost reply is no conflict, even after the page was closed.
	sam.click("Actions for budget.csv", "Edit")
	sam.fill("Text", "first")
	sam.loseReplies(all)
	sam.click("Save")
	sam.see("may not be saved")
	sam.expect("budget.csv", "first")
	sam.fill("Text", "first and second")
	sam.reloadAt(sam.call(`() => location.hash`))
	sam.seeTyped("first and second")
	sam.click("Save")
	sam.see("Saved budget.csv")
	sam.expect("budget.csv", "first and second")
	if got := sam.run("ls", folderName+":"); strings.Contains(got, "conflict") {
		t.Errorf("the folder has %s", got)
	}
}
