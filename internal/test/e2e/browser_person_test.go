package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// newPhoneWithServer starts a server, and a browser of a phone's size that is not paired yet. limit is for the whole test.
func newPhoneWithServer(t *testing.T, limit time.Duration) appTest {
	ctx := testContext(t, limit)
	b := newBrowser(t, ctx)
	b.do(chromedp.EmulateViewport(375, 800))
	phone := appTest{b, newLinkOwner(t, ctx, householdFiles()).node, 375}
	phone.run("machine", "set", phone.node.Name, "server=true")
	return phone
}

// pairAsSam adds the person Sam with the given flags of "person add", and makes the browser her first device.
func (a appTest) pairAsSam(flags ...string) api.AddedPerson {
	a.t.Helper()
	sam := decode[api.AddedPerson](a.t, a.run(append([]string{"person", "add", "Sam", "--json"}, flags...)...))
	a.open(sam.Pairing.URL)
	a.click("Pair this device")
	a.see("Private")
	return sam
}

// anotherPhone returns a second browser for the same machine.
func (a appTest) anotherPhone() appTest {
	b := newBrowser(a.t, testContext(a.t, 10*time.Minute))
	b.do(chromedp.EmulateViewport(a.width, 800))
	return appTest{b, a.node, a.width}
}

// goTo follows a link of the main navigation, which a phone has behind its menu button.
func (a appTest) goTo(name string) {
	a.t.Helper()
	a.until("the page "+name, `(name) => {
		const link = [...document.querySelectorAll("nav[aria-label=Main] a")].find((e) => e.textContent.trim() === name);
		link?.click();
		return link?.ariaCurrent === "page";
	}`, name)
}

// request calls the files API with the page's token, and returns the status and the body.
func (a appTest) request(operation, body string) string {
	a.t.Helper()
	return a.call(`async (operation, body) => {
		const headers = {"Content-Type": "application/json", Authorization: "Bearer " + localStorage["lockstep-token:/"]};
		const response = await fetch("api/v1/" + operation, {method: "POST", headers, body});
		return response.status + " " + await response.text();
	}`, operation, body)
}

func (a appTest) mustChange(body string) string {
	a.t.Helper()
	answer := a.request("change", body)
	if !strings.HasPrefix(answer, "200 ") {
		a.t.Fatalf("%s: %s", body, answer)
	}
	return answer
}

func (a appTest) makeLink(file, name string) string {
	a.t.Helper()
	a.click("Actions for "+file, "Make a link")
	a.fill("Name", name)
	a.click("Create link")
	a.see("Copy it now")
	link := a.call(`() => document.querySelector(".command code").textContent`)
	a.click("Close")
	return link
}

