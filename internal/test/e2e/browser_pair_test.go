package e2e

import (
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func (a appTest) open(address string) {
	a.t.Helper()
	a.do(chromedp.Navigate("about:blank"), chromedp.Navigate(address))
}

// openSite opens the first page of the site that serves address.
func (a appTest) openSite(address string) {
	a.t.Helper()
	site, err := url.Parse(address)
	must(a.t, err)
	a.open(site.Scheme + "://" + site.Host)
}

// comeBack is what a phone does when the user returns to the page, which then asks for news.
func (a appTest) comeBack() {
	a.t.Helper()
	a.call(`() => document.dispatchEvent(new Event("visibilitychange"))`)
}

// expectMenu checks all that is offered for a file.
func (a appTest) expectMenu(name, want string) {
	a.t.Helper()
	a.click("Actions for " + name)
	a.until("the actions "+want, `(want) => {
		const got = [...document.querySelectorAll("dialog button")].map((e) => e.innerText).join(", ");
		return got === want || got;
	}`, want)
	a.call(`() => document.querySelector("dialog").click()`)
}

func TestBrowserMenuReopensAtOnce(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		a.open(a.addDevice("phone", "--write").URL)
		a.click("Pair this device", folderName, "Actions for budget.csv")
		a.until("the first menu's close event", `async () => {
			const first = document.querySelector("dialog");
			const closed = new Promise((done) => first.addEventListener("close", done));
			first.click();
			await Promise.resolve(); // The page renders, but no frame passes.
			document.querySelector("[aria-label='Actions for budget.csv']").click();
			await closed;
			return true;
		}`)
		a.click("Move")
	})
}

func (a appTest) addDevice(name, right string) api.Pairing {
	a.t.Helper()
	return decode[api.Pairing](a.t, a.run("device", "add", name, right, folderName, "--json"))
}

func TestBrowserPairAndRevoke(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		phone := a.addDevice("phone", "--write")
		a.open(phone.URL) // as an app that previews the link does
		a.see("Pair this device")
		a.inspect("pair")
		a.open(phone.URL)
		a.click("Pair this device")
		a.see("Added by " + a.node.Name)
		a.inspect("device-home")

		a.click(folderName)
		a.expectMenu("budget.csv", "Select, Download, Make a link, Edit, Versions, Rename, Move, Copy, Delete")
		a.click("Actions for budget.csv", "Move", "trip", "Move here")
		a.expect("trip/budget.csv", "train,120\n")
		a.undo("Moved budget.csv to trip")
		a.expect("budget.csv", "train,120\n")
		a.click("budget.csv", "Edit")
		a.fill("Text", "hotel,340\n")
		a.click("Save", "Versions")
		a.see("train,120")
		a.inspect("device-versions")
		a.click("Files", "Actions for plan.md", "Delete", "Delete", "Deleted", "Recover plan.md")
		a.see("Recovered plan.md")
		a.expect("plan.md", tripPlan("Monday"))
		a.call(`() => { location.hash = "#/" }`)
		a.see("Recovered by phone")
		a.click(folderName, "History")
		a.see("on phone")
		a.seeNo("Settings")
		a.inspect("device-timeline")
		unwanted := a.call(`() => performance.getEntriesByType("resource")
			.filter((r) => /admin|status|machines|settings/.test(r.name) || r.responseStatus >= 400).map((r) => r.name)`)
		if unwanted != "" {
			a.t.Errorf("a device has asked for %s", unwanted)
		}
		a.click("Files", "Actions for plan.md", "Make a link")
		a.fill("Name", "plan")
		a.click("Create link")
		a.see("Copy it now")
		link := a.call(`() => document.querySelector(".command code").textContent`)
		a.click("Close", "Sharing")
		a.see("plan.md · until")
		a.inspect("device-links")
		a.click("Revoke plan", "Revoke")
		a.see("No links")
		visitor{a.t}.get(link, 410)

		// Neither a used code nor an unconfirmed one ends the sign-in.
		a.open(phone.URL)
		a.click("Sign out and pair")
		a.until("a refusal", `() => !!document.querySelector("[role=alert]")`)
		a.open(a.addDevice("other", "--read").URL)
		a.see("already signed in as phone")
		a.inspect("pair-again")
		a.click("Stay signed in", folderName)
		a.see("plan.md")

		a.run("device", "rm", "phone")
		a.comeBack()
		a.see("Your access has ended")
		a.click("Try again")
		a.see("was withdrawn")
		a.seeNo("plan.md")
		a.inspect("device-revoked")
	})
}

