package e2e

import (
	"archive/zip"
	"encoding/base64"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

type changeResult struct {
	Revision      uint64
	Version, Name string
	Conflict      bool
}

func (w webAPI) change(status int, format string, args ...any) changeResult {
	w.t.Helper()
	return decode[changeResult](w.t, w.call(status, "change", `{"folder":"docs",`+fmt.Sprintf(format, args...)+"}"))
}

func (w webAPI) undoChange(c changeResult) {
	w.t.Helper()
	w.call(200, "undo", fmt.Sprintf(`{"target":{"folder":"docs"},"rev":{"kind":"number","number":%d}}`, c.Revision))
}

func (w webAPI) expectListing(dir, want string) {
	w.t.Helper()
	var paths []string
	page := w.call(200, "browse", fmt.Sprintf(`{"target":{"folder":"docs","rel":%q}}`, dir))
	for _, e := range decode[struct{ Items []api.ListEntry }](w.t, page).Items {
		paths = append(paths, e.Path)
	}
	if got := strings.Join(paths, " "); got != want {
		w.t.Errorf("%q has %q, want %q", dir, got, want)
	}
}

func (w webAPI) expectContent(path, want string) {
	w.t.Helper()
	if got, _ := w.do(200, "GET", w.link(path), ""); got != want {
		w.t.Errorf("%s has %q, want %q", path, got, want)
	}
}

// checkOrganizing makes and undoes each kind of change in a new directory, without ever waiting. It leaves
// "second" in dir/a.txt, and a conflict copy.
func (w webAPI) checkOrganizing(dir string) {
	a, b := dir+"/a.txt", dir+"/b.txt"
	w.undoChange(w.change(200, `"action":"mkdir","path":%q`, dir))
	w.change(200, `"action":"mkdir","path":%q`, dir)
	w.change(200, `"action":"save","path":%q,"text":"first"`, a)
	w.expectListing(dir, a)

	other := w.change(200, `"action":"save","path":%q,"text":"other"`, b)
	w.change(422, `"action":"save","path":%q,"text":"lost"`, a)
	w.change(422, `"action":"rename","from":%q,"path":%q`, b, a)
	w.change(422, `"action":"mkdir","path":%q`, a)
	w.undoChange(other)

	renamed := w.change(200, `"action":"rename","from":%q,"path":%q`, a, b)
	w.expectListing(dir, b)
	w.undoChange(renamed)
	w.undoChange(w.change(200, `"action":"remove","path":%q`, dir))
	w.expectListing(dir, a)

	open := func() string {
		return decode[changeResult](w.t, w.call(200, "link", fmt.Sprintf(`{"target":{"folder":"docs","rel":%q}}`, a))).Version
	}
	edit := func(base, text string) changeResult {
		return w.change(200, `"action":"save","path":%q,"base":%q,"text":%q`, a, base, text)
	}
	w.undoChange(edit(open(), "mistake"))
	w.expectContent(a, "first")

	base := open()
	won := edit(base, "second")
	lost := edit(base, "concurrent")
	again := edit(lost.Version, "continued")
	if won.Conflict || !lost.Conflict || lost.Revision == 0 || again.Name != lost.Name {
		w.t.Errorf("edits of one version gave %+v, %+v and %+v", won, lost, again)
	}
	w.expectContent(a, "second")
	w.expectContent(dir+"/"+lost.Name, "continued")
}

// forEachCaller runs a test as the administrator, a login and a device, each of which can write.
func (o linkOwner) forEachCaller(test func(t *testing.T, kind string, w webAPI)) {
	for kind, w := range map[string]webAPI{
		"admin":  loginWebAPI(o.t, o.ctx, o.node),
		"login":  o.siteLogin(folderName, "anna", "--write").webAPI,
		"device": o.siteDevice("phone", true).webAPI,
	} {
		o.t.Run(kind, func(t *testing.T) { test(t, kind, webAPI{t, w.UILogin}) })
	}
}

func TestFilesAPIOrganizes(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	newLinkOwner(t, testContext(t, 3*time.Minute), nil).forEachCaller(func(t *testing.T, kind string, w webAPI) {
		before := decode[struct{ Change string }](t, w.call(200, "session", "{}", `"kind":"`+kind, `"write":true`))
		w.checkOrganizing(kind)
		if decode[struct{ Change string }](t, w.call(200, "session", "{}")) == before {
			t.Error("the session shows no change")
		}
	})
}

func TestFilesAPIMovesBetweenFolders(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx, _, n, w := startWebAPI(t)
	lockstep(t, ctx, n, 0, "folder", "add", t.TempDir(), "--name", "family")
	film := strings.Repeat("0123456789", 500_000)
	writeFile(t, n, "film", []byte(film))
	writeFile(t, n, "other", []byte(film))
	lockstep(t, ctx, n, 0, "wait")

	const request = `{"action":"move","folder":"docs","items":[{"path":%q,"name":"film"}],"to":{"folder":"family"}}`
	moved := decode[changeResult](t, w.call(200, "arrange", fmt.Sprintf(request, "film")))
	w.call(200, "arrange", fmt.Sprintf(request, "other"), `"taken":["film"]`)
	w.expectListing("", "other")
	w.call(200, "browse", `{"target":{"folder":"family"}}`, `"size":5000000`)

	w.call(200, "undo", fmt.Sprintf(`{"target":{"folder":"family"},"rev":{"kind":"number","number":%d}}`, moved.Revision))
	w.expectContent("film", film)
	w.call(200, "browse", `{"target":{"folder":"family"}}`, `"total":0,`)
}

func TestFilesAPIOrganizesWithoutQuorum(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	for _, synced := range []bool{true, false} {
		t.Run(fmt.Sprint("synced=", synced), func(t *testing.T) {
			ctx := testContext(t, 3*time.Minute)
			c := startCluster(t, ctx, 2)
			desktop, laptop := c.Nodes[0], c.Nodes[1]
			w := loginWebAPI(t, ctx, laptop)
			if !synced {
				w.call(200, "folder/rm", `{"name":"docs"}`)
			}
			writeFile(t, desktop, "old.txt", []byte("old"))
			lockstep(t, ctx, desktop, 0, "wait")
			w.checkOrganizing("online")
			lockstep(t, ctx, laptop, 0, "wait")

			must(t, desktop.Stop(ctx))
			eventually(t, ctx, "the laptop to miss its leader", func() bool {
				return decode[api.Status](t, w.call(200, "status", "{}")).Cluster.Leader == ""
			})
			w.checkOrganizing("offline")
			w.undoChange(w.change(200, `"action":"remove","path":"old.txt"`))

			must(t, desktop.Start(ctx))
			lockstep(t, ctx, laptop, 0, "wait", "--linearizable")
			lockstep(t, ctx, desktop, 0, "wait")
			for path, want := range map[string]string{"offline/a.txt": "second", "old.txt": "old"} {
				if got, err := os.ReadFile(treePath(desktop, path)); string(got) != want {
					t.Errorf("%s has %q, with the error %v", path, got, err)
				}
			}
			w.call(200, "browse", `{"target":{"folder":"docs","rel":"offline"}}`, `"total":2,`)
		})
	}
}

func (w webAPI) zipLink(request string) string {
	w.t.Helper()
	return "/" + decode[struct{ URL string }](w.t, w.call(200, "zip-link", request)).URL
}

func (w webAPI) expectZip(request string, want map[string]string) {
	w.t.Helper()
	body, _ := w.do(200, "GET", w.zipLink(request), "")
	zipped, err := zip.NewReader(strings.NewReader(body), int64(len(body)))
	must(w.t, err)
	got := map[string]string{}
	for _, f := range zipped.File {
		if !f.FileInfo().IsDir() {
			content, err := fs.ReadFile(zipped, f.Name)
			must(w.t, err)
			got[f.Name] = string(content)
		}
	}
	if !maps.Equal(got, want) {
		w.t.Errorf("the zip of %s has %q, want %q", request, got, want)
	}
}

func TestFilesAPIDownloads(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	video := string(randomBytes(1, 9<<20))
	o := newLinkOwner(t, ctx, map[string]string{"film.mp4": video, "d/a.html": "1", "d/b": "", "d/sub/c": "3"})
	toPurge := map[string]webAPI{}
	toRevoke := map[string]webAPI{}
	o.forEachCaller(func(sub *testing.T, kind string, w webAPI) {
		film, page := w.link("film.mp4"), w.link("d/a.html")
		body, header := w.do(206, "GET", film, "", "Range: bytes=1000-8999999")
		if body != video[1000:9_000_000] || header.Get("Content-Range") != "bytes 1000-8999999/9437184" {
			sub.Errorf("a range has %d bytes, with %v", len(body), header)
		}
		for link, want := range map[string]string{film: "video/mp4", page: "application/octet-stream"} {
			_, h := w.do(200, "GET", link, "")
			if h.Get("Content-Type") != want || !strings.HasSuffix(h.Get("Content-Security-Policy"), "; sandbox") {
				sub.Errorf("want a sandboxed %s, got %v", want, h)
			}
		}
		const dir = `{"target":{"folder":"docs","rel":"d"}`
		w.expectZip(dir+"}", map[string]string{"a.html": "1", "b": "", "sub/c": "3"})
		w.expectZip(dir+`,"paths":["d/a.html","d/sub","d/sub/c"]}`, map[string]string{"a.html": "1", "sub/c": "3"})
		toPurge[film] = webAPI{t, w.UILogin}
		if kind != "admin" {
			toRevoke[page] = webAPI{t, w.UILogin}
			toRevoke[w.zipLink(dir+"}")] = webAPI{t, w.UILogin}
		}
	})

	must(t, os.Remove(treePath(o.node, "film.mp4")))
	lockstep(t, ctx, o.node, 0, "wait")
	lockstep(t, ctx, o.node, 0, "history", "purge", "--yes", folderName+":film.mp4")
	for link, w := range toPurge {
		w.do(422, "GET", link, "", "Range: bytes=0-9")
	}
	lockstep(t, ctx, o.node, 0, "share", "rm", folderName, "anna")
	lockstep(t, ctx, o.node, 0, "device", "rm", "phone")
	for link, w := range toRevoke {
		w.do(403, "GET", link, "")
		w.call(401, "session", "{}")
	}
}

func TestPublicSiteAdmitsOnlyItsOwnTokens(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	o := newLinkOwner(t, ctx, map[string]string{"file": "text"})
	admin := loginWebAPI(t, ctx, o.node)
	anna := o.siteLogin(folderName, "anna")
	const session = "/api/v1/session"
	for _, header := range []string{
		admin.bearer(), "Cookie: token=" + anna.Token, "Authorization: Bearer " + path.Base(o.link("file").URL),
		"Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("anna:"+anna.Token)),
	} {
		anna.do(401, "POST", session+"?token="+anna.Token, "{}", header)
	}
	admin.do(401, "POST", session, "{}", anna.bearer())
	admin.do(403, "GET", anna.link("file"), "")
	anna.do(403, "GET", admin.link("file"), "")
	anna.call(404, "status", "{}")
	anna.change(422, `"action":"remove","path":"file"`)
	anna.call(422, "browse", `{"target":{"folder":"docs"},"deleted":true}`)
	anna.call(422, "link", `{"target":{"folder":"docs","rel":"file"},"rev":{"kind":"number","number":1}}`)

	for _, guess := range []string{"POST login", "POST pair", "POST session", "GET content/wrong"} {
		method, name, _ := strings.Cut(guess, " ")
		eventually(t, ctx, guess+" to be refused", func() bool {
			return visitor{t}.request(method, anna.origin+"/api/v1/"+name, strings.NewReader("{}")).status == 429
		})
	}
	anna.expectContent("file", "text")
}
