package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/ui"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
	"github.com/lockstep-sync/lockstep/meta"
)

// appFixture is a server with the people samira and kim, who can both change docs. It serves WebDAV and the files app.
type appFixture struct {
	*accessFixture
	filesApp http.Handler
	address  string
	// beforeCommit, if set, is called once, when the next move between folders has been planned.
	beforeCommit func()
}

func newAppFixture(t *testing.T) *appFixture {
	f := &appFixture{accessFixture: newAccessFixture(t)}
	options := accessOptionsOf(f.n)
	options.Arranger = watchedArranger{Arranger: options.Arranger, fixture: f}
	f.shares = access.New(options)
	f.shares.Register(access.Handlers{Admin: func() access.Admin { return f.admin }, Status: f.n.reporter.Status})
	f.filesApp = ui.NewPublic(f.shares)
	f.address = f.serveGatewayWith(f.filesApp)
	_, err := api.OpNodeSet.Call(f.ctx, f.n.api(), api.NodeSetRequest{Name: f.n.cfg.Name, Server: "true"})
	f.must(err)
	for _, name := range []string{"samira", "kim"} {
		request := api.PersonAddRequest{Name: name, Folders: []api.DeviceFolder{{Name: "docs", Write: true}}}
		_, err := api.OpPersonAdd.Call(f.ctx, f.n.api(), request)
		f.must(err)
	}
	return f
}

type watchedArranger struct {
	access.Arranger
	fixture *appFixture
}

func (a watchedArranger) ArrangeAs(ctx context.Context, r drive.Arrangement) (api.ArrangeResult, error) {
	r.Destination = watchedPrincipal{Principal: r.Destination, fixture: a.fixture}
	return a.Arranger.ArrangeAs(ctx, r)
}

type watchedPrincipal struct {
	drive.Principal
	fixture *appFixture
}

func (p watchedPrincipal) Commit(ctx context.Context, b drive.Batch) (uint64, error) {
	if hook := p.fixture.beforeCommit; hook != nil {
		p.fixture.beforeCommit = nil
		hook()
	}
	return p.Principal.Commit(ctx, b)
}

type httpAnswer struct {
	status int
	header http.Header
	body   string
}

// send makes one request to the gateway. Headers have the form "Key: value".
func (f *appFixture) send(method, target, body string, authorize func(*http.Request), headers ...string) httpAnswer {
	f.t.Helper()
	r, err := http.NewRequestWithContext(f.ctx, method, "http://"+f.address+target, strings.NewReader(body))
	f.must(err)
	r.Close = true
	authorize(r)
	for _, header := range headers {
		key, value, _ := strings.Cut(header, ": ")
		r.Header.Set(key, value)
	}
	response, err := http.DefaultClient.Do(r)
	f.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	f.must(err)
	return httpAnswer{status: response.StatusCode, header: response.Header, body: string(text)}
}

// davApp is a WebDAV client. Its paths are below /dav/.
type davApp struct {
	*appFixture
	user, password string
}

func (f *appFixture) addApp(person, name string) davApp {
	f.t.Helper()
	added, err := f.admin.AddDevice(f.ctx, api.DeviceAddRequest{Name: name, Person: person, App: true})
	f.must(err)
	return davApp{appFixture: f, user: added.User, password: added.Password}
}

// addBrowser returns the token of a new paired browser.
func (f *appFixture) addBrowser(person, name string) string {
	f.t.Helper()
	added, err := f.admin.AddDevice(f.ctx, api.DeviceAddRequest{Name: name, Person: person})
	f.must(err)
	token, _, err := f.shares.Pair(f.ctx, added.Code)
	f.must(err)
	return token
}

func (f *appFixture) sessionOf(token string) *access.Session {
	f.t.Helper()
	session, err := f.shares.Session(token)
	f.must(err)
	return session
}

func (f *appFixture) setPerson(r api.PersonSetRequest) {
	f.t.Helper()
	r.Name = "samira"
	_, err := api.OpPersonSet.Call(f.ctx, f.n.api(), r)
	f.must(err)
}

// headOf returns the newest revision of a folder.
func (f *appFixture) headOf(name string) id.Revision {
	f.t.Helper()
	v := f.n.machine.View()
	defer v.Close()
	folder, _, err := v.FolderByName(name)
	f.must(err)
	head, err := v.In(folder.ID).Head()
	f.must(err)
	return head.Revision
}

