package node

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/ui"
	"github.com/lockstep-sync/lockstep/internal/test/testphoto"
)

// audience says for whom a probe may succeed.
type audience int

const (
	onlyOwner audience = iota // It names the folder, or something in it.
	anyPerson                 // It is about the caller, so another person gets an answer about themselves.
	anyone                    // It needs no secret.
	nobody                    // No secret that people have allows it.
)

// probe is one row of TestNobodyElseReachesAnOwnFolder.
type probe struct {
	// operation is a path below /api/v1/ as the OpenAPI description has it, or a WebDAV method.
	operation string
	audience  audience
	send      func(prober) httpAnswer
}

// apiProbe posts a JSON body. See prober.expand for its variables.
func apiProbe(operation string, allowed audience, body string) probe {
	return probe{operation, allowed, func(p prober) httpAnswer { return p.post(operation, body) }}
}

func davProbe(method string, allowed audience, target, body string, headers ...string) probe {
	return probe{method, allowed, func(p prober) httpAnswer { return p.dav(method, target, body, headers...) }}
}

// connectProbe asks about a new request of an app to sign in.
func connectProbe(operation string) probe {
	return probe{operation, anyPerson, func(p prober) httpAnswer {
		token, ticket := p.beginSignIn()
		return p.post(operation, fmt.Sprintf(`{"ticket": %q, "name": %q}`, ticket, token))
	}}
}

// appProbe sends a request of Nextcloud's apps. Its target is any path of the site.
func appProbe(method string, allowed audience, target, body string, headers ...string) probe {
	return probe{method, allowed, func(p prober) httpAnswer {
		authorize := func(r *http.Request) { r.SetBasicAuth(p.user, p.password) }
		return p.send(method, p.expand(target), p.expand(body), authorize, headers...)
	}}
}

