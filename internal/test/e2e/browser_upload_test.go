package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	cdpinput "github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// pickFromDisk chooses a real file, or a directory if the input takes those.
func (b *browser) pickFromDisk(input, path string) {
	b.t.Helper()
	b.do(chromedp.SetUploadFiles(chromedp.CSS(input), []string{path}))
}

// dropFromDisk drags a real file or directory onto the page, and drops it once highlight matches an element.
func (b *browser) dropFromDisk(path, highlight string) {
	b.t.Helper()
	data := &cdpinput.DragData{Items: []*cdpinput.DragDataItem{}, Files: []string{path}, DragOperationsMask: 1}
	drag := func(step cdpinput.DispatchDragEventType) {
		event := cdpinput.DispatchDragEventParams{Type: step, X: 200, Y: 300, Data: data}
		_, err := chromedp.Call(b.ctx, cdpinput.DispatchDragEvent, event)
		must(b.t, err)
	}
	drag("dragEnter")
	must(b.t, harness.Until(b.ctx, "the drop target", func() error {
		drag("dragOver")
		_, err := b.evaluate(`(selector) => document.querySelector(selector).tagName`, highlight)
		return err
	}))
	drag("drop")
}

// uploader makes a login that can write, and returns the address of its site.
func (o linkOwner) uploader() (login api.ShareInvitation, site string) {
	o.t.Helper()
	created := lockstep(o.t, o.ctx, o.node, 0, "share", "add", "--json", folderName, "anna", "--webdav", "--write")
	must(o.t, json.Unmarshal([]byte(created.Stdout), &login))
	address, err := url.Parse(login.URL)
	must(o.t, err)
	return login, address.Host
}

func (b *browser) openFolderAs(login api.ShareInvitation, site string) {
	b.t.Helper()
	b.do(chromedp.Navigate("http://" + site + "/#/folders/" + folderName + "/files"))
	b.click("I have a password")
	b.fill("User", login.User)
	b.fill("Password", login.Password)
	b.click("Sign in")
	b.see("Upload")
}

func TestBrowserUploadsDirectories(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, map[string]string{"inbox/mine.txt": "mine"})
	trip := filepath.Join(t.TempDir(), "trip")
	taken := time.Date(2019, 7, 1, 12, 0, 0, 0, time.UTC)
	must(t, os.MkdirAll(filepath.Join(trip, "day 1", "empty"), 0o755))
	for _, name := range []string{"plan.txt", "day 1/Müller 100%.txt", "day 1/b.txt", ".DS_Store"} {
		must(t, os.WriteFile(filepath.Join(trip, name), []byte(name), 0o644))
		must(t, os.Chtimes(filepath.Join(trip, name), taken, taken))
	}
	expectTrip := func(root string) {
		t.Helper()
		b.see("Uploaded 3 files")
		b.seeNo("failed")
		lockstep(t, ctx, owner.node, 0, "wait")
		waitContent(t, ctx, treePath(owner.node, root+"/day 1/Müller 100%.txt"), "day 1/Müller 100%.txt")
		_, err := os.ReadDir(treePath(owner.node, root+"/day 1/empty"))
		must(t, err)
		info, err := os.Stat(treePath(owner.node, root+"/plan.txt"))
		must(t, err)
		if !info.ModTime().Equal(taken) {
			t.Errorf("%s/plan.txt has the time %v", root, info.ModTime())
		}
	}

	b.signIn(owner.node)
	b.click(folderName)
	b.see("inbox")
	b.dropFromDisk(trip, ".drop-target")
	expectTrip("trip")

	b.do(chromedp.EmulateViewport(375, 800))
	b.click("Upload", "A folder")
	b.pickFromDisk("input[webkitdirectory]", trip)
	b.see("These 3 names are already in use")
	b.audit("upload-names")
	b.click("Keep both")
	waitContent(t, ctx, treePath(owner.node, "trip/plan (2).txt"), "plan.txt")
	b.chooseFiles(map[string]string{"Thumbs.db": "ignored"})
	b.see("1 upload failed")
	b.audit("upload-failed")
	b.click("Done", "Upload", "About photo backup")
	b.see("cannot back up photos in the background")
	b.audit("upload-backup")

	b.do(chromedp.EmulateViewport(375, 800), chromedp.Navigate(owner.link("inbox", "--upload-only").URL))
	b.see("Send a folder")
	b.dropFromDisk(trip, ".dropzone.over")
	expectTrip("inbox/trip")
	b.pickFromDisk("input[webkitdirectory]", trip)
	waitContent(t, ctx, treePath(owner.node, "inbox/trip/plan (2).txt"), "plan.txt")
}

