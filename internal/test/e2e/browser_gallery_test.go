package e2e

import (
	"archive/zip"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
)

// photoTaken returns a small photo, for a time like "2024-06-01 12:00:00".
func photoTaken(t *testing.T, when string) string {
	taken, err := time.Parse(time.DateTime, when)
	must(t, err)
	return string(testphoto.TakenAt(testphoto.JPEG(64, 48), taken))
}

// holiday has photos of three days, in two directories.
func holiday(t *testing.T) map[string]string {
	return map[string]string{
		"trip/a.jpg": photoTaken(t, "2024-06-02 23:59:00"), "trip/b.jpg": photoTaken(t, "2024-06-02 12:00:00"),
		"home/c.jpg": photoTaken(t, "2024-06-02 00:01:00"), "trip/d.jpg": photoTaken(t, "2024-06-01 12:00:00"),
		"home/e.jpg": photoTaken(t, "2019-01-01 00:00:00"), "home/notes.txt": "not a photo",
	}
}

// seeTiles waits until the Photos page has exactly these tiles, separated by commas.
func (b *browser) seeTiles(names string) {
	b.t.Helper()
	b.until("the tiles "+names, `(want) => {
		const names = [...document.querySelectorAll(".photo-grid li > button")].map((e) => e.ariaLabel).join();
		return names === want || names;
	}`, names)
}

// point is a position in the window, in CSS pixels.
type point struct{ X, Y float64 }

// middleOf scrolls to the element that a JavaScript expression finds, and returns its middle.
func (b *browser) middleOf(element string) point {
	b.t.Helper()
	b.until("the element "+element, `() => Boolean(`+element+`)`)
	return decode[point](b.t, b.call(`async () => {
		const element = `+element+`;
		element.scrollIntoViewIfNeeded();
		await new Promise(requestAnimationFrame);
		const {left, top, width, height} = element.getBoundingClientRect();
		return JSON.stringify({X: left + width / 2, Y: top + height / 2});
	}`))
}

func controlNamed(name string) string { return findControl + "(" + strconv.Quote(name) + ")" }

func (b *browser) useTouchScreen() {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, emulation.SetTouchEmulationEnabled, emulation.SetTouchEmulationEnabledParams{Enabled: true})
	must(b.t, err)
}

func (b *browser) finger(event input.DispatchTouchEventParams, at ...point) {
	b.t.Helper()
	event.TouchPoints = []*input.TouchPoint{}
	for _, p := range at {
		event.TouchPoints = append(event.TouchPoints, &input.TouchPoint{X: p.X, Y: p.Y})
	}
	_, err := chromedp.Call(b.ctx, input.DispatchTouchEvent, event)
	must(b.t, err)
}

var (
	fingerDown = input.DispatchTouchEventParams{Type: "touchStart"}
	fingerMove = input.DispatchTouchEventParams{Type: "touchMove"}
	fingerUp   = input.DispatchTouchEventParams{Type: "touchEnd"}
)

func (b *browser) tapOn(element string) {
	b.t.Helper()
	b.finger(fingerDown, b.middleOf(element))
	b.finger(fingerUp)
}

// holdToSelect rests a finger on a control until that has begun a selection.
func (b *browser) holdToSelect(name string) {
	b.t.Helper()
	b.finger(fingerDown, b.middleOf(controlNamed(name)))
	b.see("1 selected")
	b.finger(fingerUp)
}

func (b *browser) shiftClick(name string) {
	b.t.Helper()
	at := b.middleOf(controlNamed(name))
	b.do(chromedp.MouseClickXY(at.X, at.Y, chromedp.ButtonModifiers(kb.ModifierShift)))
}

// auditGallery adds what audit leaves out, which is the dark theme on a phone.
func (b *browser) auditGallery(name string) {
	b.t.Helper()
	b.audit(name)
	b.do(chromedp.EmulateViewport(375, 800))
	problems := b.call(`async () => {
		document.documentElement.dataset.theme = "dark";
		const {violations} = await axe.run({resultTypes: ["violations"], preload: false});
		return violations.flatMap((v) => v.nodes.map((node) => v.id + ": " + node.html)).join("\n");
	}`)
	if problems != "" {
		b.t.Errorf("%s (dark phone):\n%s", name, problems)
	}
}