// suspendThrough makes a change to samira on another machine, and then removes that machine.
func (f *appFixture) suspendThrough(change api.PersonSetRequest) {
	f.t.Helper()
	invite, err := api.OpInvite.Call(f.ctx, f.n.api(), api.InviteRequest{Role: "learner"})
	f.must(err)
	home := filepath.Join(f.t.TempDir(), "home")
	f.must(Join(f.ctx, JoinOptions{Home: home, Token: invite.Token, Name: "stolen", Listen: testutil.PrivateLoopback()}))
	f.must(os.WriteFile(filepath.Join(home, "config.toml"), []byte("mdns = false\nui_listen = 'off'\n"), 0o600))
	var stolen *node
	stop := startNode(f.t, f.ctx, home, func(n *node) { stolen = n })
	change.Name = "samira"
	waitUntil(f.t, "the other machine has made the change", func() bool {
		_, err := api.OpPersonSet.Call(f.ctx, stolen.api(), change)
		return err == nil
	})
	stop()
	_, err = api.OpNodeRemove.Call(f.ctx, f.n.api(), api.NodeRemoveRequest{Name: "stolen", Force: true})
	f.must(err)
}

func (c davApp) do(method, p, body string, headers ...string) httpAnswer {
	c.t.Helper()
	return c.send(method, "/dav/"+p, body, func(r *http.Request) { r.SetBasicAuth(c.user, c.password) }, headers...)
}

func (c davApp) want(status int, method, p, body string, headers ...string) httpAnswer {
	c.t.Helper()
	got := c.do(method, p, body, headers...)
	if got.status != status {
		c.t.Errorf("%s %s %q: got %d %q, want %d", method, p, headers, got.status, got.body, status)
	}
	return got
}

func (c davApp) wantTransfer(status int, method, from, to string, headers ...string) {
	c.t.Helper()
	c.want(status, method, from, "", append(headers, "Destination: /dav/"+to)...)
}

func (c davApp) wantContent(p, want string) httpAnswer {
	c.t.Helper()
	got := c.want(http.StatusOK, "GET", p, "")
	if got.body != want {
		c.t.Errorf("%s has %q, want %q", p, got.body, want)
	}
	return got
}

var hrefPattern = regexp.MustCompile(`<d:href>([^<]*)</d:href>`)

// wantListing compares the sorted names in a directory.
func (c davApp) wantListing(dir, want string) {
	c.t.Helper()
	var names []string
	for i, match := range hrefPattern.FindAllStringSubmatch(c.want(207, "PROPFIND", dir, "", "Depth: 1").body, -1) {
		if i > 0 { // The first is the directory itself.
			names = append(names, path.Base(match[1]))
		}
	}
	slices.Sort(names)
	if got := strings.Join(names, " "); got != want {
		c.t.Errorf("%q lists %q, want %q", dir, got, want)
	}
}

const lockRequest = `<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>`

const touchRequest = `<propertyupdate xmlns="DAV:"><set><prop><Win32LastModifiedTime xmlns="urn:schemas-microsoft-com:">` +
	`Sun, 09 Sep 2001 01:46:40 GMT</Win32LastModifiedTime></prop></set></propertyupdate>`

func TestAppHasItsOwnFolderWithTheOthersInside(t *testing.T) {
	f := newAppFixture(t)
	app := f.addApp("samira", "pc")
	app.want(201, "PUT", "diary", "mine")
	app.want(201, "PUT", "docs/plan", "ours")
	if f.lastCommit().Node == f.n.self {
		t.Error("the app's save is in the machine's name")
	}
	app.wantListing("", "diary docs")
	app.wantListing("docs", "plan pub pub-private secret")
	app.wantTransfer(201, "MOVE", "docs/plan", "docs/pub/plan")
	other := f.addApp("kim", "pc")
	other.wantListing("", "docs")
	other.wantContent("docs/pub/plan", "ours")
	davApp{f, "Samira", app.password}.wantContent("diary", "mine")
	davApp{f, "kim", app.password}.want(401, "GET", "diary", "")

	// A lock holds off only the programs of one device.
	app.want(200, "LOCK", "diary", lockRequest)
	app.want(423, "PUT", "diary", "locked")
	f.addApp("samira", "laptop").want(204, "PUT", "diary", "edited")

	f.addApp("samira", "unused")
	devices, err := api.OpDevices.Call(f.ctx, f.n.api(), api.DevicesRequest{})
	f.must(err)
	for _, d := range devices.Devices {
		if wasUsed := d.App && d.Name != "samira.unused"; wasUsed == d.LastContact.IsZero() {
			t.Errorf("the last contact of %s is %v", d.Name, d.LastContact)
		}
	}

	f.setPerson(api.PersonSetRequest{Remove: []string{"docs"}})
	app.wantListing("", "diary")
	app.want(404, "GET", "docs/secret", "")
	app.want(201, "MKCOL", "docs", "")
}

