package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/target"
	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// assemblePDF numbers the objects from 1. The first is the catalog.
func assemblePDF(objects ...string) string {
	var body, index strings.Builder
	body.WriteString("%PDF-1.7\n")
	for i, object := range objects {
		fmt.Fprintf(&index, "%010d 00000 n \n", body.Len())
		fmt.Fprintf(&body, "%d 0 obj\n%s\nendobj\n", i+1, object)
	}
	const layout = "%sxref\n0 %d\n0000000000 65535 f \n%s" +
		"trailer\n<</Size %[2]d/Root 1 0 R>>\nstartxref\n%[4]d\n%%%%EOF\n"
	return fmt.Sprintf(layout, &body, len(objects)+1, &index, body.Len())
}

func pdfStream(content string) string {
	return fmt.Sprintf("<</Length %d>>\nstream\n%s\nendstream", len(content), content)
}

// numberedPDF has pages that say "TITLE, page N", "αβ" and "日本", in fonts that it does not embed.
func numberedPDF(title string, pages int) string {
	const fonts = `<</A<</Type/Font/Subtype/Type1/BaseFont/Helvetica>> /B<</Type/Font/Subtype/Type1/BaseFont/Symbol>>
		/C<</Type/Font/Subtype/Type0/BaseFont/HeiseiMin-W3/Encoding/90ms-RKSJ-H/DescendantFonts[
			<</Type/Font/Subtype/CIDFontType0/BaseFont/HeiseiMin-W3/FontDescriptor<</FontName/HeiseiMin-W3/Flags 6>>
			/CIDSystemInfo<</Registry(Adobe)/Ordering(Japan1)/Supplement 2>>>>]>>>>`
	const text = "BT 40 TL 60 800 Td /A 24 Tf (%s, page %d)' /B 12 Tf (ab)' /C 12 Tf <93fa967b>' ET"
	objects := []string{"<</Type/Catalog/Pages 2 0 R>>", ""}
	var kids strings.Builder
	for i := range pages {
		fmt.Fprintf(&kids, "%d 0 R ", len(objects)+1)
		page := fmt.Sprintf("<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Contents %d 0 R>>", len(objects)+2)
		objects = append(objects, page, pdfStream(fmt.Sprintf(text, title, i+1)))
	}
	objects[1] = fmt.Sprintf("<</Type/Pages/Count %d/Kids[%s]/Resources<</Font%s>>>>", pages, &kids, fonts)
	return assemblePDF(objects...)
}

func previewSample(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("testdata", "previews", name))
	must(t, err)
	return string(content)
}

// documentIsShown is a JavaScript function that reports whether the sandboxed frame has rendered its file.
const documentIsShown = `() => document.querySelector(".preview-document")?.ariaBusy === "false"`

// inFrame calls use with a browser that acts within the page's only preview frame.
func (b *browser) inFrame(use func(frame *browser)) {
	b.t.Helper()
	b.until("the document", documentIsShown)
	if b.firefox != nil {
		b.tellFirefox("SwitchToFrame", map[string]any{"id": 0})
		use(b)
		b.tellFirefox("SwitchToParentFrame", map[string]any{})
		return
	}
	var frames []target.ID
	must(b.t, harness.Until(b.ctx, "one frame", func() error {
		targets, err := chromedp.Targets(b.ctx)
		if err != nil {
			return err
		}
		frames = nil
		for _, info := range targets {
			if info.Type == "iframe" {
				frames = append(frames, info.TargetID)
			}
		}
		if len(frames) != 1 {
			return fmt.Errorf("there are %d", len(frames))
		}
		return nil
	}))
	ctx, cancel := chromedp.NewContext(b.ctx, chromedp.WithTargetID(frames[0]), chromedp.WithDetachOnCancel())
	defer cancel()
	use(&browser{t: b.t, ctx: ctx})
}

// auditFrame checks the inside of a frame, which the audit of its page cannot see. The heading is on that page.
func (b *browser) auditFrame() {
	b.t.Helper()
	b.loadAxe()
	problems := b.call(`async () => {
		const {violations} = await axe.run({preload: false, rules: {"page-has-heading-one": {enabled: false}}});
		return violations.flatMap((v) => v.nodes.map((node) => v.id + ": " + node.html)).join("\n");
	}`)
	if problems != "" {
		b.t.Errorf("in the frame:\n%s", problems)
	}
}

// seeColor waits until a canvas or a video has a color such as #f00, at a fraction of its width.
func (b *browser) seeColor(selector string, at float64, want string) {
	b.t.Helper()
	b.until(want+" in the "+selector, `(selector, at, want) => {
		const context = new OffscreenCanvas(100, 100).getContext("2d");
		context.drawImage(document.querySelector(selector), 0, 0, 100, 100);
		const [red, green, blue, alpha] = context.getImageData(at * 100, 50, 1, 1).data;
		const got = "#" + [red, green, blue].map((value) => (value > 127 ? "f" : "0")).join("");
		return alpha > 0 && (got === want || got);
	}`, selector, at, want)
}

