package e2e

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// watchRequests is a JavaScript function that records the most thumbnail requests in flight, and
// the revisions of the costly listings.
const watchRequests = `() => {
	const original = fetch;
	let inFlight = 0;
	window.work = {thumbnails: 0, costly: new Set()};
	window.fetch = async (url, options) => {
		// The viewer's large pictures come from the same address. They are what the user is waiting for.
		const isThumbnail = url.endsWith("/thumbnail") && !JSON.parse(options.body).large;
		if (isThumbnail) work.thumbnails = Math.max(work.thumbnails, ++inFlight);
		try {
			const response = await original(url, options);
			const page = url.endsWith("/browse") && await response.clone().json();
			if (page.costly) work.costly.add(page.revision);
			return response;
		} finally {
			if (isThumbnail) inFlight--;
		}
	};
}`

// A large directory and a large photo grid cost the browser one page, and the daemon one reading.
// The times are logged, not checked.
func TestBrowserLargeDirectories(t *testing.T) {
	files := scaleLong(10_100, 100_000)
	photos := scaleLong(1100, 5000)
	ctx := testContext(t, 30*time.Minute)
	b := newBrowser(t, ctx)
	c := newCluster(t)
	n, err := c.Add(ctx, "desktop")
	must(t, err)
	for i := range files {
		writeFile(t, n, fmt.Sprintf("many/%06d.txt", i), nil)
	}
	picture := image.NewGray(image.Rect(0, 0, 640, 480))
	for i := range picture.Pix {
		picture.SetGray(i%640, i/640, color.Gray{Y: uint8(i % 640 / 3)})
	}
	var photo bytes.Buffer
	must(t, jpeg.Encode(&photo, picture, nil))
	for i := range photos {
		// The trailer makes each file distinct, so that it needs a thumbnail of its own.
		writeFile(t, n, fmt.Sprintf("photos/IMG_%04d.jpg", i), fmt.Appendf(bytes.Clone(photo.Bytes()), "%d", i))
	}
	must(t, c.Share(ctx, folderName))
	save := func(path string) {
		writeFile(t, n, path, []byte("new"))
		lockstep(t, ctx, n, 0, "wait", "--timeout", "20m")
	}
	save("ready.txt")
	b.signIn(n)
	b.call(watchRequests)
	measure := func(what, control, text string) {
		t.Helper()
		start := time.Now()
		if control != "" {
			b.click(control)
		}
		b.see(text)
		t.Logf("%s: %v", what, time.Since(start).Round(time.Millisecond))
		b.until("a small page", `() => document.querySelectorAll("*").length < 3000 || document.querySelectorAll("*").length`)
	}
	expectCostly := func(want string) {
		t.Helper()
		if got := b.call(`() => work.costly.size`); got != want {
			t.Errorf("a directory was read whole at %s revisions, want %s", got, want)
		}
	}

	b.click(folderName)
	b.see("ready.txt")
	measure("first page", "many", "000099.txt")
	measure("second page", "Next", "000199.txt")
	expectCostly("1")

	last := fmt.Sprintf("%06d.txt", files-1)
	b.fill("Sort by", "-name")
	measure("sorting", "", last)
	save("many/zebra.txt")
	measure("second sorted page", "Next", fmt.Sprintf("%06d.txt", files-101))
	b.click("Previous")
	b.see(last)
	expectCostly("1")
	measure("sorting again", "Refresh", "zebra.txt")
	b.audit("large-sorted")

	b.click("Files")
	b.see("ready.txt")
	measure("first page of the grid", "photos", "IMG_0099.jpg")
	start := time.Now()
	b.until("thumbnails", `() => [...document.querySelectorAll(".photos img")].filter((img) => img.naturalWidth).length >= 18`)
	t.Logf("a screen of thumbnails: %v", time.Since(start).Round(time.Millisecond))
	b.audit("large-grid")
	b.call(`() => document.querySelector(".photos li:last-child").scrollIntoView()`)
	b.until("the last thumbnail", `() => !!document.querySelector(".photos li:last-child img")`)
	measure("second page of the grid", "Next", "IMG_0199.jpg")

	// The viewer crosses pages in both directions.
	measure("viewer", "IMG_0100.jpg", "IMG_0100.jpg ·")
	b.seePhoto("IMG_0100.jpg")
	b.do(chromedp.KeyEvent(kb.ArrowLeft))
	b.see("IMG_0099.jpg ·")
	measure("next photo, on another page", "Next", "IMG_0100.jpg ·")
	b.click("Close")
	b.seeNoViewer()

	start = time.Now()
	for page := 2; page < photos/100; page++ {
		b.click("Next")
		b.see(fmt.Sprintf("IMG_%04d.jpg", page*100+99))
	}
	t.Logf("the other %d pages of the grid: %v", photos/100-2, time.Since(start).Round(time.Millisecond))
	measure("at the end", "", fmt.Sprintf("Page %d", photos/100))
	save("photos/zebra.txt") // A directory of this size still follows changes.
	measure("refresh after a revision", "", fmt.Sprintf("of %d", photos/100+1))
	expectCostly("2")
	if got := b.call(`() => work.thumbnails`); !slices.Contains([]string{"1", "2", "3", "4"}, got) {
		t.Errorf("%s thumbnail requests were in flight at once", got)
	}
}
