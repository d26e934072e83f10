package e2e

import (
	"strings"
	"testing"
)

// showMessage is a JavaScript function that shows a message as if the daemon had sent it. Without isOwner, it does so
// as on a phone. It returns the text, with controls in brackets and commands in backquotes.
const showMessage = `async (text, isOwner) => {
	const {Sentence} = await import("./components/basic.js");
	const {admin} = await import("./lib/session.js");
	const {h, render} = await import("./lib/view.js");
	const owner = admin.value;
	const box = document.querySelector("main").appendChild(document.createElement("p"));
	admin.value = isOwner ? owner : null;
	render(h(Sentence, {text}), box);
	admin.value = owner;
	const marks = {A: "[]", BUTTON: "[]", CODE: "\x60\x60"};
	const marked = ({nodeName, textContent}) => marks[nodeName]?.split("").join(textContent) ?? textContent;
	return [...box.childNodes].map(marked).join("").trim();
}`

// seeNoDialog waits until the dialog has closed.
func (u *uiTest) seeNoDialog() {
	u.t.Helper()
	u.until("the dialog to close", `() => !document.querySelector("dialog")`)
}

func TestBrowserTurnsCommandsIntoButtons(t *testing.T) {
	u := newUITest(t)
	u.share()
	u.click("Machines")
	u.see("laptop")
	for _, tt := range []struct{ message, owner, phone string }{
		{"it is paused; run `lockstep folder resume docs`", "It is paused; choose [Resume].", "It is paused."},
		{"run `lockstep folder resume docs` there", "Choose Resume there.", ""},
		{"run `lockstep history gc --now` on \"laptop\"", `Choose Free the space now on "laptop".`, ""},
		{"run `lockstep history gc --now` on \"desktop\"", `Choose [Free the space now…] on "desktop".`, ""},
		{"1 is unsent (see `lockstep log docs`)", "1 is unsent (see [History]).", "1 is unsent."},
		{"run `lockstep relay token` on the relay", "Run `lockstep relay token` on the relay.", ""},
		{"run `lockstep folder set docs copies=3`", "Choose [Copies of history: 3…].", ""},
		{
			"the file \"a `lockstep machine rm laptop`\" exists",
			"The file \"a `lockstep machine rm laptop`\" exists.",
			"The file \"a `lockstep machine rm laptop`\" exists.",
		},
	} {
		if got := u.call(showMessage, tt.message, true); got != tt.owner {
			t.Errorf("the owner reads %q, want %q", got, tt.owner)
		}
		if got := u.call(showMessage, tt.message, false); got != tt.phone {
			t.Errorf("a phone reads %q, want %q", got, tt.phone)
		}
	}
	u.seeNo("Remove laptop…")

	t.Log("the toasts of the pages have file names without quotes")
	const deleted = "Deleted Run `lockstep machine rm laptop` now.txt"
	u.call(`async (text) => { (await import("./components/actions.js")).notify(text); return ""; }`, deleted)
	u.see(deleted)
	const stopped = "Stopped at Run `lockstep machine rm laptop` now.txt"
	u.call(`async (text) => { (await import("./components/actions.js")).notify(text, {failed: true}); return ""; }`, stopped)
	u.see(stopped)

	u.click("Copies of history: 3…", "Save")
	u.see("Saved the settings")
	u.click("Free the space now…")
	u.see("You cannot undo it")
	u.audit("free-now")
	u.click("Erase")
	u.see("Freed ")

	u.call(showMessage, "run `lockstep history verify --repair`", true)
	u.click("Check and repair…", "Start")
	u.see("Nothing is damaged")
	u.click("Close")
	u.seeNoDialog()

	t.Log("a button only opens a dialog")
	for command, label := range map[string]string{
		"machine rm laptop --force":         "Remove laptop…",
		"machine set laptop server=true":    "Make laptop a server…",
		"share rm docs sam":                 "Revoke sam…",
		"share set docs sam --resume":       "Resume sam…",
		"device rm phone":                   "Revoke phone…",
		"device rm sam.phone --lost":        "Remove sam.phone…",
		"device add phone --person sam":     "New code for sam…",
		"person add sam --own docs":         "Add sam…",
		"person rm sam":                     "Remove sam…",
		"folder restore old":                "Restore old…",
		"folder keep 'docs:Tax papers/old'": "Keep on this machine…",
		"folder rm docs":                    "Remove folder…",
		"recover --remove-others":           "Lock out the others…",
	} {
		u.call(showMessage, "run `lockstep "+command+"`", true)
		u.click(label)
		u.until("the dialog for "+command, `() => Boolean(document.querySelector("dialog[open]"))`)
		u.seeNo("Loading…")
		if strings.HasPrefix(command, "device add") {
			u.see("Pairing needs a machine") // Until its answer arrives, an empty dialog stands in for this one.
		}
		u.call(`() => { document.querySelector("dialog[open]").close(); return ""; }`)
		u.seeNoDialog()
	}
	u.save(u.laptop, "plan.md", "still syncing")
	u.expect("plan.md", "still syncing")
}

// newUITestWithPlan returns a test in which the laptop has saved plan.md in the shared folder. Nobody is signed in.
func newUITestWithPlan(t *testing.T) *uiTest {
	t.Helper()
	u := newUITest(t)
	must(t, u.cluster.Share(u.ctx, folderName))
	u.save(u.laptop, "plan.md", "first")
	return u
}

// openRemovedLaptop signs in on the laptop after the desktop has removed it.
func openRemovedLaptop(t *testing.T) *uiTest {
	t.Helper()
	u := newUITestWithPlan(t)
	lockstep(t, u.ctx, u.desktop, 0, "machine", "rm", "laptop", "--force", "--yes")
	u.signIn(u.laptop)
	return u
}

func TestBrowserJoinsAgainAfterRemoval(t *testing.T) {
	u := openRemovedLaptop(t)
	u.see("was removed from the cluster")
	u.seeNo("lockstep machine")
	u.audit("removed")
	u.click("Join again…")
	u.fill("Invite", "lockstep up --join "+newToken(t, u.ctx, u.desktop)+" ~/docs")
	u.click("Join")
	u.see("This machine is joining again")
	writeFile(t, u.desktop, "plan.md", []byte("second"))
	u.expect("plan.md", "second")
}

func TestBrowserLocksOutTheMachineThatRemovedIt(t *testing.T) {
	u := openRemovedLaptop(t)
	u.click("Lock out the others…")
	u.fill("If a machine was stolen, type “stolen”", "stolen")
	u.audit("lock-out")
	u.click("Lock them out")
	u.see("All other machines are locked out")
}

func TestBrowserCarriesOnWithoutAServer(t *testing.T) {
	u := newUITestWithPlan(t)
	must(t, u.desktop.Kill())
	u.signIn(u.laptop)
	u.see("Carry on without desktop…")
	u.audit("too-few")
	u.click("Carry on without desktop…")
	u.fill("If desktop is gone for good, type its name", "desktop")
	u.click("Recover")
	u.see("Changes are added to history again")
}
