package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// shownCode returns the pairing code in the open dialog.
func (b *browser) shownCode() string {
	b.t.Helper()
	b.until("the QR code", `() => document.querySelector("img.qr")?.naturalWidth > 0`)
	return b.call(`() => document.querySelector("dialog .command code").textContent`)
}

// pairAndMakeLink is a JavaScript function that pairs with a code, and makes a link as that browser.
const pairAndMakeLink = `async (code) => {
	const { call } = await import("./lib/api.js");
	const { token } = await call("pair", { code }, undefined, "");
	await call("share/link", { target: { folder: "sam" } }, undefined, token);
}`

func TestBrowserAdministersPeople(t *testing.T) {
	u := newUITest(t)
	u.share()
	desktop := linkOwner{t, u.ctx, u.desktop}

	t.Log("someone else's machine leads to a person, who needs a server and a site")
	u.click("Machines", "Invite a machine")
	u.see("A machine can read and change every folder")
	u.audit("invite-whose")
	u.click("It is someone else’s", "Add a person")
	desktop.expectWords(0, "invite ls", "there are no unused invites")
	u.see("First choose a server")
	u.fill("Which machine stays on?", u.call(`() => [...document.querySelectorAll("option")].find((e) => e.text === "desktop").value`))
	u.click("Make it the server")
	u.fill("Name", "Sam")
	u.fill(folderName, "write")
	u.fill("Limit for their own folder, in GB", "50")
	u.see("private by courtesy, and not encrypted")
	u.see("old versions and deleted files")
	u.see("Even with Read only, they can make links")
	u.audit("people-add")
	u.click("Add")
	u.see("has no code yet")
	u.audit("people-no-site")
	u.until("the way to pairing", `() => document.querySelector("dialog .primary").innerText === "Let devices connect"`)
	u.click("Let devices connect")
	u.until("the home network", `() => document.querySelector("dialog select")?.value === "lan"`)
	u.audit("people-site")
	u.fill("Where should they work?", "proxy")
	u.fill("Address for links", "files.example")
	address := freeAddress(t)
	u.fill("Listen on", address)
	u.click("Next", "Turn on", "Continue")
	code := u.shownCode()
	u.audit("people-code")

	phone := newBrowser(t, u.ctx)
	phone.load("http://" + address)
	phone.call(pairAndMakeLink, code)
	u.see("phone is paired")
	u.seeNo("Cancel")
	u.click("Next")
	u.see("You have no backup")
	u.audit("people-backup")
	u.click("Add a backup")
	u.see("No backup yet")

	t.Log("an app, and the person's folders")
	u.click(folderName, "Sharing", "Change under People")
	u.see("0 B of 50 GB")
	u.see("Added by desktop")
	u.click("Connect an app for Sam")
	u.fill("What do you want to connect?", "webdav")
	u.fill("Name", "Work PC")
	u.click("Next")
	u.see("https://files.example/dav/")
	u.audit("people-app")
	u.click("Close")
	u.see("work-pc")
	u.seeNo("sam.")
	u.audit("people")
	u.click("Change folders of Sam")
	u.fill(folderName, "none")
	u.see("the app deletes what it has downloaded")
	u.audit("people-change")
	u.click("Save")
	u.see("Saved the changes for Sam")
	people := decode[api.People](t, lockstep(t, u.ctx, u.desktop, 0, "person", "ls", "--json").Stdout).People
	if len(people) != 1 || len(people[0].Folders) != 0 || people[0].Limit != 50e9 {
		t.Errorf("got %+v, want Sam with a limit and no other folder", people)
	}

	t.Log("a lost phone")
	u.click("Remove Sam’s phone")
	u.fill("Was it lost or stolen?", "yes")
	u.click("Remove")
	u.until("the suspended link", `() => document.querySelector("dialog li")?.innerText.startsWith("link-")`)
	u.audit("people-lost")
	u.click("Close", "Home", "Go to People", "Resume Sam’s access")
	u.see("Sam’s link “link-")
	u.call(`() => document.querySelector("[aria-label^='Revoke Sam’s link']").click()`)
	u.see("ends for good")
	u.click("Cancel", "Resume Sam’s access")
	u.audit("people-suspended")
	u.click("Select all", "Resume selected")
	u.seeNo("are paused")

	t.Log("the folder outlasts the person")
	u.click("Remove Sam", "Remove")
	u.see("Kept for Sam")
	u.audit("people-kept")
	u.click("Give back Sam")
	u.see("which was kept for Sam")
	u.fill("What will they use first?", "computer")
	u.click("Add")
	u.see("’s computer")
	u.shownCode()
	u.until("the code above the QR code", `() => document.querySelector("dialog :is(.command, .qr)").matches(".command")`)
	desktop.expectWords(0, "device ls", "sam.computer")
	u.seeNo("Kept for Sam")
	desktop.expectWords(0, "person add kim --device laptop --json", "kim.laptop")
}