func (b *browser) seeScan() {
	b.t.Helper()
	b.seeColor(".page canvas", 0.25, "#000")
	b.seeColor(".page canvas", 0.75, "#f00")
}

func (b *browser) seePicture(name string) {
	b.t.Helper()
	b.until("the image "+name, `(name) => [...document.images].some((i) => i.alt === name && i.naturalWidth > 0)`, name)
}

func (b *browser) seek(seconds float64) {
	b.t.Helper()
	b.until("a player that can seek", `(to) => document.querySelector("audio, video").seekable.end(0) > to`, seconds)
	b.call(`(to) => document.querySelector("audio, video").currentTime = to`, seconds)
	b.seePosition(seconds)
}

func (b *browser) seePosition(seconds float64) {
	b.t.Helper()
	b.until("the player's position", `(want) => {
		const player = document.querySelector("audio, video");
		return !player.seeking && player.readyState >= player.HAVE_CURRENT_DATA && player.currentTime === want;
	}`, seconds)
}

// spreadFingers makes the gesture for zooming in, in the middle of a phone's screen.
func (b *browser) spreadFingers() {
	b.t.Helper()
	touch := func(event input.DispatchTouchEventParams, distance float64) {
		event.TouchPoints = []*input.TouchPoint{
			{X: 187 - distance, Y: 500, ID: new(1.0)}, {X: 187 + distance, Y: 500, ID: new(2.0)},
		}
		_, err := chromedp.Call(b.ctx, input.DispatchTouchEvent, event)
		must(b.t, err)
	}
	touch(input.DispatchTouchEventParams{Type: "touchStart"}, 20)
	for distance := 30.0; distance <= 120; distance += 10 {
		touch(input.DispatchTouchEventParams{Type: "touchMove"}, distance)
	}
	touch(input.DispatchTouchEventParams{Type: "touchEnd"}, 120)
}

// seeWidePages waits until the pages of a PDF are wider than their frame, or until they are not.
func (b *browser) seeWidePages(want bool) {
	b.t.Helper()
	b.until("the zoom", `(want) => document.querySelector(".page").clientWidth > innerWidth === want`, want)
}

// load opens a page anew, even if only the fragment of its address differs.
func (b *browser) load(address string) {
	b.t.Helper()
	for _, url := range []string{"about:blank", address} {
		if b.firefox != nil {
			b.tellFirefox("Navigate", map[string]any{"url": url})
		} else {
			b.do(chromedp.Navigate(url))
		}
	}
}

func checkLongPDF(frame *browser) {
	for _, text := range []string{"Report, page 1", "αβ", "日本", "of 200"} {
		frame.see(text)
	}
	frame.auditFrame()
	frame.fill("Page", "150")
	frame.see("Report, page 150")
	frame.until("few drawn pages", `() => document.querySelectorAll("canvas").length < 20`)
	frame.until("selected text", `() => {
		getSelection().selectAllChildren(document.querySelector("[data-page-number='150'] .textLayer"));
		return getSelection().toString().includes("Report, page 150");
	}`)
	frame.seeWidePages(false)
	frame.click("Zoom in")
	frame.seeWidePages(true)
	frame.click("Fit")
	frame.seeWidePages(false)
}

func checkMarkdown(frame *browser) {
	frame.until("a heading", `() => document.querySelector("h1").innerText === "Trip to Lisbon"`)
	frame.until("an aligned column", `() => getComputedStyle(document.querySelector("td + td")).textAlign === "right"`)
	frame.see("☐ Pack")
	frame.see("☑ Book")
	frame.see("[ ] is code")
	frame.until("room for all of the text", `() => document.documentElement.scrollHeight <= innerHeight`)
	frame.auditFrame()
	frame.call(`() => document.links[0].click()`)
}

// previewCase is a file, and a check of the page that shows it.
type previewCase struct {
	name, content string
	check         func(*browser)
}

