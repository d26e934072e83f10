package e2e

import (
	"fmt"
	"image/jpeg"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
)

// cameraRoll returns photos and videos that can be viewed without vips and ffmpeg, and some that are damaged.
func cameraRoll(t *testing.T) map[string]string {
	// Clocks in Berlin skipped this hour.
	taken := time.Date(2026, 3, 29, 2, 30, 0, 0, time.UTC)
	photo := string(testphoto.TakenAt(testphoto.JPEG(3000, 2000), taken))
	const gif = "GIF89a\x01\x00\x01\x00\x80\x00\x00\xff\x00\x00\x00\x00\x00,\x00\x00\x00\x00\x01\x00\x01\x00\x00\x02\x02D\x01\x00;"
	return map[string]string{
		"roll/a.jpg":  photo + strings.Repeat("\x00", 1<<20),
		"roll/b.webm": previewSample(t, "film.webm"),
		"roll/c.mp4":  "no film",
		"roll/d.gif":  gif,
		"roll/e.jpg":  photo + strings.Repeat("\x00", 32<<20),
		"roll/f.nef":  "no photo",
		"roll/g.heic": "no photo",
	}
}

func (b *browser) seePhotoWidth(want int) {
	b.t.Helper()
	b.until(fmt.Sprint("a photo of width ", want), `(want) => `+shownPhoto+`?.naturalWidth === want`, want)
}

// tapPlay taps the middle of the screen, once the viewer has come to rest on a video. A browser plays nothing for a
// click that a script makes.
func (b *browser) tapPlay(name string) {
	b.t.Helper()
	b.see(name + " ·")
	b.until("the button for "+name, `(name) => {
		const button = document.elementFromPoint(innerWidth / 2, innerHeight / 2).closest(".viewer-play");
		return button?.previousSibling.ariaLabel === name && Math.abs(button.getBoundingClientRect().left) < 1;
	}`, name)
	b.do(chromedp.MouseClickXY(187, 400))
}

// tourCameraRoll starts at the grid of a cameraRoll.
func (b *browser) tourCameraRoll(name string) {
	_, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Europe/Berlin"})
	must(b.t, err)
	b.do(chromedp.EmulateViewport(375, 800, chromedp.EmulateTouch))
	b.openPhoto("a.jpg")
	b.see("Mar 29, 2026, 2:30")
	b.do(chromedp.EmulateViewport(340, 800, chromedp.EmulateTouch)) // Narrower, because this album's count is short.
	b.until("a bar with only two lines", `() => innerWidth === 340 && document.querySelector(".viewer-bar [role=status]").offsetHeight < 45`)
	b.do(chromedp.EmulateViewport(375, 800, chromedp.EmulateTouch))
	b.seePhotoWidth(1920)
	b.until("the next slide", `() => !!document.querySelector(".viewer video")`)
	const originals = `() => performance.getEntriesByType("resource").filter((e) => /\?view|\/content\//.test(e.name)).length`
	if got := b.call(originals); got != "0" {
		b.t.Errorf("%s originals were loaded before anyone zoomed or played", got)
	}
	b.do(chromedp.KeyEvent("z"))
	b.seePhotoWidth(3000)
	b.until("the zoom to stay", `() => `+shownPhoto+`.getBoundingClientRect().width > 2 * innerWidth`)
	b.do(chromedp.KeyEvent("z"))
	b.until("the whole photo", `() => `+shownPhoto+`.getBoundingClientRect().width === innerWidth`)

	b.swipeLeft(375)
	b.tapPlay("b.webm")
	b.until("a video that plays", `() => {
		window.film = document.querySelector("video[aria-label='b.webm']");
		film.loop = true;
		return film.controls && film.currentTime > 0 && !film.paused;
	}`)
	b.swipeLeft(375)
	b.until("a video that has stopped", `() => film.paused`)
	b.tapPlay("c.mp4")
	b.see("This browser cannot play the video. Download it to open it.")

	b.click("Next")
	b.seePhoto("d.gif")
	b.until("the GIF itself", `() => /\?view|\/content\//.test(`+shownPhoto+`.src)`)
	b.click("Next")
	b.seePhoto("e.jpg")
	b.seePhotoWidth(1920)
	b.click("Next")
	b.see("f.nef ·")
	b.see("This browser cannot show this kind of photo")
	b.click("Close")
	b.seeNoViewer()

	b.openTile("b.webm")
	b.until("the button to play", `() => !!document.querySelector(".viewer-play")`)
	b.audit(name + "-video")
	b.click("Close")
	b.seeNoViewer()
}

// checkPhotoPages opens the pages of some photos of a cameraRoll. Their addresses start with prefix.
func (b *browser) checkPhotoPages(prefix string) {
	for name, width := range map[string]int{"a.jpg": 1920, "e.jpg": 1920, "d.gif": 1} {
		b.load(prefix + name)
		b.until("the picture of "+name, `(want) => document.querySelector("figure img, img.preview")?.naturalWidth === want`, width)
	}
	for _, name := range []string{"f.nef", "g.heic"} {
		b.load(prefix + name)
		b.see("to open it")
	}
	b.see("This browser cannot show this kind of photo")
}