// Android shares by posting a form. Any site can do the same, which is how this test does it.
func TestBrowserShareTarget(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, map[string]string{"trip/plan.txt": "plan"})
	login, site := owner.uploader()
	b.do(chromedp.EmulateViewport(375, 800))
	b.openFolderAs(login, site)
	b.until("the service worker",
		`async () => (await navigator.serviceWorker.getRegistrations())[0]?.active?.state === "activated"`)
	form := b.call(`async () => {
		const response = await fetch(document.querySelector("link[rel=manifest]").href);
		const {action, method, enctype, params} = (await response.json()).share_target;
		return "<html><form action='" + new URL(action, response.url) + "' method=" + method + " enctype=" + enctype +
			"><input type=file multiple name=" + params.files[0].name + "></form>";
	}`)
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, form) }))
	defer other.Close()
	share := func(files map[string]string) {
		b.do(chromedp.Navigate(other.URL))
		b.chooseFiles(files)
		b.call(`() => void setTimeout(() => document.forms[0].submit())`)
		b.see("Choose where to put")
	}

	share(map[string]string{"unwanted.txt": "unwanted"})
	b.click("Cancel")
	share(map[string]string{"photo.jpg": "photo", "../.envrc": "hidden"})
	b.audit("upload-shared")
	b.click("trip", "Upload to trip")
	b.see("Uploaded 2 files")
	waitContent(t, ctx, treePath(owner.node, "trip/photo.jpg"), "photo")
	waitContent(t, ctx, treePath(owner.node, "trip/_.envrc"), "hidden")
	for _, path := range []string{"unwanted.txt", "trip/unwanted.txt"} {
		if _, err := os.Stat(treePath(owner.node, path)); err == nil {
			t.Errorf("%s was uploaded without consent", path)
		}
	}

	b.do(chromedp.Navigate(owner.link("trip").URL))
	if b.call(`async () => navigator.serviceWorker.controller ?? (await caches.keys()).length`) != "0" {
		t.Error("the service worker controls the page of a link, or has a cache")
	}
}

// rationedProxy breaks all connections once clients have sent more than its limit, until that is raised.
type rationedProxy struct {
	address     string
	sent, limit atomic.Int64
}

func newRationedProxy(t *testing.T, target string, limit int64) *rationedProxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	p := &rationedProxy{address: listener.Addr().String()}
	p.limit.Store(limit)
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.forward(client, target)
		}
	}()
	return p
}

func (p *rationedProxy) forward(client net.Conn, target string) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		defer client.Close()
		_, _ = io.Copy(client, server)
	}()
	_, _ = io.Copy(io.MultiWriter(p, server), client)
}

func (p *rationedProxy) Write(data []byte) (int, error) {
	if p.sent.Load() > p.limit.Load() {
		return 0, net.ErrClosed
	}
	p.sent.Add(int64(len(data)))
	return len(data), nil
}

// noiseFile writes a file that cannot be compressed or deduplicated, and returns its path.
func noiseFile(t *testing.T, size int64) string {
	file, err := os.Create(filepath.Join(t.TempDir(), "film.bin"))
	must(t, err)
	defer file.Close()
	_, err = io.CopyN(file, rand.NewChaCha8([32]byte{}), size)
	must(t, err)
	return file.Name()
}