func TestBrowserPersonLooksAfterThemselves(t *testing.T) {
	phone := newPhoneWithServer(t, 10*time.Minute)
	sam := phone.pairAsSam("--limit", "100kB")
	phone.see("Private · 0 B of 100 kB")
	phone.chooseFiles(map[string]string{"large.txt": strings.Repeat("x", 200_000)})
	phone.see("Your folder is full")
	phone.inspect("person-full")
	phone.openSite(sam.Pairing.URL)

	// She adds a browser and an app.
	phone.goTo("Devices")
	phone.click("Connect an app")
	phone.fill("What do you want to connect?", "webdav")
	phone.fill("Name", "Photo backup")
	phone.click("Next")
	phone.see("/dav/")
	phone.inspect("person-app")
	phone.click("Close", "Add a device")
	phone.fill("Name", "Work PC")
	phone.click("Show the code")
	phone.until("the QR code", `() => document.querySelector("img.qr")?.naturalWidth > 0`)
	phone.inspect("person-code")
	pc := phone.anotherPhone()
	pc.openSite(sam.Pairing.URL)
	pc.fill("Pairing code", phone.call(`() => document.querySelector("dialog .command code").textContent`))
	pc.click("Pair this device")
	phone.see("Work PC is paired")
	phone.click("Close")

	// A link that she ends, and one that will be paused.
	pc.see("Private")
	pc.mustChange(`{"folder": "sam", "action": "save", "path": "cv.txt", "text": "hire me"}`)
	pc.goTo("Sam")
	ended := pc.makeLink("cv.txt", "old CV")
	kept := pc.makeLink("cv.txt", "new CV")
	pc.click("Sharing", "Revoke old CV", "Revoke")
	pc.see("Revoked the link old CV")
	visitor{t}.get(ended, 410)

	// The notice of a conflict leads to its resolution.
	saved := pc.mustChange(`{"folder": "sam", "action": "save", "path": "list.txt", "text": "first"}`)
	base := decode[struct{ Version string }](t, strings.TrimPrefix(saved, "200 ")).Version
	const edit = `{"folder": "sam", "action": "save", "path": "list.txt", "text": %q, "base": %q}`
	pc.mustChange(fmt.Sprintf(edit, "from the PC", base))
	phone.mustChange(fmt.Sprintf(edit, "from the phone", base))
	phone.goTo("Sam")
	phone.click("Actions for list.txt", "Versions")
	phone.see("Set aside")
	phone.goTo("Home")
	phone.see("“list.txt” in Sam was changed by both Sam (Work PC) and Sam (phone)")
	phone.click("Compare them", "Edit and merge")
	phone.fill("Merged text", "from both")
	phone.click("Save and resolve")
	phone.see("Resolved the conflict in list.txt")
	phone.goTo("Home")
	phone.see("Recent changes")
	phone.seeNo("Both versions are kept")

	// The version from the phone has been set aside, and she brings it back.
	phone.goTo("Sam")
	phone.click("Actions for list.txt", "Versions")
	phone.until("the version that was set aside", `() => {
		const link = [...document.querySelectorAll("nav[aria-label=Versions] a")].find((e) => e.innerText.includes("Set aside"));
		link?.click();
		return Boolean(link);
	}`)
	phone.see("set aside, not in the folder")
	phone.click("Restore")
	phone.see("This puts it back as list.txt")
	phone.click("Restore")
	phone.see("Restored list.txt")
	phone.goTo("Home")

	// The PC deletes most of her files. Only she hears of it.
	pc.mustChange(`{"folder": "sam", "action": "mkdir", "path": "photos"}`)
	for i := range 24 {
		pc.mustChange(fmt.Sprintf(`{"folder": "sam", "action": "save", "path": "photos/%d.txt", "text": "%[1]d"}`, i))
	}
	pc.mustChange(`{"folder": "sam", "action": "remove", "path": "photos"}`)
	const banner = "Your device Work PC deleted 24 files"
	phone.see(banner)
	if alerts := phone.run("alerts"); strings.Contains(alerts, "deleted") || strings.Contains(alerts, "link") {
		t.Errorf("the machine shows %s", alerts)
	}
	phone.run("alerts", "dismiss")
	pc.goTo("Home")
	pc.click("Dismiss alert")
	pc.seeNo("deleted 24 files")
	phone.openSite(sam.Pairing.URL)
	phone.see(banner)
	phone.inspect("person-alert")
	phone.click("Put the files back")
	phone.see("files are back")
	phone.seeNo(banner)
	if got := phone.run("ls", "sam:photos"); strings.Count(got, ".txt") != 24 {
		t.Errorf("the directory has %s", got)
	}

	// She loses the PC, with which a thief adds a device.
	if answer := pc.request("device/add", `{"name": "Thief", "app": true}`); !strings.HasPrefix(answer, "200 ") {
		t.Fatal(answer)
	}
	phone.click("Dismiss")
	phone.goTo("Devices")
	phone.see("from Work PC")
	phone.click("Remove Work PC", "Yes, someone else may have it")
	phone.inspect("person-lost")
	phone.click("Remove")
	phone.see("The device Thief")
	phone.see("The link new CV")
	phone.inspect("person-paused")
	phone.click("Close")
	phone.see("Paused links")
	phone.inspect("person-devices")
	pc.see("Your access has ended")
	pc.see("ask whoever runs the server")
	visitor{t}.get(kept, 410)
	phone.click("Resume new CV")
	phone.seeNo("Paused links")
	visitor{t}.get(kept, 200)
	phone.click("Remove Thief", "No, I just do not need it", "Remove")
	phone.see("Removed Thief")

	phone.run("person", "set", "sam", "--read", folderName)
	phone.goTo("Home")
	phone.until("her own folder first", `(other) => {
		const titles = [...document.querySelectorAll(".folders .title")].map((e) => e.innerText).join();
		return titles === "Sam," + other || titles;
	}`, folderName)

	// A recovery pauses everything, and the owner resumes all but one folder.
	phone.run("recover", "--i-know-the-others-are-gone", "--remove-others")
	phone.run("wait")
	phone.see("Ask whoever runs the server to resume it")
	phone.run("share", "set", "sam", "sam", "--resume")
	phone.run("share", "set", "sam", "sam.phone", "--resume")
	phone.click("Try again")
	phone.see("Your access to " + folderName + " is paused")
	phone.seeNo("computer")

	phone.goTo("Devices")
	phone.click("Remove phone", "Sign out")
	phone.see("Pairing code")
	phone.seeNo("Your access has ended")

	// A device without a person gets nothing from the routes that people use.
	phone.open(phone.addDevice("tablet", "--write").URL)
	phone.click("Pair this device")
	phone.see("Recent changes")
	for _, operation := range []string{"devices", "device/add", "device/rm", "share/set", "alerts/dismiss"} {
		if answer := phone.request(operation, "{}"); !strings.Contains(answer, "cannot be done from here") {
			t.Errorf("%s: %s", operation, answer)
		}
	}
}