func TestBrowserGallery(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	a := appTest{b, newLinkOwner(t, ctx, holiday(t)).node, 1280}
	_, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Pacific/Honolulu"})
	must(t, err)
	a.signIn(a.node)
	a.goTo("Photos")
	a.seeTiles("a.jpg,b.jpg,c.jpg,d.jpg,e.jpg")
	a.see("January 2019")
	a.see("Tue, Jan 1, 2019")

	a.openPhoto("c.jpg")
	a.click("Next")
	a.seePhoto("d.jpg")
	a.do(chromedp.KeyEvent(kb.Escape))
	a.seeNoViewer()

	a.click("Select b.jpg")
	a.see("1 selected")
	a.shiftClick("d.jpg")
	a.see("3 selected")
	a.click("Download selected")
	must(t, harness.Until(ctx, "the archive", func() error {
		archive, err := zip.OpenReader(filepath.Join(a.downloads, folderName+".zip"))
		if err != nil {
			return err
		}
		defer archive.Close()
		for _, name := range []string{"trip/b.jpg", "home/c.jpg", "trip/d.jpg"} {
			_, err := archive.Open(name)
			must(t, err)
		}
		return nil
	}))
	a.click("Move selected", "Up", "Move here")
	a.see("Moved 3 items")
	a.expect("c.jpg", holiday(t)["home/c.jpg"])
	a.expectGone("trip/d.jpg")
	a.seeNo("3 selected")

	// Shift also selects a range in a directory.
	a.goTo(folderName)
	a.click("Select b.jpg")
	a.see("1 selected")
	a.shiftClick("d.jpg")
	a.see("3 selected")
}

// uploadAsPerson saves a photo in the person's own folder, with the Upload button of its page.
func (a appTest) uploadAsPerson(folder, name, photo string) {
	a.t.Helper()
	a.call(`(folder) => location.hash = "#/folders/" + folder + "/files"`, folder)
	a.until("the upload button", `() => Boolean(document.querySelector(".toolbar input[type=file]"))`)
	a.call(`(name, base64) => {
		const files = new DataTransfer();
		files.items.add(new File([Uint8Array.from(atob(base64), (char) => char.charCodeAt(0))], name));
		const input = document.querySelector(".toolbar input[type=file]");
		input.files = files.files;
		input.dispatchEvent(new Event("change"));
	}`, name, []byte(photo))
	a.until("the uploaded photo", `(name) => Boolean(`+findControl+`("Actions for " + name))`, name)
}

// samsPhone pairs a phone that has the holiday's folder with the given flag of "person add", and one photo of its own.
func samsPhone(t *testing.T, access string) appTest {
	phone := newPhoneWithServer(t, 10*time.Minute)
	phone.pairAsSam(access, folderName)
	phone.click("Photos by date")
	phone.see("No photos yet")
	phone.auditGallery("gallery-empty")
	for path, content := range holiday(t) {
		writeFile(t, phone.node, path, []byte(content))
	}
	phone.seeTiles("a.jpg,b.jpg,c.jpg,d.jpg,e.jpg")
	own := phone.call(`() => document.querySelector("nav a[href^='#/folders/']").hash.split("/")[2]`)
	phone.uploadAsPerson(own, "own.jpg", photoTaken(t, "2024-06-01 18:00:00"))
	phone.reloadAt("#/photos")
	phone.seeTiles("a.jpg,b.jpg,c.jpg,own.jpg,d.jpg,e.jpg")
	phone.useTouchScreen()
	return phone
}

func (b *browser) reloadAt(fragment string) {
	b.t.Helper()
	b.call(`(fragment) => location.hash = fragment`, fragment)
	b.do(chromedp.Reload())
}

func TestBrowserGallerySelectsByTouch(t *testing.T) {
	phone := samsPhone(t, "--write")
	phone.holdToSelect("a.jpg")
	phone.tapOn(controlNamed("b.jpg"))
	phone.see("2 selected")
	phone.tapOn(controlNamed("a.jpg"))
	phone.see("1 selected")
	phone.tapOn(controlNamed("Select Sat, Jun 1, 2024") + ".parentElement")
	phone.see("3 selected")
	phone.seeNoViewer()
	phone.auditGallery("gallery-selected")

	// The selection is in two folders.
	phone.click("Move selected")
	phone.see("Move to")
	phone.auditGallery("gallery-move")
	phone.click("Cancel", "Delete selected", "Delete")
	phone.seeTiles("a.jpg,c.jpg,e.jpg")
	phone.expectGone("trip/b.jpg")
	phone.click("Undo")
	phone.seeTiles("a.jpg,b.jpg,c.jpg,own.jpg,d.jpg,e.jpg")

	// Without a selection, a tap opens.
	phone.useTouchScreen()
	phone.tapOn(controlNamed("own.jpg"))
	phone.seePhoto("own.jpg")
	phone.click("Close")
	phone.seeNoViewer()

	for _, view := range []string{"list", "grid"} {
		phone.reloadAt("#/folders/" + folderName + "/files/trip?view=" + view)
		phone.holdToSelect("a.jpg")
		phone.tapOn(controlNamed("d.jpg"))
		phone.see("2 selected")
		phone.seeNoViewer()
	}
}