// ownFolderProbes has at least one row for each operation. To add one, name things that seedOwnFolder has made, and that
// no earlier row has removed. Whatever has "secret" in its name or content must not be named here.
var ownFolderProbes = []probe{
	apiProbe("site", anyone, `{}`),
	apiProbe("login", nobody, `{"user": "$user", "password": "$password"}`),
	apiProbe("login", nobody, `{"user": "$user", "password": "$token"}`),
	apiProbe("pair", nobody, `{"code": "$password"}`),
	apiProbe("remember", nobody, `{}`), // These two need HTTPS. Package gateway tests them.
	apiProbe("recall", nobody, `{}`),
	apiProbe("session", anyPerson, `{}`),
	apiProbe("qr", anyPerson, `{"text": "x"}`),

	apiProbe("browse", onlyOwner, `{"target": {"folder": "$folder"}, "recursive": true}`),
	apiProbe("browse", onlyOwner, `{"target": {"folder": "$folder", "rel": "dir"}, "deleted": true}`),
	apiProbe("find", onlyOwner, `{"folder": "$folder", "query": "*"}`),
	apiProbe("find", anyPerson, `{"query": "*.txt"}`),
	apiProbe("recent", onlyOwner, `{"folder": "$folder"}`),
	apiProbe("recent", anyPerson, `{}`),
	apiProbe("photos/days", onlyOwner, `{"folders": ["$folder"]}`),
	apiProbe("photos/list", onlyOwner, `{"folders": ["$folder"]}`),
	apiProbe("photos/list", anyPerson, `{}`),
	apiProbe("log", onlyOwner, `{"target": {"folder": "$folder"}}`),
	apiProbe("show", onlyOwner, `{"target": {"folder": "$folder"}, "rev": {"kind": "number", "number": 2}}`),
	apiProbe("taken", onlyOwner, `{"target": {"folder": "$folder", "rel": "dir/photo.jpg"}}`),
	apiProbe("thumbnail", onlyOwner, `{"target": {"folder": "$folder", "rel": "dir/photo.jpg"}}`),
	apiProbe("compare", onlyOwner, `{"new": {"target": {"folder": "$folder", "rel": "dir/text"}}}`),
	apiProbe("link", onlyOwner, contentRequest),
	apiProbe("zip-link", onlyOwner, zipRequest),
	{"content/{ticket}", onlyOwner, func(p prober) httpAnswer { return p.api("GET", "content/"+p.contentTicket, "") }},
	{"zip/{ticket}", onlyOwner, func(p prober) httpAnswer { return p.api("GET", "zip/"+p.zipTicket, "") }},

	apiProbe("conflicts", onlyOwner, `{"folder": "$folder"}`),
	apiProbe("conflicts", anyPerson, `{}`),
	apiProbe("conflicts/show", onlyOwner, `{"folder": "$folder", "number": 1}`),
	apiProbe("conflicts/draft", onlyOwner, `{"folder": "$folder", "number": 1}`),
	apiProbe("conflicts/merge", onlyOwner, `{"folder": "$folder", "number": 1, "if_unchanged_since": 100, "text": "x"}`),
	apiProbe("conflicts/resolve", onlyOwner, `{"folder": "$folder", "number": 2, "if_unchanged_since": 100, "keep": "other"}`),

	apiProbe("upload-check", onlyOwner, `{"folder": "$folder", "paths": ["dir/text"]}`),
	{"uploads/", onlyOwner, prober.beginUpload},
	{"uploads/", onlyOwner, func(p prober) httpAnswer { return p.api("HEAD", "uploads/"+p.upload, "", tusVersion) }},
	{"uploads/", onlyOwner, func(p prober) httpAnswer {
		return p.api("PATCH", "uploads/"+p.upload, "x", tusVersion, "Upload-Offset: 0", tusData)
	}},
	{"uploads/", onlyOwner, func(p prober) httpAnswer { return p.api("DELETE", "uploads/"+p.upload, "", tusVersion) }},

	apiProbe("change", onlyOwner, `{"folder": "$folder", "action": "mkdir", "path": "made"}`),
	apiProbe("change", onlyOwner, `{"folder": "$folder", "action": "rename", "from": "made", "path": "renamed"}`),
	apiProbe("change", onlyOwner, `{"folder": "$folder", "action": "remove", "path": "renamed"}`),
	apiProbe("change", onlyOwner, `{"folder": "$folder", "action": "save", "path": "saved", "text": "x"}`),
	apiProbe("arrange", onlyOwner, `{"action": "move", "folder": "$folder", "items": [{"path": "saved"}], "to": {"folder": "docs"}}`),
	apiProbe("arrange", onlyOwner, `{"action": "move", "folder": "docs", "items": [{"path": "saved"}], "to": {"folder": "$folder"}}`),
	apiProbe("undo", onlyOwner, `{"target": {"folder": "$folder"}, "rev": {"kind": "head"}}`),
	apiProbe("undelete", onlyOwner, `{"target": {"folder": "$folder", "rel": "dir/deleted"}}`),
	apiProbe("rollback", onlyOwner, `{"target": {"folder": "$folder"}, "rev": {"kind": "head", "back": 1}}`),

	apiProbe("share/link", onlyOwner, `{"target": {"folder": "$folder", "rel": "dir"}}`),
	apiProbe("share/link", onlyOwner, `{"target": {"folder": "$folder", "rel": "dir"}, "dry_run": true}`),
	apiProbe("share/link", onlyOwner, `{"target": {"folder": "$folder", "rel": "dir"}, "upload_only": true}`),
	apiProbe("share/audience", onlyOwner, `{"folder": "$folder"}`),
	apiProbe("shares", onlyOwner, `{"folder": "$folder"}`),
	apiProbe("shares", anyPerson, `{}`),
	apiProbe("share/set", onlyOwner, `{"folder": "$folder", "name": "$link", "resume": true}`),
	apiProbe("share/rm", onlyOwner, `{"folder": "$folder", "name": "$link"}`),

	apiProbe("devices", anyPerson, `{}`),
	apiProbe("device/add", anyPerson, `{"name": "tablet"}`),
	apiProbe("share/set", nobody, `{"folder": "$folder", "name": "samira.spare", "resume": true}`),
	apiProbe("device/rm", onlyOwner, `{"name": "samira.spare"}`),
	apiProbe("alerts/dismiss", anyPerson, `{"ids": [1]}`),
	{"sign-out", anyPerson, prober.signOut},
	connectProbe("connect/show"),
	connectProbe("connect/approve"),

	appProbe("GET", anyPerson, "/ocs/v2.php/cloud/user", ""),
	appProbe("GET", onlyOwner, "/index.php/core/preview.png?file=/$rootdir/photo.jpg", ""),
	appProbe("POST", onlyOwner, "/ocs/v2.php/apps/files_sharing/api/v1/shares", "shareType=3&path=/$rootdir",
		formType, "OCS-APIRequest: true"),
	appProbe("PROPFIND", onlyOwner, filesRoot+"$rootdir", androidProperties, "Depth: 1"),
	appProbe("MKCOL", anyPerson, uploadsRoot+"upload", ""),
	appProbe("PUT", anyPerson, uploadsRoot+"upload/1", "x"),
	appProbe("MOVE", onlyOwner, uploadsRoot+"upload/.file", "", "Destination: "+filesRoot+"dir/chunked"),

	davProbe("OPTIONS", anyPerson, "dir", ""),
	davProbe("PROPFIND", onlyOwner, "dir", "", "Depth: 1"),
	davProbe("GET", onlyOwner, "dir/text", ""),
	davProbe("HEAD", onlyOwner, "dir/text", ""),
	davProbe("PROPPATCH", onlyOwner, "dir/text", touchRequest),
	davProbe("PUT", onlyOwner, "dir/put", "x"),
	davProbe("MKCOL", onlyOwner, "dir/made", ""),
	davProbe("COPY", onlyOwner, "dir/text", "", "Destination: /dav/docs/copied"),
	davProbe("COPY", onlyOwner, "dir/text", "", "Destination: /dav/$rootdir/copied"),
	davProbe("MOVE", onlyOwner, "dir/put", "", "Destination: /dav/docs/moved"),
	davProbe("DELETE", onlyOwner, "dir/made", ""),
	davProbe("LOCK", anyPerson, "dir/text", lockRequest), // A lock reserves a name, and binds only its own device.
	{"UNLOCK", onlyOwner, func(p prober) httpAnswer {
		lock := p.owner.dav("LOCK", "dir/text", lockRequest).header.Get("Lock-Token")
		defer p.owner.dav("UNLOCK", "dir/text", "", "Lock-Token: "+lock)
		return p.dav("UNLOCK", "dir/text", "", "Lock-Token: "+lock)
	}},
}