func TestAppsFilesAreNeverDropped(t *testing.T) {
	f := newAppFixture(t)
	f.commits(saveOf(".lockstepignore", ".DS_Store\n"), ".DS_Store\n")
	app := f.addApp("samira", "pc")
	app.want(403, "PUT", "docs/.DS_Store", "x")
	app.want(404, "PROPPATCH", "docs/.DS_Store", touchRequest)
	app.want(404, "DELETE", "docs/.DS_Store", "")
	app.wantTransfer(404, "MOVE", "docs/.DS_Store", "docs/other")
}

func TestCachesDoNotStopAMoveBetweenFolders(t *testing.T) {
	f := newAppFixture(t)
	const rules = "!@eaDir\n!.localized\n"
	f.commits(saveOf(".lockstepignore", rules), rules)
	app := f.addApp("samira", "pc")
	app.want(403, "PUT", ".localized", "")
	app.want(403, "MKCOL", "@eaDir", "")
	app.want(201, "MKCOL", "docs/trip", "")
	app.want(201, "MKCOL", "docs/trip/@eaDir", "")
	for _, name := range []string{".localized", "@eaDir/thumb", "photo"} {
		app.want(201, "PUT", "docs/trip/"+name, "x")
	}
	app.wantTransfer(403, "MOVE", "docs/trip/.localized", ".localized")
	app.wantTransfer(201, "MOVE", "docs/trip", "trip")
	app.wantListing("trip", "photo")
}

func TestNameOfAMountIsReserved(t *testing.T) {
	f := newAppFixture(t)
	app := f.addApp("samira", "pc")
	app.want(201, "PUT", "note", "x")
	app.want(201, "MKCOL", "dir", "")
	app.want(201, "PUT", "dir/docs", "only the top is reserved")
	app.want(405, "MKCOL", "docs", "")
	app.want(405, "PUT", "docs", "x")
	app.want(403, "MKCOL", "DOCS", "")
	app.want(403, "PUT", "Docs", "x")
	for _, method := range []string{"COPY", "MOVE"} {
		app.wantTransfer(403, method, "note", "Docs")
		app.wantTransfer(403, method, "dir", "docs")
		app.wantTransfer(412, method, "dir", "docs", "Overwrite: F")
		app.wantTransfer(403, method, "docs/secret", "Docs")
	}

	browser := f.sessionOf(f.addBrowser("samira", "browser"))
	own, err := browser.Access("samira")
	f.must(err)
	f.wantStatus("save", f.put(own, "Docs", "x"), http.StatusForbidden)
	f.wantStatus("mkdir", f.change(own, changeOf(api.DriveMakeDirectory, "", "docs"), ""), http.StatusForbidden)
	f.wantStatus("rename", f.change(own, changeOf(api.DriveRename, "dir", "DOCS"), ""), http.StatusForbidden)

	// An upload link picks another name, as for any that is taken. An error would show its sender the mount.
	request := api.ShareLinkRequest{Target: api.Target{Folder: "samira"}, UploadOnly: true}
	made, err := api.OpShareLink.Call(f.ctx, browser, request)
	f.must(err)
	inbox, err := f.shares.Link(path.Base(made.URL))
	f.must(err)
	f.must(inbox.Add(f.ctx, access.Addition{Name: "Docs", Size: 1}, strings.NewReader("x")))
	f.must(inbox.Add(f.ctx, access.Addition{Directories: []string{"docs"}, Name: "a", Size: 1}, strings.NewReader("x")))
	const listing = "Docs%20%282%29 dir docs docs%20%282%29 note"
	app.wantListing("", listing)

	for _, name := range []string{"docs", "DOCS"} {
		change := saveOf(name, "by a machine")
		change.Folder = "samira"
		before := f.headOf("samira")
		_, err = f.n.writer.Change(f.ctx, change, strings.NewReader("by a machine"))
		f.must(err)
		waitUntil(t, "the machine's file is committed", func() bool { return f.headOf("samira") > before })
	}
	app.wantListing("", listing)
	app.wantContent("docs/secret", "secret")
	app.want(404, "GET", "DOCS", "")
	app.want(403, "PUT", "DOCS", "x")
	f.must(f.change(own, changeOf(api.DriveRename, "DOCS", "rescued"), ""))
	app.wantContent("rescued", "by a machine")
}