// leaveWork leaves a draft, an upload that cannot reach the daemon, and the record of an earlier page's upload.
func (a appTest) leaveWork() {
	a.t.Helper()
	a.click(folderName)
	a.see("budget.csv")
	a.call(`() => {
		XMLHttpRequest.prototype.send = () => {};
		localStorage["lockstep-upload:private.mp4"] = "id";
	}`)
	a.chooseFiles(map[string]string{"private.txt": "text"})
	a.see("private.txt")
	a.click("List of uploads", "budget.csv", "Edit")
	a.fill("Text", "private words")
	a.until("a draft", `() => JSON.stringify(localStorage).includes("private words")`)
}

func (a appTest) expectNoWork() {
	a.t.Helper()
	a.seeNo("Uploading")
	a.until("nothing private", `() => !/private/.test(JSON.stringify(localStorage)) || Object.keys(localStorage).join()`)
}

func TestBrowserNextUserFindsNoWork(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		a.open(a.addDevice("first", "--write").URL)
		a.click("Pair this device")
		a.leaveWork()
		a.call(`(url) => location.assign(url)`, a.addDevice("second", "--write").URL)
		a.see("discards your unsaved changes to 1 file")
		a.click("Sign out and pair")
		a.see("Added by " + a.node.Name)
		a.expectNoWork()

		a.leaveWork()
		a.run("device", "rm", "second")
		a.comeBack()
		a.see("discards your unsaved changes to 1 file")
		a.click("Forget it")
		a.expectNoWork()
	})
}

// Chromium only claims to be an iPhone here.
func TestBrowserPairWithTypedCode(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		agent := emulation.SetUserAgentOverrideParams{UserAgent: "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0)"}
		_, err := chromedp.Call(a.ctx, emulation.SetUserAgentOverride, agent)
		must(a.t, err)
		phone := a.addDevice("phone", "--read")
		a.open(phone.URL)
		a.see("Add to Home Screen")
		a.seeNo("Pair this device")
		a.inspect("pair-ios")
		code := a.call(`() => document.querySelector(".command code").innerText`)
		a.until("icons of the declared sizes", `async () => {
			const {icons} = await (await fetch(document.querySelector("[rel=manifest]").href)).json();
			icons.push({src: document.querySelector("[rel=apple-touch-icon]").href, sizes: "180x180"});
			for (const {src, sizes} of icons) {
				const {width, height} = await createImageBitmap(await (await fetch(src)).blob());
				if (sizes !== width + "x" + height) return src;
			}
			return true;
		}`)

		a.openSite(phone.URL)
		a.fill("Pairing code", " "+code+" ")
		a.inspect("pair-code")
		a.click("Pair this device", folderName)
		a.expectMenu("plan.md", "Select, Download, Make a link, Versions")
		a.see("Read only")
		a.seeNo("Upload")
		a.click("History")
		a.see("Browse")
		a.seeNo("Undo")
	})
}

// logIn creates a login for the directory "trip", and signs in with it.
func (a appTest) logIn(name string, flags ...string) {
	a.t.Helper()
	args := append([]string{"share", "add", folderName + ":trip", name, "--webdav", "--json"}, flags...)
	login := decode[api.ShareInvitation](a.t, a.run(args...))
	a.openSite(login.URL)
	a.click("I have a password")
	a.fill("User", login.User)
	a.fill("Password", "wrong")
	a.click("Sign in")
	a.until("a refusal", `() => !!document.querySelector("form [role=alert]")`)
	a.inspect("login-" + name)
	a.fill("Password", login.Password)
	a.click("Sign in")
}