const (
	contentRequest = `{"target": {"folder": "$folder", "rel": "dir/text"}}`
	zipRequest     = `{"target": {"folder": "$folder", "rel": "dir"}}`
	tusVersion     = "Tus-Resumable: 1.0.0"
	tusData        = "Content-Type: application/offset+octet-stream"
)

// prober is someone who makes the probes, with a browser's token and an app's password.
type prober struct {
	davApp
	token string
	// folder is the name to ask for. root is its path in WebDAV, with a final slash unless it is empty.
	folder, root string
	// These were made while all of samira's devices worked.
	contentTicket, zipTicket, upload, linkName string
	owner                                      *prober
}

// expand replaces the variables in the text of a probe.
func (p prober) expand(text string) string {
	return strings.NewReplacer(
		"$folder", p.folder, "$root", p.root, "$link", p.linkName,
		"$user", p.user, "$password", p.password, "$token", p.token,
	).Replace(text)
}

func (p prober) api(method, operation, body string, headers ...string) httpAnswer {
	authorize := func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+p.token) }
	return p.send(method, "/api/v1/"+operation, body, authorize, headers...)
}

func (p prober) post(operation, body string) httpAnswer {
	return p.api("POST", operation, p.expand(body), "Content-Type: application/json")
}

func (p prober) dav(method, target, body string, headers ...string) httpAnswer {
	var expanded []string
	for _, header := range headers {
		expanded = append(expanded, p.expand(header))
	}
	return p.do(method, p.root+target, body, expanded...)
}

func (p prober) beginUpload() httpAnswer {
	encode := base64.StdEncoding.EncodeToString
	metadata := fmt.Sprintf("Upload-Metadata: folder %s,path %s", encode([]byte(p.folder)), encode([]byte("uploaded")))
	return p.api("POST", "uploads/", "", tusVersion, "Upload-Length: 10", metadata)
}