func previewCases(t *testing.T) []previewCase {
	const drawing = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 9 9"><circle cx="4" cy="4" r="3"/></svg>`
	const costs = "\n| Item | Cost |\n| --- | ---: |\n| [Train](https://trains.example/) | 120 |\n"
	const tasks = "\n- [ ] Pack\n  - [x] Book\n\n- `[ ] is code`\n"
	says := func(text string) func(*browser) { return func(b *browser) { b.see(text) } }
	return []previewCase{
		{"report.pdf", numberedPDF("Report", 200), func(b *browser) { b.inFrame(checkLongPDF) }},
		{"scan.pdf", previewSample(t, "scan.pdf"), func(b *browser) { b.inFrame((*browser).seeScan) }},
		{"plan.md", tripPlan("Monday") + costs + tasks, func(b *browser) {
			b.inFrame(checkMarkdown)
			b.see("Open trains.example")
		}},
		{"locked.pdf", previewSample(t, "locked.pdf"), says("protected by a password")},
		{"broken.pdf", "%PDF-1.7\n", says("This file is damaged")},
		{"huge.pdf", strings.Repeat("\x00", 64<<20+1), says("too large to show")},
		{"page.html", scriptPage, says(scriptPage)},
		{"program.bin", "\x00\x01", says("to open it")},
		{"photo.png", gradient(t, 90), func(b *browser) { b.seePicture("photo.png") }},
		{"drawing.svg", drawing, func(b *browser) { b.seePicture("drawing.svg") }},
		{"quiet.wav", silence(), func(b *browser) { b.seek(0.5) }},
		{"film.webm", previewSample(t, "film.webm"), func(b *browser) {
			b.seek(8)
			b.seeColor("video", 0.5, "#00f")
			b.seek(2)
			b.seeColor("video", 0.5, "#f00")
		}},
	}
}

// checkPreviews opens each file at the widths of a phone and a desktop. prefix returns their URL without the name.
func checkPreviews(t *testing.T, prefix func(*browser, linkOwner) string, audit func(*browser, string)) {
	ctx := testContext(t, 15*time.Minute)
	b := newBrowser(t, ctx)
	cases := previewCases(t)
	files := map[string]string{}
	for _, c := range cases {
		files["all/"+c.name] = c.content
	}
	address := prefix(b, newLinkOwner(t, ctx, files))
	for _, c := range cases {
		t.Log(c.name)
		for _, width := range []int64{375, 1280} {
			b.do(chromedp.EmulateViewport(width, 800))
			b.load(address + c.name)
			c.check(b)
		}
		loaded := b.call(`() => performance.getEntriesByType("resource").map((entry) => entry.name)`)
		neededBy := map[string]string{"third_party/pdf": ".pdf", ".wasm": "scan.pdf", "markdown-it": ".md"}
		for library, suffix := range neededBy {
			if strings.Contains(loaded, library) && !strings.HasSuffix(c.name, suffix) {
				t.Errorf("%s loads %s", c.name, library)
			}
		}
		audit(b, "preview-"+c.name)
	}
}

const viewRoute = "#/folders/" + folderName + "/view/"

func TestBrowserPreviewsInTheApp(t *testing.T) {
	prefix := func(b *browser, owner linkOwner) string { return b.signIn(owner.node) + viewRoute + "all/" }
	checkPreviews(t, prefix, (*browser).audit)
}

func TestBrowserPreviewsOnLinkPages(t *testing.T) {
	prefix := func(_ *browser, owner linkOwner) string { return owner.link("all").URL }
	checkPreviews(t, prefix, (*browser).auditLink)
}

func TestBrowserPreviewDetails(t *testing.T) {
	u := newUITest(t)
	address := u.share()
	view := func(name, content string) {
		u.save(u.laptop, name, content)
		u.load(address + viewRoute + name)
	}
	view("utf16.txt", "\xff\xfeM\x00\xfc\x00l\x00l\x00")
	u.see("Müll")
	view("latin.csv", "Caf\xe9")
	u.see("Café")
	view("long.txt", strings.Repeat("€€€€€€€€€€€€€€€€€€€€\n", 5000))
	u.see("Only the first part is shown")
	u.see("€€€")
	view("empty.pdf", "")
	u.see("This file is empty")
	view("broken.mp4", "no film")
	u.see("This browser cannot play the file")

	// A player goes on where it was, after an error such as that of an expired URL.
	view("film.webm", previewSample(t, "film.webm"))
	u.seek(8)
	u.call(`() => new Promise((done) => {
		const player = document.querySelector("video");
		player.addEventListener("loadedmetadata", done);
		player.dispatchEvent(new Event("error"));
	})`)
	u.seePosition(8)

	// An old version is shown in the list of versions, and on a page of its own.
	old := u.save(u.laptop, "lease.pdf", numberedPDF("Draft", 1))
	u.save(u.laptop, "lease.pdf", numberedPDF("Signed", 1))
	u.load(address + "#/folders/" + folderName + "/versions/lease.pdf")
	u.inFrame(func(frame *browser) { frame.see("Signed, page 1") })
	u.click(fmt.Sprint("Revision ", old))
	u.seeNo("current version")
	u.inFrame(func(frame *browser) { frame.see("Draft, page 1") })
	u.audit("preview-versions")
	u.do(chromedp.EmulateViewport(375, 800, chromedp.EmulateTouch))
	u.load(fmt.Sprint(address, viewRoute, "lease.pdf?rev=", old))
	u.inFrame(func(frame *browser) {
		frame.see("Draft, page 1")
		frame.seeWidePages(false)
		u.spreadFingers()
		frame.seeWidePages(true)
	})
}