func TestBrowserViewer(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, cameraRoll(t))
	address := b.signIn(owner.node)
	b.load(address + "#/folders/" + folderName + "/files/roll")
	b.tourCameraRoll("roll")
	b.checkPhotoPages(address + viewRoute + "roll/")

	link := owner.link("roll").URL
	b.load(link)
	b.tourCameraRoll("link-roll")
	b.checkPhotoPages(link)
}

func TestBrowserVideoPictures(t *testing.T) {
	requirePrograms(t, "ffmpeg")
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	files := map[string]string{"roll/film.webm": previewSample(t, "film.webm")}
	owner := newLinkOwner(t, ctx, files)
	address := b.signIn(owner.node)
	b.load(address + "#/search?q=film")
	b.seeColor(".file-row img", 0.5, "#f00")
	for _, grid := range []string{address + "#/folders/" + folderName + "/files/roll?view=grid", owner.link("roll").URL} {
		b.load(grid)
		b.seeColor(".photos img", 0.5, "#f00")
		b.openTile("film.webm")
		b.until("the video's picture", `() => !!document.querySelector(".viewer video")?.poster`)
	}
}

func TestBrowserPhotoDirectories(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	files := map[string]string{"Holiday pictures/notes/x.txt": "x", "Holiday pictures/notes/y.txt": "y"}
	for i := range 14 {
		files[fmt.Sprintf("Holiday pictures/photo-%02d.png", i)] = gradient(t, uint8(i*18))
	}
	address := b.signIn(newLinkOwner(t, ctx, files).node)
	directory := address + "#/folders/" + folderName + "/files/Holiday%20pictures"
	const seeThumbnails = `(selector) => [...document.querySelectorAll(selector)].filter((img) => img.naturalWidth).length >= 6`

	// Thumbnails that fail while the network is away are tried again.
	b.call(`() => {
		const send = fetch;
		window.failed = 0;
		window.isAway = true;
		window.fetch = (url, options) => {
			if (!isAway || !url.endsWith("/thumbnail")) return send(url, options);
			failed++;
			return send("http://unreachable.invalid/");
		};
	}`)
	b.call(`(address) => location.href = address`, directory)
	b.until("failures", `() => failed >= 14`)
	b.call(`() => isAway = false`)
	b.until("thumbnails", seeThumbnails, ".photos img")
	b.audit("photo-directory")

	b.do(chromedp.EmulateViewport(375, 667))
	b.until("photos near the top", `() => {
		const {top} = document.querySelector(".photos").getBoundingClientRect();
		return top < innerHeight / 3 || top;
	}`)
	b.do(chromedp.EmulateViewport(1280, 800))

	// A directory keeps its view and order, and does not pass them on.
	const isReversedList = `() => /photo-13.*photo-00/s.test(document.querySelector(".entries")?.innerText)`
	b.click("List")
	b.fill("Sort by", "-name")
	b.until("a reversed list", isReversedList)
	b.click("notes")
	b.until("the default order", `() => /x.txt.*y.txt/s.test(document.body.innerText)`)
	b.load(directory)
	b.until("a reversed list", isReversedList)
	b.fill("Sort by", "")
	b.until("the default order", `() => /photo-00.*photo-13/s.test(document.body.innerText)`)
	b.load(directory + "?view=grid")
	b.until("thumbnails", seeThumbnails, ".photos img")
	b.click("List")
	b.until("a list", `() => !!document.querySelector(".entries")`)

	b.load(address + "#/search?q=photo")
	b.until("thumbnails", seeThumbnails, ".file-row img")
	b.audit("photo-search")
}

// The pages of a link show pictures without script.
func TestLinkPictures(t *testing.T) {
	ctx := testContext(t, 5*time.Minute)
	link := newLinkOwner(t, ctx, cameraRoll(t)).link("roll").URL
	v := visitor{t}
	grid := v.get(link, 200).body
	for _, name := range []string{"a.jpg", "b.webm", "f.nef", "g.heic"} {
		if !strings.Contains(grid, `src="./`+name+`?thumbnail"`) {
			t.Errorf("the grid has no thumbnail of %s", name)
		}
	}
	for name, want := range map[string]string{"a.jpg": `src="?preview"`, "d.gif": `src="?view"`, "f.nef": "There is no preview"} {
		if !strings.Contains(v.get(link+name, 200).body, want) {
			t.Errorf("the page of %s lacks %s", name, want)
		}
	}
	config, err := jpeg.DecodeConfig(strings.NewReader(v.get(link+"a.jpg?preview", 200).body))
	if config.Width != 1920 {
		t.Errorf("the preview is %d pixels wide; error %v", config.Width, err)
	}
	v.get(link+"f.nef?preview", 422)
	if got := v.get(link+"f.nef?thumbnail", 200).header.Get("Cache-Control"); got != "no-store" {
		t.Errorf("a placeholder is sent with %q", got)
	}
	for name, want := range map[string]string{"a.jpg": "2026-03-29T02:30:00", "d.gif": ""} {
		if got := v.get(link+name+"?taken", 200).body; got != want {
			t.Errorf("%s was taken at %q, want %q", name, got, want)
		}
	}
}