// wantResumed checks that a file has arrived whole, and that no more than the data in flight was sent twice.
func (o linkOwner) wantResumed(proxy *rationedProxy, source, path string) {
	o.t.Helper()
	lockstep(o.t, o.ctx, o.node, 0, "wait")
	digest := func(path string) (sum string, size int64) {
		file, err := os.Open(path)
		must(o.t, err)
		defer file.Close()
		hash := sha256.New()
		size, err = io.Copy(hash, file)
		must(o.t, err)
		return string(hash.Sum(nil)), size
	}
	want, size := digest(source)
	if got, _ := digest(treePath(o.node, path)); got != want {
		o.t.Errorf("%s has the wrong content", path)
	}
	o.t.Logf("sent %d bytes for a file of %d", proxy.sent.Load(), size)
	if proxy.sent.Load() > size+size/5 {
		o.t.Error("the upload has started over")
	}
}

// awaitUpload is like see, but waits for as long as the test may run.
func (b *browser) awaitUpload(text string) {
	b.t.Helper()
	must(b.t, harness.Until(b.ctx, text, func() error {
		_, err := b.evaluate(`(text) => {
			if (!document.body.innerText.includes(text)) throw new Error(document.body.innerText);
		}`, text)
		return err
	}))
}

func TestBrowserUploadIsCutTwice(t *testing.T) { testUploadIsCutTwice(t, 80<<20, 1280) }

func TestBrowserGigabyteIsCutTwice(t *testing.T) {
	testutil.SkipUnlessLong(t)
	testUploadIsCutTwice(t, 1<<30, 375)
}

func testUploadIsCutTwice(t *testing.T, size, width int64) {
	ctx := testContext(t, 15*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, map[string]string{"trip/plan.txt": "plan"})
	film := noiseFile(t, size)
	login, site := owner.uploader()
	proxy := newRationedProxy(t, site, size/3)
	b.do(chromedp.EmulateViewport(width, 800))
	b.openFolderAs(login, proxy.address)
	b.pickFromDisk("input[type=file]", film)
	awaitCut := func() {
		must(t, harness.Until(ctx, "the cut", func() error {
			if sent := proxy.sent.Load(); sent <= proxy.limit.Load() {
				return fmt.Errorf("%d bytes are sent", sent)
			}
			return nil
		}))
		b.see("The connection was lost")
	}
	awaitCut()
	b.audit("upload-waiting")
	proxy.limit.Store(2 * size / 3)
	b.click("Home")

	// During the second cut, the daemon also restarts.
	awaitCut()
	must(t, owner.node.Stop(ctx))
	must(t, owner.node.Start(ctx))
	proxy.limit.Store(10 * size)
	b.awaitUpload("Uploaded 1 file")
	owner.wantResumed(proxy, film, "film.bin")
}

func TestBrowserUploadLinkResumesInNewPage(t *testing.T) {
	const size = 60 << 20
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, map[string]string{"inbox/mine.txt": "mine"})
	film := noiseFile(t, size)
	link, err := url.Parse(owner.link("inbox", "--upload-only", "--quota", "100MiB").URL)
	must(t, err)
	proxy := newRationedProxy(t, link.Host, size/2)
	link.Host = proxy.address
	choose := func() {
		b.do(chromedp.Navigate(link.String()))
		b.see("Send a folder")
		b.pickFromDisk("input[type=file]", film)
	}
	choose()
	b.see("The connection was lost")
	b.chooseFiles(map[string]string{"mistake.txt": "mistake"})
	b.auditLink("upload-link")
	b.click("Cancel mistake.txt")
	b.seeNo("mistake.txt")

	b.do(chromedp.Navigate("about:blank"))
	proxy.limit.Store(10 * size)
	choose()
	b.awaitUpload("Arrived")
	owner.wantResumed(proxy, film, "inbox/film.bin")
}