// The owner adds Sam on a laptop, which is not the server, and later removes that laptop.
func TestBrowserLetsAPersonInAgain(t *testing.T) {
	u := newUITest(t)
	u.share()
	desktop := linkOwner{t, u.ctx, u.desktop}
	laptop := linkOwner{t, u.ctx, u.laptop}
	desktop.expectWords(0, "machine set desktop server=true")
	u.signIn(u.laptop)
	u.click("People", "Add a person")
	u.fill("Name", "Sam")
	u.fill(folderName, "read")
	u.click("Add")
	u.see("Turn that on at your server, desktop")
	u.click("I have done that")
	u.see("Devices cannot connect to desktop yet")
	u.audit("people-no-site-laptop")
	const site = "https://files.example"
	origin := desktop.serveBehindProxy(site)
	laptop.awaitSite(site, true)
	u.click("I have done that")
	phone := appTest{newBrowser(t, u.ctx), u.desktop, 1280}
	phone.load(origin)
	phone.fill("Pairing code", u.shownCode())
	phone.click("Pair this device")
	phone.see("Your files")
	laptop.expectWords(0, "device add thief --person sam --app")

	t.Log("Activity calls her devices and links what she calls them")
	phone.request("device/add", `{"name": "Work PC", "app": true}`)
	phone.request("share/link", `{"target": {"folder": "`+folderName+`"}, "name": "For Gran"}`)
	u.signIn(u.desktop)
	u.click("Activity")
	u.see("Sam added the device “Work PC”, using “phone”")
	u.see("Revoke the link “For Gran”")
	u.seeNo("link-")
	u.audit("people-activity")

	desktop.expectWords(0, "machine rm laptop --force --yes")
	phone.see("Your access is paused")
	u.click("Home")
	u.see("Sam cannot reach their files")
	u.seeNo("suspended because of")
	u.audit("people-locked-home")
	u.click("Go to People")
	u.see("Let Sam in again")
	u.seeNo("Paired")
	u.audit("people-locked")
	u.click("Let Sam in again")
	u.see("Select a device too")
	u.see("Sam’s link “For Gran”")
	u.audit("people-let-in")
	u.click("Sam’s device “phone”", "Resume selected")
	u.see("Some folders, devices or links of Sam are paused")
	phone.click("Try again")
	phone.see("Your files")
	phone.see(folderName)
	phone.seeNo("paused")
	u.click("Remove Sam’s thief")
	u.fill("Was it lost or stolen?", "no")
	u.click("Remove")
	u.seeNo("are paused")
}

func TestBrowserNamesAFolderWhoseNameIsTaken(t *testing.T) {
	u := newUITest(t)
	u.share()
	desktop := linkOwner{t, u.ctx, u.desktop}
	own := filepath.Join(t.TempDir(), "mine")
	must(t, os.MkdirAll(filepath.Join(own, folderName), 0o755))
	desktop.output("machine set desktop server=true")
	desktop.output("folder add " + own)
	desktop.output("wait mine")
	const notice = "show the folder " + folderName + " as"

	u.click("People", "Add a person")
	u.fill("Name", "Sam")
	u.fill("Their own folder", "mine")
	u.fill(folderName, "write")
	u.click("Add")
	u.see(notice)
	u.see(folderName + " (2)")
	u.call(`() => document.querySelector("dialog").close()`)

	for _, right := range []string{"none", "read"} {
		u.seeNo(notice)
		u.click("Change folders of Sam")
		u.fill(folderName, right)
		u.click("Save")
		u.see("Saved the changes for Sam")
		if right == "none" {
			u.seeNo("Also has")
		}
	}
	u.see(notice)
	u.seeNo("not yet everywhere")
	u.audit("people-name-taken")
}