// moveTo moves the selection to the top of a folder, or to a directory there.
func (a appTest) moveTo(folder string, directories ...string) {
	a.t.Helper()
	a.click("Move selected")
	a.see("Move to")
	a.call(`(folder) => {
		const choice = document.querySelector("dialog select");
		choice.value = folder;
		choice.dispatchEvent(new Event("input"));
	}`, folder)
	a.until("the folder", `(folder) => document.querySelector("dialog strong").textContent === folder`, folder)
	a.click(append(directories, "Move here")...)
}

func TestBrowserGalleryMovesToAnotherFolder(t *testing.T) {
	phone := samsPhone(t, "--write")
	photo := photoTaken(t, "2024-06-01 18:00:00")
	own := phone.call(`() => document.querySelector("nav a[href^='#/folders/']").hash.split("/")[2]`)
	phone.holdToSelect("own.jpg")
	phone.moveTo(folderName, "trip")
	phone.see("Moved own.jpg to trip")
	phone.expect("trip/own.jpg", photo)
	phone.seeTiles("a.jpg,b.jpg,c.jpg,own.jpg,d.jpg,e.jpg")
	phone.click("Undo")
	phone.see("The change was undone")
	phone.expectGone("trip/own.jpg")

	// Undo keeps the copy if the original cannot come back.
	phone.reloadAt("#/folders/" + own + "/files")
	phone.holdToSelect("own.jpg")
	phone.moveTo(folderName)
	phone.see("Moved own.jpg")
	phone.call(`(folder) => { // An upload would replace the message that offers Undo.
		import("./lib/api.js").then(({ call }) => call("change", { folder, action: "save", path: "own.jpg", text: "other" }));
	}`, own)
	phone.see("5 B")
	phone.click("Undo")
	phone.see("Left own.jpg alone")
	phone.expect("own.jpg", photo)
}

func TestBrowserGalleryWithReadOnlyFolder(t *testing.T) {
	phone := samsPhone(t, "--read")
	phone.holdToSelect("a.jpg")
	phone.see("Read only")
	phone.seeNo("Delete")
	phone.tapOn(controlNamed("own.jpg"))
	phone.click("Delete selected")
	phone.see("Delete own.jpg?")
	phone.see("a.jpg will be left alone")
	phone.click("Delete")
	phone.seeTiles("a.jpg,b.jpg,c.jpg,d.jpg,e.jpg")
	phone.see("1 selected")

	phone.click("All folders", folderName, "Show")
	phone.see("The folders that you chose have no photos")
	phone.do(chromedp.Reload())
	phone.click("1 of 2 folders", folderName, "Show")
	phone.seeTiles("a.jpg,b.jpg,c.jpg,d.jpg,e.jpg")
}

// decade has a photo for each of 2,000 days from 2015 to 2025, and 600 more on one day of 2020.
func decade() map[string]string {
	files := map[string]string{}
	photo := testphoto.JPEG(64, 48)
	for i := range 2000 {
		taken := time.Date(2025, 12, 31-2*i, 12, 0, 0, 0, time.UTC)
		files[taken.Format("2006/20060102.jpg")] = string(testphoto.TakenAt(photo, taken))
	}
	for i := range 600 {
		taken := time.Date(2020, 6, 30, 11, -i, 0, 0, time.UTC)
		files[fmt.Sprintf("wedding/%03d.jpg", i)] = string(testphoto.TakenAt(photo, taken))
	}
	return files
}

// screenIsLoaded is a JavaScript function that tells whether there are tiles, and all have their photos' names.
const screenIsLoaded = `(() => Boolean(document.querySelector(".photo-grid li")) && !document.querySelector(".photo-grid li > .picture"))`

func (b *browser) seeMonth(month string) {
	b.t.Helper()
	b.until("the month "+month, `(want) => {
		const month = document.querySelector(".scrubber")?.ariaValueText;
		return (month?.endsWith(want) && `+screenIsLoaded+`()) || month;
	}`, month)
}

func (b *browser) seeMonthAtHandle(month string) {
	b.t.Helper()
	b.until(month+" at the handle", `(month) => document.querySelector(".scrubber").innerText.includes(month)`, month)
}