// signOut uses a new browser in place of one that works, which the later probes still need. It is kim's, so that
// samira's shares stay as they are.
func (p prober) signOut() httpAnswer {
	if _, err := p.shares.Session(p.token); err == nil {
		p.token = p.addBrowser("kim", "leaving")
	}
	return p.post("sign-out", `{}`)
}

// field makes a request that must work, and returns one text of the answer.
func (p prober) field(key, operation, body string) string {
	p.t.Helper()
	got := p.post(operation, body)
	var fields map[string]any
	p.must(json.Unmarshal([]byte(got.body), &fields))
	text, ok := fields[key].(string)
	if !ok {
		p.t.Fatalf("%s: got %d %s", operation, got.status, got.body)
	}
	return text
}

// withTickets returns p with tickets and an unfinished upload of its own, which proves that its secrets work.
func (p prober) withTickets() prober {
	p.t.Helper()
	p.wantContent("dir/text", "secret content")
	p.contentTicket = path.Base(p.field("url", "link", contentRequest))
	p.zipTicket = path.Base(p.field("url", "zip-link", zipRequest))
	if p.upload = p.beginUpload().header.Get("Location"); p.upload == "" {
		p.t.Fatal("no upload has begun")
	}
	return p
}

// seedOwnFolder fills samira's folder, and returns her.
func seedOwnFolder(f *appFixture) prober {
	owner := prober{davApp: f.addApp("samira", "secret-pc"), token: f.addBrowser("samira", "secret-phone"), folder: "samira"}
	owner.want(201, "MKCOL", "dir", "")
	owner.want(201, "PUT", "dir/secret-name.txt", "secret content")
	owner.want(201, "PUT", "dir/text", "secret content")
	owner.want(201, "PUT", "dir/photo.jpg", string(testphoto.JPEG(8, 8)))
	owner.want(201, "PUT", "dir/deleted", "secret content")
	owner.want(204, "DELETE", "dir/deleted", "")
	for _, name := range []string{"dir/secret-name-1.txt", "dir/secret-name-2.txt"} {
		owner.makeConflict(owner, name, "secret content", "secret content 1", "secret content 2")
	}
	owner.linkName = owner.field("name", "share/link", `{"target": {"folder": "$folder"}, "name": "secret link"}`)
	owner = owner.withTickets()
	owner.owner = &owner
	return owner
}

// revokedProber returns a browser and an app of the owner that have worked, and were then revoked.
func revokedProber(owner prober) prober {
	p := owner
	p.davApp = owner.addApp("samira", "old-pc")
	p.token = owner.addBrowser("samira", "old-phone")
	p = p.withTickets()
	for _, name := range []string{"samira.old-pc", "samira.old-phone"} {
		_, err := p.admin.RemoveDevice(p.ctx, api.DeviceRemoveRequest{Name: name})
		p.must(err)
	}
	return p
}

// suspendedProber returns a browser and an app that were added through a device which is now lost. So was the device
// samira.spare, which a row may remove.
func suspendedProber(owner prober) prober {
	p := owner
	lost := p.sessionOf(p.addBrowser("samira", "lost"))
	app, err := api.OpDeviceAdd.Call(p.ctx, lost, api.DeviceAddRequest{Name: "thief-pc", App: true})
	p.must(err)
	p.password = app.Password
	browser, err := api.OpDeviceAdd.Call(p.ctx, lost, api.DeviceAddRequest{Name: "thief-phone"})
	p.must(err)
	p.token, _, err = p.shares.Pair(p.ctx, browser.Code)
	p.must(err)
	_, err = api.OpDeviceAdd.Call(p.ctx, lost, api.DeviceAddRequest{Name: "spare", App: true})
	p.must(err)
	p = p.withTickets()
	_, err = p.admin.RemoveDevice(p.ctx, api.DeviceRemoveRequest{Name: "samira.lost", Lost: true})
	p.must(err)
	return p
}

// withForgedTickets returns p with what the owner's tickets say, but with the signature of another. An intact ticket
// works for whoever has it, like a link.
func (p prober) withForgedTickets() prober {
	signature, _, _ := strings.Cut(path.Base(p.owner.field("url", "zip-link", `{"target": {"folder": "docs"}}`)), ".")
	p.contentTicket = signature + path.Ext(p.owner.contentTicket)
	p.zipTicket = signature + path.Ext(p.owner.zipTicket)
	return p
}

