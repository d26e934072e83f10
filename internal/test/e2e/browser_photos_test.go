package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
)

// album returns photos whose dates are not in the order of their names. The HEIC files were made with heif-enc from
// a testphoto of 640 by 480 pixels that was taken in 2002. One has a thumbnail that is 160 pixels wide. It skips the test
// without vips, which makes their previews.
func album(t *testing.T) map[string]string {
	requirePrograms(t, "vips")
	takenIn := func(year int) string {
		return string(testphoto.TakenAt(testphoto.JPEG(2000, 1500), time.Date(year, 6, 1, 12, 0, 0, 0, time.UTC)))
	}
	fixture := func(name string) string {
		data, err := os.ReadFile(filepath.Join("testdata/photos", name))
		must(t, err)
		return string(data)
	}
	return map[string]string{
		"trip/a.jpg": takenIn(2003), "trip/b.jpg": takenIn(2001),
		"trip/c.heic": fixture("with-thumbnail.heic"), "trip/d.HEIC": fixture("plain.heic"),
		"trip/e<img src=x>.heic": scriptPage,
	}
}

// shownPhoto is a JavaScript expression for the viewer's image in the middle of the screen.
const shownPhoto = `document.elementFromPoint(innerWidth / 2, innerHeight / 2).closest(".pswp__img")`

// seePhoto waits until the viewer has come to rest on a photo.
func (b *browser) seePhoto(name string) {
	b.t.Helper()
	b.see(name + " ·")
	b.until("the photo "+name, `(name) => {
		const photo = `+shownPhoto+`;
		const {left, right} = photo?.getBoundingClientRect() ?? {};
		return photo?.alt === name && photo.naturalWidth > 0 && Math.abs(left + right - innerWidth) < 3;
	}`, name)
}

func (b *browser) seeNoViewer() {
	b.t.Helper()
	b.until("no viewer", `() => !document.querySelector(".viewer")`)
}

// swipeLeft drags a finger across a screen of the given width.
func (b *browser) swipeLeft(width int64) {
	b.t.Helper()
	touch := func(event input.DispatchTouchEventParams) {
		_, err := chromedp.Call(b.ctx, input.DispatchTouchEvent, event)
		must(b.t, err)
		b.call(`() => new Promise(requestAnimationFrame)`)
	}
	at := func(percent int64) []*input.TouchPoint {
		return []*input.TouchPoint{{X: float64(width * percent / 100), Y: 300}}
	}
	touch(input.DispatchTouchEventParams{Type: "touchStart", TouchPoints: at(95)})
	for percent := int64(85); percent > 0; percent -= 10 {
		touch(input.DispatchTouchEventParams{Type: "touchMove", TouchPoints: at(percent)})
	}
	touch(input.DispatchTouchEventParams{Type: "touchEnd", TouchPoints: []*input.TouchPoint{}})
}

func (b *browser) openPhoto(name string) {
	b.t.Helper()
	b.openTile(name)
	b.seePhoto(name)
}

func (b *browser) openTile(name string) {
	b.t.Helper()
	b.until("the tile "+name, `(name) => {
		const tile = `+findControl+`(name);
		if (!tile?.matches("button, [aria-haspopup]")) return false;
		tile.focus();
		tile.click();
		return true;
	}`, name)
}

// tourAlbum starts at the album's grid, ordered by the date taken, and ends on the page of one photo.
func (b *browser) tourAlbum(name string, files map[string]string) {
	b.until("the order of the dates", `() => /b.jpg.*c.heic.*d.HEIC.*a.jpg.*e<img/s.test(document.body.innerText)`)
	b.until("thumbnails", `() => {
		const widths = [...document.querySelectorAll(".photos img")].map((img) => img.naturalWidth).join();
		return widths.startsWith("400,400,400,400") || widths;
	}`)
	b.audit(name + "-grid")
	for _, width := range []int64{375, 1280} {
		b.do(chromedp.EmulateViewport(width, 800))
		b.openPhoto("b.jpg")
		b.see("Jun 1, 2001, 12:00")
		b.see("1 of 5")
		b.swipeLeft(width)
		b.seePhoto("c.heic")
		b.click("Next", "Next")
		b.seePhoto("a.jpg")
		b.do(chromedp.KeyEvent("z"))
		b.until("a zoomed photo", `() => `+shownPhoto+`.getBoundingClientRect().width > innerWidth`)
		b.do(chromedp.KeyEvent(kb.ArrowRight))
		b.see("e<img src=x>.heic ·")
		b.see("the server has no preview of it. Download it to open it.")
		b.call(`() => history.back()`)
		b.seeNoViewer()
		b.until("the focus on the tile", `() => document.activeElement.innerText.trim() === "b.jpg"`)
	}

	// Closing it in another way leaves no step for Back.
	const position = `() => navigation.currentEntry.index`
	before := b.call(position)
	b.openPhoto("a.jpg")
	b.do(chromedp.KeyEvent(kb.Escape))
	b.seeNoViewer()
	if after := b.call(position); after != before {
		b.t.Errorf("the history is at %s, and was at %s", after, before)
	}

	b.openPhoto("c.heic")
	b.audit(name + "-viewer")
	b.click("Download")
	waitContent(b.t, b.ctx, filepath.Join(b.downloads, "c.heic"), files["trip/c.heic"])
	b.click("Details")
	b.until("the photo's page", `() => document.querySelector("figure img, img.preview")?.naturalWidth === 640`)
}

func TestBrowserPhotos(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	files := album(t)
	b.signIn(newLinkOwner(t, ctx, files).node)
	b.call(`(folder) => location.hash = "#/folders/" + folder + "/files/trip"`, folderName)
	b.fill("Sort by", "-taken")
	b.until("the newest first", `() => /e<img.*a.jpg.*c.heic.*b.jpg/s.test(document.body.innerText)`)
	b.fill("Sort by", "taken")
	b.tourAlbum("album", files)
}

func TestBrowserLinkPhotos(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	files := album(t)
	for i := range 122 {
		taken := time.Date(2020, 6, 1, 12, -i, 0, 0, time.UTC)
		files[fmt.Sprintf("trip/many/%03d.jpg", i)] = string(testphoto.TakenAt(testphoto.JPEG(64, 48), taken))
	}
	link := newLinkOwner(t, ctx, files).link("trip")
	b.do(chromedp.Navigate(link.URL))
	b.follow("By date taken", "a.jpg")
	b.tourAlbum("link-album", files)

	// The viewer goes on to the next page, in the same order.
	b.follow("trip", "many")
	b.follow("many", "000.jpg")
	b.follow("By date taken", "121.jpg")
	b.seeNo("001.jpg")
	b.openPhoto("002.jpg")
	b.click("Next")
	b.seePhoto("001.jpg")
	b.see("121 of 122")
}

// A login's listings have no revisions.
func TestBrowserLoginPhotos(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	files := album(t)
	b.openFolderAs(newLinkOwner(t, ctx, files).uploader())
	b.click("trip")
	b.see("a.jpg")
	b.fill("Sort by", "taken")
	b.tourAlbum("login-album", files)
}