// heapAfterScrolling visits a part of the page, given in percent. It returns the bytes that scripts still use then.
func (b *browser) heapAfterScrolling(from, to int) int {
	b.t.Helper()
	for percent := from; percent <= to; percent++ {
		tiles := b.call(`async (percent) => {
			scrollTo(0, document.body.scrollHeight * percent / 100);
			do await new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
			while (!`+screenIsLoaded+`());
			return document.querySelectorAll(".photo-grid *").length;
		}`, percent)
		if elements := decode[int](b.t, tiles); elements > 1500 {
			b.t.Fatalf("the grid has %d elements at %d%%", elements, percent)
		}
	}
	_, err := chromedp.Call(b.ctx, heapprofiler.CollectGarbage, struct{}{})
	must(b.t, err)
	return decode[int](b.t, b.call(`() => performance.memory.usedJSHeapSize`))
}

// seeTileAt waits until a tile is so many pixels from the top of the window.
func (b *browser) seeTileAt(name, top string) {
	b.t.Helper()
	b.until(name+" at "+top, `(name, want) => {
		const top = `+findControl+`(name)?.getBoundingClientRect().top;
		return Math.abs(top - want) < 3 || top;
	}`, name, top)
}

func TestBrowserGalleryOfADecade(t *testing.T) {
	ctx := testContext(t, 15*time.Minute)
	b := newBrowser(t, ctx, chromedp.Flag("enable-precise-memory-info", true))
	a := appTest{b, newLinkOwner(t, ctx, decade()).node, 1280}
	a.signIn(a.node)
	a.goTo("Photos")
	a.seeMonth("December 2025")
	a.until("all photos", `() => !document.querySelector(".gallery .spinner")`)

	half := a.heapAfterScrolling(0, 60)
	all := a.heapAfterScrolling(61, 100)
	t.Logf("the heap has %d bytes, and then %d", half, all)
	if all > half+500_000 {
		t.Errorf("scrolling on made the heap grow from %d to %d bytes", half, all)
	}

	a.call(`() => document.querySelector(".scrubber").focus()`)
	a.call(`() => performance.clearResourceTimings()`)
	a.do(chromedp.KeyEvent(kb.Home))
	a.seeMonth("December 2025")
	a.seeMonthAtHandle("December 2025")
	a.until("a request for the newest photos, which were forgotten",
		`() => performance.getEntriesByType("resource").some(({name}) => name.endsWith("photos/list"))`)
	for year := 2024; year >= 2020; year-- {
		a.do(chromedp.KeyEvent(kb.PageDown))
		a.seeMonth(fmt.Sprint("December ", year))
	}
	for month := time.November; month >= time.June; month-- {
		a.do(chromedp.KeyEvent(kb.ArrowDown))
		a.seeMonth(month.String() + " 2020")
	}
	a.click("Select Tue, Jun 30, 2020")
	a.see("601 selected")
	a.click("Clear")
	a.keepsPlaceInWedding()

	label := a.middleOf(`[...document.querySelectorAll(".scrubber .year")].find((e) => e.innerText === "2017")`)
	a.do(chromedp.MouseClickXY(label.X, label.Y+20))
	a.seeMonth("2017")
	a.auditGallery("gallery")

	a.useTouchScreen()
	handle := a.middleOf(`document.querySelector(".scrubber .handle")`)
	a.finger(fingerDown, handle)
	a.finger(fingerMove, point{handle.X, handle.Y - 50})
	a.finger(fingerMove, point{handle.X, 5})
	a.seeMonthAtHandle("December 2025")
	a.finger(fingerUp)
}

// keepsPlaceInWedding starts at the day with many photos, and checks that nothing takes the user from its middle.
func (a appTest) keepsPlaceInWedding() {
	a.call(`() => scrollBy(0, 9000)`)
	a.until("the middle of the day", `() => document.elementFromPoint(300, 1).closest("li > button")?.ariaLabel.length === 7`)
	name := a.call(`() => document.elementFromPoint(300, 1).closest("button").ariaLabel`)
	top := a.call(`(name) => `+findControl+`(name).getBoundingClientRect().top`, name)

	for batch := range 3 {
		before := a.call(`() => document.body.scrollHeight`)
		for i := range 10 {
			photo := photoTaken(a.t, fmt.Sprintf("2020-06-30 2%d:%02d:00", batch, i))
			writeFile(a.t, a.node, fmt.Sprintf("late/%d-%d.jpg", batch, i), []byte(photo))
		}
		a.until("new photos", `(before) => document.body.scrollHeight > before`, before)
		a.seeTileAt(name, top)
	}

	a.call(`(name) => `+findControl+`(name).click()`, name)
	a.seePhoto(name)
	a.call(`() => history.back()`)
	a.seeNoViewer()
	a.seeTileAt(name, top)

	a.goTo("Home")
	a.call(`() => history.back()`)
	a.seeTileAt(name, top)
}