func TestBrowserUploadContinuesAfterReloadAndRename(t *testing.T) {
	const size = 40 << 20
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, map[string]string{"trip/plan.txt": "plan"})
	film := noiseFile(t, size)
	login, site := owner.uploader()
	proxy := newRationedProxy(t, site, size/2)
	b.do(chromedp.EmulateViewport(375, 800))
	b.openFolderAs(login, proxy.address)
	b.click("trip")
	b.see("plan.txt")
	b.pickFromDisk("input[type=file]", film)
	b.see("The connection was lost")

	b.do(chromedp.Navigate("about:blank"))
	must(t, os.Rename(treePath(owner.node, "trip"), treePath(owner.node, "rome")))
	lockstep(t, ctx, owner.node, 0, "wait")
	proxy.limit.Store(10 * size)
	b.do(chromedp.Navigate("http://" + proxy.address + "/"))
	b.see("1 upload was interrupted")
	b.audit("upload-interrupted")
	b.pickFromDisk(".upload-tray input", noiseFile(t, 10))
	b.see("That is not the same file")
	b.pickFromDisk(".upload-tray input", film)
	b.awaitUpload("Uploaded 1 file")
	owner.wantResumed(proxy, film, "rome/film.bin")

	b.chooseFiles(map[string]string{strings.Repeat("x", 300): "too long", "fine.txt": "fine"})
	b.see("1 upload failed")
	waitContent(t, ctx, treePath(owner.node, "fine.txt"), "fine")
}

// seeUncovered waits until a tap in the middle of each named control would reach it.
func (b *browser) seeUncovered(names ...string) {
	b.t.Helper()
	for _, name := range names {
		b.until("nothing to cover "+name, `(name) => {
			const control = `+findControl+`(name);
			if (!control) return false;
			const {x, y, width, height} = control.getBoundingClientRect();
			return control.contains(document.elementFromPoint(x + width / 2, y + height / 2));
		}`, name)
	}
}

func TestBrowserOverlaysLeaveControlsFreeOnPhone(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, map[string]string{"a.txt": "a", "b.txt": "b", "c.txt": "c"})
	b.do(chromedp.EmulateViewport(375, 800))
	b.signIn(owner.node)
	b.click(folderName)
	deleteFile := func(name string) {
		t.Helper()
		b.click("Actions for "+name, "Delete", "Delete")
		b.see("Deleted " + name)
	}

	deleteFile("a.txt")
	b.click("Actions for c.txt", "Select")
	b.see("1 selected")
	b.seeUncovered("Menu", "Undo", "Download selected")
	b.click("Menu")
	b.seeUncovered("Home", "Search")
	b.click("Menu", "Clear")

	// An upload that fails keeps the tray open.
	b.chooseFiles(map[string]string{"Thumbs.db": "ignored"})
	b.see("1 upload failed")
	b.seeNo("Deleted a.txt")

	deleteFile("b.txt")
	b.seeUncovered("Menu", "Undo", "Done", "Try again")

	// On a short screen, the bar of a selection is where the tray is.
	b.do(chromedp.EmulateViewport(375, 450))
	b.click("Actions for c.txt", "Select")
	b.seeUncovered("Menu", "Clear", "Download selected")
}

func TestBrowserDeletesUnfinishedUploads(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, map[string]string{"plan.txt": "plan"})
	b.signIn(owner.node)
	b.click(folderName)
	b.until("half of an upload", `async (folder) => {
		const response = await fetch("/api/v1/uploads/", {method: "POST", body: "start", headers: {
			"Authorization": "Bearer " + localStorage.getItem("lockstep-token:/"),
			"Content-Type": "application/offset+octet-stream",
			"Tus-Resumable": "1.0.0",
			"Upload-Length": "10",
			"Upload-Metadata": "folder " + btoa(folder) + ",path " + btoa("film"),
		}});
		return response.ok;
	}`, folderName)

	b.click("Space")
	b.see("Unfinished uploads to all folders take 5 B")
	b.see("1 file, kept until")
	b.audit("unfinished-uploads")
	b.click("Delete unfinished uploads: This machine's web interface")
	b.see("Freed 5 B")
	b.seeNo("Unfinished uploads")
}
