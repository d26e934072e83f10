package e2e

import (
	endian "encoding/binary"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// silence returns a WAV file of one second.
func silence() string {
	const rate = 8000
	le := endian.LittleEndian
	wav := le.AppendUint32([]byte("RIFF"), 36+rate)
	wav = append(wav, "WAVEfmt \x10\x00\x00\x00\x01\x00\x01\x00"...)
	wav = le.AppendUint32(le.AppendUint32(wav, rate), rate)
	wav = le.AppendUint32(append(wav, "\x01\x00\x08\x00data"...), rate)
	return string(wav) + strings.Repeat("\x80", rate)
}

// follow opens the link with the given name, and waits for a page that shows text.
func (b *browser) follow(name, text string) {
	b.t.Helper()
	b.do(chromedp.Navigate(b.call(`(name) => `+findControl+`(name).href`, name)))
	b.see(text)
}

// filesNamed is a JavaScript function that returns a DataTransfer with small files.
const filesNamed = `((files) => {
	const transfer = new DataTransfer();
	for (const [name, content] of Object.entries(files)) transfer.items.add(new File([content], name));
	return transfer;
})`

func (b *browser) chooseFiles(files map[string]string) {
	b.t.Helper()
	b.call(`(files) => {
		const input = document.querySelector("input[type=file]");
		input.files = `+filesNamed+`(files).files;
		input.dispatchEvent(new Event("change"));
	}`, files)
}

func (b *browser) dragFiles(event string, files map[string]string) {
	b.t.Helper()
	b.call(`(type, files) => document.body.dispatchEvent(new DragEvent(type, {bubbles: true, cancelable: true, dataTransfer: `+filesNamed+`(files)}))`, event, files)
}

// auditLink is audit for a page that takes its theme from the system.
func (b *browser) auditLink(name string) {
	b.t.Helper()
	for _, theme := range []string{"dark", "light"} {
		features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: theme}}
		_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
		must(b.t, err)
		b.audit(name + "-" + theme)
	}
	b.do(chromedp.EmulateViewport(375, 800))
}

func TestBrowserLinkPage(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	files := map[string]string{
		"trip/plan.md": tripPlan("Monday"), "trip/page.html": scriptPage, "trip/sounds/quiet.wav": silence(), "trip/broken.jpg": "no image",
		"trip/" + strings.Repeat("a-long-name", 8) + ".bin": "\x00", "inbox/taken.txt": "mine",
	}
	for i := range 5 {
		files[fmt.Sprintf("trip/photo-%d.png", i)] = gradient(t, uint8(i*50))
	}
	for i := range 125 {
		files[fmt.Sprintf("trip/many/%03d.txt", i)] = "x"
	}
	owner := newLinkOwner(t, ctx, files)
	link := owner.link("trip")

	b.do(chromedp.EmulateViewport(375, 800), chromedp.Navigate(link.URL))
	b.until("thumbnails", `() => [...document.images].filter((img) => img.naturalWidth).length === 6`)
	b.auditLink("link-directory")
	b.follow("photo-1.png", "Download")
	b.until("the image", `() => document.images[0].naturalWidth > 0`)
	b.auditLink("link-image")
	b.follow("trip", "Download all")
	b.follow("page.html", scriptPage)
	if title := b.call(`() => document.title`); title != "page.html" {
		t.Errorf("the title is %q", title)
	}
	b.auditLink("link-text")
	b.call(`() => ` + findControl + `("Download").click()`)
	waitContent(t, ctx, filepath.Join(b.downloads, "page.html"), scriptPage)
	b.follow("trip", "Download all")
	b.follow("sounds", "quiet.wav")
	b.follow("quiet.wav", "Download")
	b.until("playable audio", `() => document.querySelector("audio").duration === 1`)
	b.follow("trip", "Download all")
	b.follow("many", "119.txt")
	b.follow("Next page", "120.txt")
	b.seeNo("119.txt")
	b.seeNo("Next page")

	lockstep(t, ctx, owner.node, 0, "share", "rm", folderName, link.Name)
	b.do(chromedp.Navigate(link.URL))
	b.see("This link has ended")
	b.auditLink("link-ended")

	inbox := owner.link("inbox", "--upload-only", "--quota", "100KiB").URL
	b.do(chromedp.Navigate(inbox))
	b.see("Send a folder")
	b.chooseFiles(map[string]string{"a.txt": "first", "large.txt": strings.Repeat("x", 150_000), "z.txt": "last"})
	b.until("two files that arrived, and one that did not", `() => [...document.querySelectorAll(".sent small")].map((e) => e.className).join() === "good,bad,good"`)
	b.auditLink("link-inbox")
	waitContent(t, ctx, treePath(owner.node, "inbox/z.txt"), "last")

	// This submits the form as a browser without script does.
	allowScript := func(allowed bool) {
		params := emulation.SetScriptExecutionDisabledParams{Value: !allowed}
		_, err := chromedp.Call(b.ctx, emulation.SetScriptExecutionDisabled, params)
		must(t, err)
	}
	allowScript(false)
	b.do(chromedp.Navigate(inbox))
	allowScript(true)
	b.chooseFiles(map[string]string{"b.txt": "second", "c.txt": "third"})
	b.call(`() => void setTimeout(() => document.forms[0].submit())`)
	b.see("2 files have arrived")
	waitContent(t, ctx, treePath(owner.node, "inbox/c.txt"), "third")
}