func TestBrowserLoginRights(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		a.logIn("anna", "--write")
		a.expectMenu("tickets.txt", "Select, Download, Edit, Rename, Move, Copy, Delete")
		a.seeNo("budget.csv")
		a.seeNo("History")
		a.inspect("login-files")
		a.click("Actions for tickets.txt", "Move", "old", "Move here")
		a.expect("trip/old/tickets.txt", "Coach 4")
		a.undo("Moved tickets.txt to old")
		a.click("tickets.txt")
		a.see("Coach 4")
		a.click("Edit")
		a.fill("Text", "Coach 5")
		a.click("Save")
		a.expect("trip/tickets.txt", "Coach 5")
		a.run("share", "rm", folderName, "anna")
		a.comeBack()
		a.see("Your access has ended")

		a.logIn("reader")
		a.expectMenu("tickets.txt", "Select, Download")
		a.seeNo("Upload")
		if a.width == 375 {
			a.click("Menu")
		}
		a.click("Sign out", "Sign out")
		a.see("Pairing code")
		a.seeNo("Your access has ended")

		a.logIn("sender", "--upload-only")
		a.see("Send files to trip")
		a.inspect("login-inbox")
		a.chooseFiles(map[string]string{"gift.txt": "for you"})
		a.expect("trip/gift.txt", "for you")
		a.seeNo("tickets.txt")
	})
}

func TestBrowserUndoIsListedAsRecovered(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		must(a.t, os.WriteFile(treePath(a.node, "budget.csv"), []byte("oops\n"), 0o644))
		a.run("wait", folderName)
		a.open(a.addDevice("phone", "--write").URL)
		a.click("Pair this device", "Undo the change to budget.csv", "Undo this change")
		a.see("Recovered by phone")
	})
}

func TestBrowserUndoFromAStaleList(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		save := func(content string) {
			must(a.t, os.WriteFile(treePath(a.node, "budget.csv"), []byte(content), 0o644))
			a.run("wait", folderName)
		}
		save("hotel,340\n")
		a.open(a.addDevice("phone", "--write").URL)
		a.click("Pair this device")
		a.see("Edited by")

		// The list stays as it is between two polls.
		a.call(`() => {
			const send = fetch;
			window.fetch = (url, init) => String(url).endsWith("/recent") ? new Promise(() => {}) : send(url, init);
		}`)
		save("oops\n")
		a.click("Undo the change to budget.csv")
		a.see("Undo the later change first")
		a.inspect("undo-stale")
	})
}

func TestBrowserSuspendedDeviceKeepsItsPairing(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		phone := a.addDevice("phone", "--write")
		a.open(phone.URL)
		a.click("Pair this device")
		a.see("Recent changes")

		a.run("recover", "--i-know-the-others-are-gone", "--remove-others")
		a.run("wait")
		a.comeBack()
		a.see("Your access is paused")
		a.seeNo("Forget it")
		a.seeNo("Pairing code")
		a.inspect("device-paused")
		a.click("Sign in another way", "I have a password")

		a.openSite(phone.URL)
		a.click("Try again")
		a.see("has not been resumed yet")

		// A busy server says nothing about the access.
		a.call(`() => {
			const busy = { code: "no_quorum", message: "The server is busy" };
			window.realFetch = fetch;
			window.fetch = async () => Response.json(busy, { status: 503 });
		}`)
		a.click("Try again")
		a.see("The server is busy")
		a.see("Your access is paused")
		a.call(`() => { window.fetch = realFetch }`)

		if out := a.run("share", "set", folderName, "phone", "--resume"); !strings.Contains(out, "resumed phone") {
			a.t.Errorf("--resume printed %q", out)
		}
		a.click("Try again")
		a.see("Recent changes")
	})
}

func TestBrowserBusyServerDoesNotEndAccess(t *testing.T) {
	runApp(t, householdFiles(), func(a appTest) {
		phone := a.addDevice("phone", "--write")
		a.open(phone.URL)
		a.click("Pair this device")
		a.see("Recent changes")

		// The device is refused once, and the server is busy when the sign-in page asks why.
		a.call(`() => {
			const refusals = [Response.json({ code: "failed", message: "Refused" }, { status: 401 })];
			const busy = { code: "no_quorum", message: "The server is busy" };
			window.fetch = async () => refusals.pop() ?? Response.json(busy, { status: 503 });
		}`)
		a.comeBack()
		a.see("Pairing code")
		a.see("The server is busy")
		a.seeNo("Your access has ended")
		a.seeNo("Forget it")

		a.openSite(phone.URL)
		a.see("Recent changes")
	})
}