// A selection is deleted in one revision. One Undo takes it back, at once or later on Home.
func TestBrowserPersonUndoesDeletingASelection(t *testing.T) {
	phone := newPhoneWithServer(t, 5*time.Minute)
	phone.pairAsSam()
	var selection []string
	for i := range 6 {
		phone.mustChange(fmt.Sprintf(`{"folder": "sam", "action": "save", "path": "note%d.txt", "text": "%[1]d"}`, i))
		selection = append(selection, fmt.Sprintf("Select note%d.txt", i))
	}
	deleteNotes := func() {
		phone.click("Actions for note0.txt", "Select")
		phone.click(selection[1:]...)
		phone.click("Delete selected", "Delete")
		phone.see("Deleted 6 items")
		phone.seeNo("note")
	}
	phone.goTo("Sam")
	deleteNotes()
	phone.inspect("person-deleted")
	phone.undo("Deleted 6 items")
	phone.see("note5.txt")
	deleteNotes()
	phone.click("Dismiss")
	phone.goTo("Home")
	phone.click("Undo the change to 6 files")
	phone.see("This changes 6 files")
	phone.inspect("person-recover")
	phone.click("Undo this change")
	phone.see("Undid the change to 6 files")
	if got := phone.run("ls", "sam:"); strings.Count(got, "note") != 6 {
		t.Errorf("the folder has %s", got)
	}
}

// Home offers one Undo for a few deleted files. A message's Undo goes once Home lists a later change.
func TestBrowserPersonUndoesAFewDeletionsOnHome(t *testing.T) {
	phone := newPhoneWithServer(t, 5*time.Minute)
	phone.pairAsSam()
	save := func(name string) {
		phone.mustChange(fmt.Sprintf(`{"folder": "sam", "action": "save", "path": %q, "text": %[1]q}`, name))
	}
	for _, name := range []string{"a.txt", "b.txt", "c.txt"} {
		save(name)
	}
	phone.goTo("Sam")
	phone.click("Actions for a.txt", "Select", "Select b.txt", "Select c.txt", "Delete selected", "Delete")
	phone.see("Deleted 3 items")
	phone.goTo("Home")
	phone.see("Deleted by")
	phone.see("Deleted 3 items")
	save("later.txt")
	phone.see("later.txt")
	phone.seeNo("Deleted 3 items")

	phone.click("Undo the change to 3 files", "Undo this change")
	phone.see("Undid the change to 3 files")
	if got := phone.run("ls", "sam:"); strings.Count(got, ".txt") != 4 {
		t.Errorf("the folder has %s", got)
	}

	phone.click("Undo the change to later.txt", "Delete 1 file")
	phone.see("Deleted by")
	phone.see("Undid the change to later.txt")
	save("latest.txt")
	phone.see("latest.txt")
	phone.seeNo("Undid the change")
}

// The thief makes a link, and removes the stolen phone so that nobody can report it.
func TestBrowserPersonReportsAPhoneThatTheThiefRemoved(t *testing.T) {
	stolen := newPhoneWithServer(t, 5*time.Minute)
	stolen.pairAsSam()
	made := stolen.request("share/link", `{"target": {"folder": "sam"}, "name": "Holiday"}`)
	link := decode[api.ShareLink](t, strings.TrimPrefix(made, "200 ")).URL
	stolen.request("device/rm", `{"name": "phone"}`)
	visitor{t}.get(link, 200)

	phone := stolen.anotherPhone()
	phone.open(decode[api.Pairing](t, phone.run("device", "add", "phone", "--person", "sam", "--json")).URL)
	phone.click("Pair this device")
	phone.see("Private")
	phone.goTo("Devices")
	phone.see("Is a lost device missing from this list?")
	phone.call(`() => document.querySelector("main summary").click()`)
	phone.inspect("person-earlier")
	phone.click("It was lost: phone", "Yes, it was")
	phone.see("The link Holiday")
	visitor{t}.get(link, 410)
}