func TestMountCanOnlyBeRenamed(t *testing.T) {
	f := newAppFixture(t)
	f.addFolder("music")
	f.setPerson(api.PersonSetRequest{Folders: []api.DeviceFolder{{Name: "music"}}})
	app := f.addApp("samira", "pc")
	app.want(201, "MKCOL", "dir", "")
	head := f.headOf("docs")

	app.want(403, "DELETE", "docs", "")
	for _, to := range []string{"dir/docs", "music/docs", "docs/pub/docs", "dir", "DIR", "music", "Music", "bare.git"} {
		app.wantTransfer(403, "MOVE", "docs", to)
	}
	app.wantTransfer(400, "MOVE", "docs", ".hidden")
	app.wantTransfer(201, "MOVE", "docs", "Family")
	app.wantTransfer(201, "MOVE", "music", "Music") // She can only read it.
	f.addApp("samira", "laptop").wantListing("", "Family Music dir")
	f.addApp("kim", "pc").wantListing("", "docs")
	app.wantContent("Family/secret", "secret")
	app.want(201, "MKCOL", "docs", "")
	if f.headOf("docs") != head {
		t.Error("the folder has changed")
	}

	name := "Family"
	for i := range 100 {
		next := fmt.Sprint("name-", i)
		if app.do("MOVE", name, "", "Destination: /dav/"+next).status == http.StatusTooManyRequests {
			return
		}
		name = next
	}
	t.Error("renames are not limited")
}

func TestAppCopiesAndMovesBetweenFolders(t *testing.T) {
	f := newAppFixture(t)
	app := f.addApp("samira", "pc")
	large := strings.Repeat("0123456789", 300_000)
	for _, dir := range []string{"trip", "trip/day", "trip/empty"} {
		app.want(201, "MKCOL", dir, "")
	}
	app.want(201, "PUT", "trip/day/film", large, "X-OC-Mtime: 1000000000")
	app.want(201, "PUT", "trip/blank", "")
	app.want(201, "PUT", "note", "new")

	app.wantTransfer(201, "COPY", "trip", "docs/copy")
	app.wantTransfer(201, "MOVE", "trip", "docs/trip")
	app.wantListing("", "docs note")
	for _, dir := range []string{"docs/copy", "docs/trip"} {
		app.wantListing(dir, "blank day empty")
		got := app.do("GET", dir+"/day/film", "")
		if modified := got.header.Get("Last-Modified"); got.body != large || modified != "Sun, 09 Sep 2001 01:46:40 GMT" {
			t.Errorf("the film in %s has %d bytes, and is from %s", dir, len(got.body), modified)
		}
	}

	app.wantTransfer(409, "MOVE", "note", "docs/missing/note")
	app.wantTransfer(412, "MOVE", "note", "docs/secret", "Overwrite: F")
	app.wantTransfer(204, "COPY", "note", "docs/copy")
	app.wantTransfer(204, "MOVE", "note", "docs/secret")
	app.wantContent("docs/copy", "new")
	app.wantContent("docs/secret", "new")

	// None of these may leave anything behind.
	app.wantTransfer(403, "MOVE", "docs/pub", "pub") // Its symlinks cannot be deleted.
	f.setPerson(api.PersonSetRequest{Limit: new(int64(1000))})
	app.wantTransfer(507, "MOVE", "docs/trip", "trip")
	app.wantListing("", "docs")
	app.wantListing("docs/trip", "blank day empty")
}

func TestMoveBetweenFoldersKeepsConcurrentChanges(t *testing.T) {
	f := newAppFixture(t)
	app := f.addApp("samira", "pc")
	app.want(201, "MKCOL", "docs/trip", "")
	for _, name := range []string{"edited", "same", "renamed"} {
		app.want(201, "PUT", "docs/trip/"+name, "old")
	}
	// The move runs on this goroutine, so that the hook does too.
	files, err := f.shares.WebDAV(app.user, app.password)
	f.must(err)
	kim := f.addApp("kim", "pc")
	f.beforeCommit = func() {
		kim.want(204, "PUT", "docs/trip/edited", "new")
		kim.want(201, "PUT", "docs/trip/added", "new")
		kim.wantTransfer(201, "MOVE", "docs/trip/renamed", "docs/renamed")
	}
	_, err = files.Change(f.ctx, changeOf(api.DriveRename, "docs/trip", "trip"), nil)
	f.must(err)
	app.wantListing("trip", "edited renamed same")
	app.wantContent("trip/edited", "old")
	app.wantListing("docs/trip", "added edited")
	app.wantContent("docs/trip/edited", "new")
	app.wantContent("docs/renamed", "old")
}

