package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const createDirectory = "Create it as a new directory"

// storedToken returns the token with which the page is signed in.
func (b *browser) storedToken() string {
	b.t.Helper()
	return b.call(`() => localStorage["lockstep-token:/"]`)
}

// seeTokenRefused waits until the page's site answers a copy of a token with status 401.
func (b *browser) seeTokenRefused(token string) {
	b.t.Helper()
	b.until("the token to be refused", `async (token) => {
		const headers = {"Content-Type": "application/json", Authorization: "Bearer " + token};
		return (await fetch("api/v1/session", {method: "POST", headers, body: "{}"})).status === 401;
	}`, token)
}

func TestBrowserSignOutEndsTheToken(t *testing.T) {
	phone := newPhoneWithServer(t, 10*time.Minute)
	pairAgain := func(name string) {
		code := decode[struct{ URL string }](t, phone.run("device", "add", name, "--person", "sam", "--json"))
		phone.open(code.URL)
	}
	phone.pairAsSam()
	first := phone.storedToken()
	pairAgain("second")
	phone.click("Sign out and pair")
	phone.seeTokenRefused(first)

	phone.see("Private")
	second := phone.storedToken()
	phone.click("Menu", "Sign out")
	phone.see("This removes this device")
	phone.inspect("sign-out")
	phone.click("Sign out")
	phone.see("Pairing code")
	phone.seeNo("Your access has ended")
	phone.seeTokenRefused(second)

	owner := phone.anotherPhone()
	owner.signIn(owner.node)
	ownersToken := owner.storedToken()
	owner.click("Menu", "Sign out")
	owner.see("signs out every browser")
	owner.click("Sign out")
	owner.see("paste a login link")
	owner.seeTokenRefused(ownersToken)

	// A sign-out that does not reach the server must not look finished.
	pairAgain("third")
	phone.click("Pair this device")
	phone.see("Private")
	must(t, phone.node.Stop(phone.ctx))
	phone.click("Menu", "Sign out", "Sign out")
	phone.see("You may still be signed in")
	phone.inspect("sign-out-failed")
	phone.click("Only forget it here")
	phone.see("a copy of it may still work")
	phone.inspect("sign-out-forgotten")
}

func TestBrowserLinkShowsNoMoreThanIntended(t *testing.T) {
	phone := newPhoneWithServer(t, 10*time.Minute)
	phone.pairAsSam()
	for _, name := range []string{"a.txt", "b.txt", "c.txt"} {
		phone.mustChange(fmt.Sprintf(`{"folder": "sam", "action": "save", "path": %q, "text": "text"}`, name))
	}
	phone.call(`() => document.querySelector("nav a[href*=sam]").click()`)
	phone.see("c.txt")
	phone.click("Actions for this folder", "Make a link")
	phone.see("Anyone with this link can see your whole private folder: 3 files (12 B).")
	phone.inspect("link-whole-folder")
	phone.click("Cancel")

	phone.click("Actions for a.txt", "Select", "Actions for b.txt", "Select", "Actions for this folder", "Make a link")
	phone.see("You have selected 2 items")
	phone.seeNo("Create link")
	phone.inspect("link-selection")
	phone.click("Close", "Clear", "Actions for a.txt", "Select", "Actions for this folder", "Make a link", "Create link")
	phone.see("Copy it now")
	if shares := phone.request("shares", "{}"); strings.Count(shares, `"kind":"link"`) != 1 || !strings.Contains(shares, `"path":"a.txt"`) {
		t.Errorf("got the links %s, want only one to a.txt", shares)
	}
}

func TestBrowserAsksBeforeCreatingAndRemovesEverywhere(t *testing.T) {
	u := newUITest(t)
	u.share()
	u.save(u.desktop, "plan.md", "plan")

	mistyped := filepath.Join(t.TempDir(), "Phtos")
	u.click("Add folder")
	u.fill("Directory", mistyped)
	u.click("Add")
	u.see(mistyped + " does not exist")
	u.audit("new-directory")
	if _, err := os.Stat(mistyped); !os.IsNotExist(err) {
		t.Errorf("the directory exists before the user has agreed (error %v)", err)
	}
	u.click(createDirectory, "Add")
	u.see("Added Phtos")

	lockstep(t, u.ctx, u.desktop, 0, "share", "add", folderName, "kim")
	u.click(folderName, "Settings")
	u.see("Stop syncing on all machines")
	u.audit("remove-everywhere-settings")
	u.click("Remove everywhere")
	u.see("The access of kim")
	u.audit("remove-everywhere")
	u.click("Remove from all machines")
	u.see("Removed " + folderName + " from all machines")
	u.click("Activity")
	u.see("can be restored until")
	u.expect("plan.md", "plan")
}