func TestEveryPublicOperationIsProbed(t *testing.T) {
	f := newAppFixture(t)
	methods := f.addApp("samira", "pc").want(200, "OPTIONS", "", "").header.Get("Allow")
	offered := append(ui.PublicOperations(), strings.Split(methods, ", ")...)
	for _, operation := range offered {
		if !slices.ContainsFunc(ownFolderProbes, func(a probe) bool { return a.operation == operation }) {
			t.Errorf("ownFolderProbes needs a row for %s", operation)
		}
	}
}

// The owner makes each request right after the others. That proves that it was valid in the very state in which they
// were refused.
func TestNobodyElseReachesAnOwnFolder(t *testing.T) {
	f := newAppFixture(t)
	owner := seedOwnFolder(f)
	revoked := revokedProber(owner)
	suspended := suspendedProber(owner)
	swapped := owner.withForgedTickets() // an app in the files API, and a browser in WebDAV
	swapped.token = owner.password
	swapped.password = owner.token

	kim := owner.withForgedTickets()
	kim.davApp = f.addApp("kim", "pc")
	kim.token = f.addBrowser("kim", "browser")
	kimByName := kim
	kimByName.root = "samira/"
	kimNowhere := kim
	kimNowhere.folder = "nowhere"
	kimNowhere.root = "nowhere/"
	kimNowhere.upload = strings.Repeat("0", len(owner.upload))

	for i, a := range ownFolderProbes {
		// A new gateway has counted no wrong secrets, so it gives the real answer instead of "too many".
		f.address = f.serveGatewayWith(f.filesApp)
		head := f.headOf("samira")
		shares := f.sharesOf("samira")
		try := func(who string, p prober, maySucceed bool) httpAnswer {
			got := a.send(p)
			isRefused := got.status >= 400 && got.status != http.StatusInternalServerError
			if !isRefused && !maySucceed {
				t.Errorf("row %d, %s, as %s: got %d %q", i, a.operation, who, got.status, got.body)
			}
			if leak := privateText.FindString(fmt.Sprint(got.header, got.body)); leak != "" {
				t.Errorf("row %d, %s, as %s: the answer has %q: %q", i, a.operation, who, leak, got.body)
			}
			return got
		}

		isOpen := a.audience == anyone
		try("a revoked device", revoked, isOpen)
		try("the wrong kind of device", swapped, isOpen)
		got := try("a suspended device", suspended, isOpen)
		if isWebDAV := a.operation == strings.ToUpper(a.operation); isWebDAV && got.status != http.StatusServiceUnavailable {
			t.Errorf("row %d, %s: a suspended app got %d", i, a.operation, got.status)
		}

		kimMaySucceed := isOpen || a.audience == anyPerson
		try("another person", kim, kimMaySucceed)
		existing := comparableText(try("another person, by name", kimByName, kimMaySucceed), kimByName)
		missing := comparableText(try("another person, elsewhere", kimNowhere, kimMaySucceed), kimNowhere)
		if a.audience == onlyOwner && existing != missing {
			t.Errorf("row %d, %s: another person gets %s, but for a missing folder %s", i, a.operation, existing, missing)
		}

		if f.headOf("samira") != head || !reflect.DeepEqual(f.sharesOf("samira"), shares) {
			t.Errorf("row %d, %s: the folder or its shares have changed", i, a.operation)
		}
		got = a.send(owner)
		if works := got.status < 300; works == (a.audience == nobody) {
			t.Errorf("row %d, %s, as the owner: got %d %q", i, a.operation, got.status, got.body)
		}
	}
}

// privateText matches the names and the content that seedOwnFolder has made, and samira's name as a JSON value.
var privateText = regexp.MustCompile(`secret[- ](name|content|link|pc|phone)|"samira`)

// comparableText returns an answer without its date, and without the name that p has asked for.
func comparableText(got httpAnswer, p prober) string {
	got.header.Del("Date")
	return strings.ReplaceAll(fmt.Sprint(got), p.folder, "FOLDER")
}