func TestReadOnlyMountRefusesWrites(t *testing.T) {
	f := newAppFixture(t)
	f.setPerson(api.PersonSetRequest{Folders: []api.DeviceFolder{{Name: "docs"}}})
	app := f.addApp("samira", "pc")
	app.want(201, "PUT", "note", "x")
	head := f.headOf("docs")
	for _, method := range []string{"PUT", "DELETE", "MKCOL", "PROPPATCH", "LOCK"} {
		app.want(403, method, "docs/secret", "")
	}
	app.wantTransfer(403, "MOVE", "docs/secret", "docs/other")
	app.wantTransfer(403, "MOVE", "docs/secret", "taken")
	app.wantTransfer(403, "MOVE", "note", "docs/note")
	app.wantTransfer(201, "COPY", "docs/secret", "copy")
	app.wantListing("", "copy docs note")
	if f.headOf("docs") != head {
		t.Error("the folder has changed")
	}
}

func TestSuspendedMountStaysListed(t *testing.T) {
	f := newAppFixture(t)
	app := f.addApp("samira", "pc")
	app.want(201, "PUT", "note", "x")
	// The ETag of a directory covers the person's right, so only those of files must stay the same.
	directoryETag := regexp.MustCompile(`(</d:getlastmodified>)<d:getetag>[^<]*</d:getetag>`)
	list := func() string {
		return directoryETag.ReplaceAllString(app.want(207, "PROPFIND", "", "", "Depth: 1").body, "$1")
	}
	before := list()
	f.setPerson(api.PersonSetRequest{Folders: []api.DeviceFolder{{Name: "docs"}}})
	f.suspendThrough(api.PersonSetRequest{Folders: []api.DeviceFolder{{Name: "docs", Write: true}}})
	if after := list(); after != before {
		t.Errorf("the listing has changed from %s to %s", before, after)
	}
	app.want(503, "PROPFIND", "docs", "", "Depth: 1")
	for _, method := range []string{"GET", "HEAD", "PROPFIND", "PUT", "DELETE", "MKCOL", "LOCK"} {
		app.want(503, method, "docs/secret", "")
	}
	app.wantTransfer(503, "MOVE", "note", "docs/note")
	app.wantTransfer(503, "COPY", "docs", "copy")
	app.want(403, "MKCOL", "Docs", "")
	app.wantContent("note", "x")

	_, err := f.admin.Set(f.ctx, api.ShareSetRequest{Folder: "docs", Name: "samira", Resume: true})
	f.must(err)
	app.wantContent("docs/secret", "secret")
}

func TestSuspendedOwnFolderIsUnavailable(t *testing.T) {
	f := newAppFixture(t)
	app := f.addApp("samira", "pc")
	f.suspendThrough(api.PersonSetRequest{Limit: new(int64(1 << 30))})
	app.want(503, "PROPFIND", "", "", "Depth: 1")
	app.want(503, "PUT", "note", "x")
	app.wantContent("docs/secret", "secret")
}

func TestAppsListingReadsOneRevision(t *testing.T) {
	f := newAppFixture(t)
	const files = 1100 // more than a page
	dir := mkdir(t, f.root, "many")
	for i := range files {
		f.must(os.WriteFile(filepath.Join(dir, fmt.Sprintf("file-%04d", i)), nil, 0o644))
	}
	f.settle()
	app := f.addApp("samira", "pc")
	namespace, err := f.shares.WebDAV(app.user, app.password)
	f.must(err)
	listed := 0
	f.must(namespace.List(f.ctx, "docs/many", func(api.DriveEntry) error {
		if listed == 0 { // The last file moves to the page that has been read.
			app.wantTransfer(201, "MOVE", fmt.Sprintf("docs/many/file-%04d", files-1), "docs/many/a")
		}
		listed++
		return nil
	}))
	if listed != files {
		t.Errorf("listed %d files, want %d", listed, files)
	}
}

// sharesOf returns the records of a person's folders, devices and links.
func (f *appFixture) sharesOf(person string) []meta.Share {
	f.t.Helper()
	v := f.n.machine.View()
	defer v.Close()
	all, err := v.Shares().All()
	f.must(err)
	own := all[slices.IndexFunc(all, func(s meta.Share) bool { return s.IsPerson() && s.Name == person })]
	return slices.DeleteFunc(all, func(s meta.Share) bool { return s.Person != own.ID && s.Folder != own.Folder })
}
