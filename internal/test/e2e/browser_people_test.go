package e2e

import (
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
	u.audit("people-add")
	u.click("Add")
	u.see("has no code yet")
	u.click("Turn on links…")
	u.fill("Where should links open?", "proxy")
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
	u.fill("Name", "Work PC")
	u.click("Show the password")
	u.see("https://files.example/dav/")
	u.audit("people-app")
	u.click("Close")
	u.see("sam.work-pc")
	u.audit("people")
	u.click("Change folders of Sam")
	u.fill(folderName, "none")
	u.see("Their links to it end, and their apps delete their copies")
	u.audit("people-change")
	u.click("Save")
	u.see("Saved the changes for Sam")
	people := decode[api.People](t, lockstep(t, u.ctx, u.desktop, 0, "person", "ls", "--json").Stdout).People
	if len(people) != 1 || len(people[0].Folders) != 0 || people[0].Limit != 50e9 {
		t.Errorf("got %+v, want Sam with a limit and no other folder", people)
	}

	t.Log("a lost phone")
	u.click("Revoke sam.phone")
	u.fill("Was it lost or stolen?", "yes")
	u.click("Revoke")
	u.until("the suspended link", `() => document.querySelector("dialog li")?.innerText.startsWith("link-")`)
	u.audit("people-lost")
	u.click("Close", "Home", "Review people")
	u.see("Sam’s link “link-")
	u.call(`() => document.querySelector("[aria-label^='Revoke Sam’s link']").click()`)
	u.see("ends for good")
	u.click("Cancel")
	u.audit("people-suspended")
	u.click("Select all", "Resume selected")
	u.seeNo("Suspended")

	t.Log("the folder outlasts the person")
	u.click("Remove Sam", "Remove")
	u.see("Kept for sam")
	u.audit("people-kept")
	u.click("Give back Sam")
	u.see("which was kept for sam")
	u.click("Add")
	u.shownCode()
	u.seeNo("Kept for sam")
}