func TestBrowserLinksAndDroppedFiles(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, map[string]string{"trip/plan.txt": "old"})
	expect := func(name, want string) { waitContent(t, ctx, treePath(owner.node, "trip/"+name), want) }
	b.signIn(owner.node)
	b.click(folderName, "trip")
	b.see("plan.txt")

	dropped := map[string]string{"a+b #1.txt": "dropped", "empty": ""}
	b.until("the drop target", `(files) => {
		dispatchEvent(new DragEvent("dragover", {dataTransfer: `+filesNamed+`(files)}));
		return document.body.innerText.includes("Drop files to add them to trip");
	}`, dropped)
	b.dragFiles("drop", dropped)
	b.see("Uploaded 2 files")
	expect("a+b #1.txt", "dropped")
	expect("empty", "")
	b.seeNo("Upload to trip")
	b.audit("upload-files")

	b.dragFiles("drop", map[string]string{"plan.txt": "unwanted", "other.txt": "other"})
	b.see("This name is already in use")
	b.audit("upload-replace")
	b.click("Upload only the others")
	expect("other.txt", "other")
	b.seeNo("Upload to trip")
	lockstep(t, ctx, owner.node, 0, "wait")
	expect("plan.txt", "old")
	b.chooseFiles(map[string]string{"plan.txt": "new"})
	b.click("Replace")
	expect("plan.txt", "new")
	b.seeNo("Upload to trip")

	b.click("Actions for plan.txt", "Make a link")
	b.see("Create link")
	b.until("the focus on the text", `() => document.activeElement.innerText.startsWith("Anyone with this link")`)
	b.fill("Name", "plan")
	b.audit("link-create")
	b.click("Create link")
	b.until("the QR code", `() => document.querySelector(".qr")?.naturalWidth > 0`)
	b.audit("link-created")
	link := b.call(`() => document.querySelector(".command code").textContent`)
	if got := (visitor{t}).get(link+"?download", 200).body; got != "new" {
		t.Errorf("the link gives %q", got)
	}
	b.click("Close", "Sharing", "Add a login")
	b.fill("Name", "phone")
	b.fill("Access", "upload")
	b.click("Create login")
	b.see("Password")
	b.audit("login-created")
	b.click("Close")
	b.see("Upload only")
	b.see("trip/plan.txt")
	b.audit("links-and-logins")
	b.click("Revoke plan", "Revoke")
	b.seeNo("trip/plan.txt")
	visitor{t}.get(link, 410)
	b.click("Revoke phone", "Revoke")
	b.seeNo("Upload only")
}
