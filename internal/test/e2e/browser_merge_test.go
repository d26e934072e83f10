package e2e

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// conflict makes both machines write a file at once. The laptop's version wins.
func (u *uiTest) conflict(path, desktop, laptop string) {
	u.t.Helper()
	lockstep(u.t, u.ctx, u.desktop, 0, "folder", "pause", folderName)
	writeFile(u.t, u.desktop, path, []byte(desktop))
	writeFile(u.t, u.laptop, path, []byte(laptop))
	lockstep(u.t, u.ctx, u.laptop, 0, "wait")
	lockstep(u.t, u.ctx, u.desktop, 0, "folder", "resume", folderName)
	lockstep(u.t, u.ctx, u.desktop, 0, "wait", "--all")
}

func TestBrowserMerge(t *testing.T) {
	u := newUITest(t)
	u.share()
	byBus := func(day string) string { return strings.Replace(tripPlan(day), "train", "bus", 1) }
	crlf := func(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") }

	// Edits that do not overlap take one click.
	u.save(u.desktop, "plan.md", tripPlan("Monday"))
	u.conflict("plan.md", byBus("Monday"), tripPlan("Friday"))
	u.see("1 conflict is open")
	u.audit("home-conflict")

	// On a phone, the short banner has the action.
	u.do(chromedp.EmulateViewport(375, 667))
	u.until("a short header", `() => {
		const {bottom} = document.querySelector(".banners").getBoundingClientRect();
		return bottom < innerHeight / 3 || bottom;
	}`)
	u.until("room for the message", `() => document.querySelector(".banners .grow").clientWidth > 100`)
	u.until("an action that nothing covers", `() => {
		const action = `+findControl+`("Resolve");
		const {top, right} = action.getBoundingClientRect();
		return document.elementFromPoint(right - 5, top + 15) === action;
	}`)
	u.click("Resolve")
	u.do(chromedp.EmulateViewport(1280, 800))
	u.see("What this machine changed")
	u.see("What laptop changed")
	u.until("each machine's own edit", `() => [...document.querySelectorAll(".line.insert .text")].map((e) => e.innerText).join("|") ===
		"We leave on Friday.|- Book the bus"`)
	u.audit("merge")
	u.click("Merge both edits")
	u.expect("plan.md", byBus("Friday"))
	u.see("No conflicts")

	// Edits that overlap need the editor, which warns about markers.
	u.save(u.desktop, "plan.md", crlf(tripPlan("Monday")))
	u.conflict("plan.md", crlf(byBus("Tuesday")), crlf(tripPlan("Friday")))
	u.see("The edits overlap")
	u.seeNo("Merge both edits")
	u.click("Edit and merge")
	u.see("Conflict markers remain")
	u.see("delete those three marker lines")
	want := strings.Replace(byBus("Friday"), "We leave on Friday.\n",
		"<<<<<<< laptop\nWe leave on Friday.\n=======\nWe leave on Tuesday.\n>>>>>>> this machine\n", 1)
	u.until("the draft", `(want) => document.querySelector("textarea").value === want`, want)
	u.until("a disabled button", `() => document.querySelector("dialog button.primary").disabled`)
	u.audit("merge-editor")

	// A change in the meantime is not overwritten, even if this machine made it.
	u.fill("Merged text", byBus("Sunday"))
	u.save(u.desktop, "plan.md", crlf(tripPlan("Saturday")))
	u.click("Save and resolve")
	u.see("Copy your text")
	u.expect("plan.md", crlf(tripPlan("Saturday")))
	u.see("What this machine (file) changed")
	u.call(`() => { window.confirm = () => false }`)
	u.click("Cancel")
	u.see("Copy your text") // The editor stays open unless the user agrees to discard the text.
	u.call(`() => { window.confirm = () => true }`)
	u.click("Cancel", "Edit and merge")
	u.fill("Merged text", byBus("Sunday"))
	u.click("Save and resolve")
	u.expect("plan.md", crlf(byBus("Sunday")))
	u.see("No conflicts")

	// Without a base, the versions are compared with each other.
	u.conflict("new.txt", "same\ntea\n", "same\ncoffee\n")
	u.see("Both machines created this file")
	u.audit("merge-no-base")
	u.click("Edit and merge", "Save with the markers", "Save and resolve")
	u.expect("new.txt", "same\n<<<<<<< laptop\ncoffee\n=======\ntea\n>>>>>>> this machine\n")
}