// The computer's browser has never been used with Lockstep when the app opens it.
func TestBrowserConnectsAnApp(t *testing.T) {
	phone := newPhoneWithServer(t, 5*time.Minute)
	sam := phone.pairAsSam("--write", folderName)
	phone.goTo("Devices")
	phone.click("Connect an app")
	phone.see("Nextcloud Files")
	phone.see(sam.Pairing.ServedBy.URL)
	phone.see("If the program warns about the certificate")
	phone.inspect("connect-computer")
	phone.fill("What do you want to connect?", "android")
	phone.fill("Name", "Camera")
	phone.click("Next")
	phone.until("the QR code", `() => document.querySelector("img.qr")?.naturalWidth > 0`)
	phone.see("not been tested on a phone")
	phone.inspect("connect-android")
	phone.click("Close")
	phone.click("Connect an app")
	phone.fill("What do you want to connect?", "iphone")
	phone.fill("Name", "iPhone")
	phone.click("Next")
	phone.until("the QR code", `() => document.querySelector("img.qr")?.naturalWidth > 0`)
	phone.see("App Store")
	phone.see(sam.Pairing.ServedBy.URL)
	phone.inspect("connect-iphone")

	const begin = `async () => (await fetch("index.php/login/v2", {method: "POST"})).text()`
	flow := decode[struct {
		Login string
		Poll  struct{ Token string }
	}](t, phone.call(begin))
	pc := phone.anotherPhone()
	pc.open(flow.Login)
	pc.see("To connect your app")
	pc.fill("Pairing code", decode[api.Pairing](t, pc.run("device", "add", "browser", "--person", "sam", "--json")).Code)
	pc.click("Pair this device")
	pc.see("If someone sent you this page, cancel")
	pc.fill("Name", "Work PC")
	pc.inspect("connect-question")
	pc.click("Connect")
	pc.see("Work PC is connected")
	pc.inspect("connect-done")

	// "Open in browser" in the file manager.
	page := pc.call(`async (token) => {
		const granted = await (await fetch("index.php/login/v2/poll", {method: "POST", body: new URLSearchParams({token})})).json();
		const headers = {Authorization: "Basic " + btoa(granted.loginName + ":" + granted.appPassword), Depth: "0"};
		const file = "remote.php/dav/files/sam/a%2Bb%20100%25.txt";
		for (const body of ["first", "second"]) await fetch(file, {method: "PUT", headers, body});
		const body = '<propfind xmlns="DAV:"><prop><privatelink xmlns="http://owncloud.org/ns"/></prop></propfind>';
		const listing = await (await fetch(file, {method: "PROPFIND", headers, body})).text();
		return listing.match(/privatelink>([^<]*)/)[1];
	}`, flow.Poll.Token)
	pc.open(page)
	pc.see("a+b 100%.txt")
	pc.see("Sam (Work PC)")
	pc.inspect("connect-versions")
}

// An app has renamed one file and deleted the rest. Getting those back must not take back the rename, or later work.
func TestBrowserPersonRecoversOnlyTheDeletedFiles(t *testing.T) {
	phone := newPhoneWithServer(t, 5*time.Minute)
	phone.pairAsSam()
	phone.mustChange(`{"folder": "sam", "action": "mkdir", "path": "taxes"}`)
	for i := range 24 {
		phone.mustChange(fmt.Sprintf(`{"folder": "sam", "action": "save", "path": "taxes/%d.txt", "text": "%[1]d"}`, i))
	}
	phone.mustChange(`{"folder": "sam", "action": "rename", "from": "taxes/0.txt", "path": "kept.txt"}`)
	phone.mustChange(`{"folder": "sam", "action": "remove", "path": "taxes"}`)
	phone.mustChange(`{"folder": "sam", "action": "save", "path": "later.txt", "text": "work"}`)
	phone.see("Undo everything since")
	phone.inspect("person-mixed-change")
	phone.see("changed or deleted 24 files")
	phone.click("Undo everything since…")
	phone.see("Restore: 23 files")
	phone.see("Move: 1 file")
	phone.click("Cancel")
	phone.click("Put deleted files back")
	phone.see("files are back")
	got := phone.run("ls", "-R", "sam:")
	for _, name := range []string{"kept.txt", "later.txt", "taxes/23.txt"} {
		if !strings.Contains(got, name) {
			t.Errorf("%s is missing from %s", name, got)
		}
	}
}
