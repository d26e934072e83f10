package gateway_test

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"encoding/xml"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const lockBody = `<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>`

const setTimeBody = `<propertyupdate xmlns="DAV:"><set><prop>
	<Win32LastModifiedTime xmlns="urn:schemas-microsoft-com:">Sun, 09 Sep 2001 01:46:40 GMT</Win32LastModifiedTime></prop></set></propertyupdate>`

// beginPut sends the header of a PUT, and returns once the server has asked for the body.
func (l login) beginPut(path, headers string) (*net.TCPConn, func() int) {
	l.t.Helper()
	conn, err := net.Dial("tcp", l.address)
	must(l.t, err)
	l.t.Cleanup(func() { conn.Close() })
	secret := base64.StdEncoding.EncodeToString([]byte(l.User + ":" + l.Password))
	fmt.Fprintf(conn, "PUT /dav/%s HTTP/1.1\r\nHost: a\r\nAuthorization: Basic %s\r\nExpect: 100-continue\r\n%s\r\n\r\n", path, secret, headers)
	reader := bufio.NewReader(conn)
	status := func() int {
		response, err := http.ReadResponse(reader, nil)
		must(l.t, err)
		defer response.Body.Close()
		return response.StatusCode
	}
	if got := status(); got != http.StatusContinue {
		l.t.Fatalf("PUT %s: got %d before the body", path, got)
	}
	return conn.(*net.TCPConn), status
}

// list returns the unescaped URL paths of a directory and its entries.
func (l login) list(path string) []string {
	l.t.Helper()
	var doc struct {
		Hrefs []string `xml:"response>href"`
	}
	must(l.t, xml.Unmarshal([]byte(l.want(207, "PROPFIND", path, "", "Depth: 1").body), &doc))
	for i, href := range doc.Hrefs {
		plain, err := url.PathUnescape(href)
		must(l.t, err)
		doc.Hrefs[i] = plain
	}
	return doc.Hrefs
}

func TestInterruptedUploadCommitsNothing(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("").writer()
	l.want(201, "PUT", "old", "whole")
	head := l.settle()
	for header, start := range map[string]string{"Content-Length: 100": "half", "Transfer-Encoding: chunked": "4\r\nhalf\r\n"} {
		for _, path := range []string{"old", "new"} {
			conn, status := l.beginPut(path, header)
			fmt.Fprint(conn, start)
			must(t, conn.CloseWrite())
			if got := status(); got != 400 {
				t.Errorf("%s with %s: got %d", path, header, got)
			}
		}
	}
	l.want(400, "PUT", "old", "ha", "Content-Range: bytes 0-1/5")
	l.wantFile("old", "whole")
	if now := l.settle(); now != head {
		t.Errorf("the head has moved from %d to %d", head, now)
	}
}

func TestConditionalAndRangedRequests(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("").writer()
	first := l.want(201, "PUT", "a", "one", "If-None-Match: *").header.Get("ETag")
	l.want(412, "PUT", "a", "two", "If-None-Match: *")
	l.want(412, "PUT", "b", "two", "If-Match: *")
	l.want(409, "PUT", "missing/b", "two")
	l.want(304, "GET", "a", "", "If-None-Match: "+first)

	l.settle() // Otherwise the owner would create a second "a", and lose the conflict.
	slow, status := l.beginPut("a", "Content-Length: 4\r\nIf-Match: "+first)
	must(t, os.WriteFile(filepath.Join(l.root, "a"), []byte("the owner's"), 0o644))
	l.settle()
	fmt.Fprint(slow, "late")
	if got := status(); got != 412 {
		t.Errorf("an upload that was overtaken: got %d", got)
	}
	l.want(412, "DELETE", "a", "", "If-Match: "+first)
	l.wantFile("a", "the owner's")

	current := l.want(200, "HEAD", "a", "").header.Get("ETag")
	l.want(204, "PUT", "a", "0123456789", "If-Match: "+current, "X-OC-Mtime: 1000000000")
	got := l.want(206, "GET", "a", "", "Range: bytes=2-4")
	if got.body != "234" || got.header.Get("Last-Modified") != "Sun, 09 Sep 2001 01:46:40 GMT" {
		t.Errorf("got %+v", got)
	}
	l.want(416, "GET", "a", "", "Range: bytes=20-")
}

func TestTreesChangeInOneCommit(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("").writer()
	l.want(201, "MKCOL", "d/", "")
	l.want(201, "PUT", "d/a", "a")
	l.want(201, "PUT", "/d//b", "b")
	l.want(207, "PROPFIND", "/", "", "Depth: 1")
	l.want(403, "PROPFIND", "d/", "", "Depth: infinity")
	l.want(403, "MOVE", "d/", "", "Destination: /dav/d/inside")
	head := l.settle()
	l.want(201, "COPY", "d/", "", "Destination: "+l.URL+"e/")
	l.want(412, "MOVE", "d/", "", "Destination: /dav/e/", "Overwrite: F")
	l.want(204, "MOVE", "d/", "", "Destination: /dav/e/")
	l.wantFile("e/b", "b")
	l.want(204, "DELETE", "e/", "")
	if now := l.settle(); now != head+3 {
		t.Errorf("three changes took %d revisions", now-head)
	}
}

func TestLocksAndDesktopMetadataCreateNoFiles(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("").writer()
	token := l.want(201, "LOCK", "a", lockBody).header.Get("Lock-Token")
	l.want(201, "PUT", ".DS_Store", "x")
	l.want(201, "PUT", ".localized", "")
	l.want(201, "PUT", "Icon%0D", "")
	l.want(403, "MKCOL", "@eaDir", "")
	l.want(201, "PUT", "._a", "x")
	l.want(204, "DELETE", "._a", "")
	for _, name := range []string{"Thumbs.db", "desktop.ini", "~$report.docx"} {
		l.want(201, "PUT", name, "x")
		if got := l.want(207, "PROPPATCH", name, setTimeBody); !strings.Contains(got.body, "200 OK") {
			t.Errorf("PROPPATCH %s: %s", name, got.body)
		}
	}
	l.want(403, "PUT", ".stignore", "x")
	if got := l.list(""); len(got) != 1 {
		t.Errorf("the folder has %q", got)
	}
	l.want(423, "PUT", "a", "x")
	l.want(201, "PUT", "draft", "saved")
	l.want(201, "MOVE", "draft", "", "Destination: /dav/a", "If: <"+l.URL+"a> ("+token+")")
	l.login(api.ShareAddRequest{Name: "other", Write: true}).want(204, "PUT", "a", "other")
	l.want(204, "UNLOCK", "a", "", "Lock-Token: "+token)
	l.want(207, "PROPPATCH", "a", setTimeBody)
	if got := l.want(200, "HEAD", "a", "").header.Get("Last-Modified"); got != "Sun, 09 Sep 2001 01:46:40 GMT" {
		t.Errorf("the time is %s", got)
	}
}

func TestAnyHolderOfASharedLockMayWrite(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("").writer()
	sharedBody := strings.Replace(lockBody, "exclusive", "shared", 1)
	l.want(201, "MKCOL", "d", "")
	first := l.want(201, "LOCK", "d/a", sharedBody).header.Get("Lock-Token")
	second := l.want(201, "LOCK", "d/a", sharedBody).header.Get("Lock-Token")
	other := l.want(201, "LOCK", "d/b", sharedBody).header.Get("Lock-Token")
	l.want(423, "LOCK", "", lockBody)
	l.want(423, "PUT", "d/a", "nobody")
	l.want(201, "PUT", "d/a", "first", "If: ("+first+")")
	l.want(204, "PUT", "d/a", "second", "If: ("+second+")")
	l.want(423, "DELETE", "d", "", "If: </dav/d/a> ("+first+")")
	l.want(204, "DELETE", "d", "", "If: </dav/d/a> ("+first+") </dav/d/b> ("+other+")")
	l.want(200, "LOCK", "", lockBody)
	l.want(423, "LOCK", "c", sharedBody)
}

func TestPlusIsEscapedInAnswers(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("").writer()
	l.want(201, "PUT", "a+b", "x")
	for _, answer := range []string{
		l.want(207, "PROPFIND", "", "", "Depth: 1").body,
		l.want(207, "PROPPATCH", "a%2Bb", setTimeBody).body,
		l.want(200, "LOCK", "a+b", lockBody).body,
	} {
		if !strings.Contains(answer, "<d:href>/dav/a%2Bb</d:href>") {
			t.Errorf("got %s", answer)
		}
	}
}

func TestHostilePathsAndContent(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("needs symlinks and arbitrary names")
	}
	m := newMachine(t)
	must(t, os.Symlink(m.home, filepath.Join(m.root, "link")))
	l := m.start("").writer()
	l.want(201, "PUT", "a", "a")
	for _, path := range []string{"../home/config.toml", "%2e%2e/x", "..%2fx", "d%2Fx", "/../x", "./a", "a%00", ".lockstep/x", strings.Repeat("n", 300)} {
		l.want(400, "GET", path, "")
		l.want(400, "PUT", path, "x")
		l.want(400, "MOVE", "a", "", "Destination: /dav/"+path)
	}
	l.want(404, "GET", "/etc/passwd", "")
	l.want(400, "COPY", "a", "", "Destination: /link/a")
	l.want(502, "MOVE", "a", "", "Destination: http://elsewhere.example/dav/b")
	l.want(404, "GET", "link", "")
	l.want(404, "GET", "link/config.toml", "")
	l.want(404, "COPY", "link", "", "Destination: /dav/b")
	l.want(403, "DELETE", "", "")
	l.want(403, "PUT", ".lockstepignore", "*")
	l.want(405, "POST", "a", "")

	want := []string{"/dav/", "/dav/a"}
	for _, name := range []string{"page.html", "image.svg", `<b>&"'.txt`, "100% #1?", "line\r\nbreak\x01", "\xff\xfe", "]]>"} {
		l.want(201, "PUT", url.PathEscape(name), "<html><script>alert(1)</script>")
		h := l.want(200, "GET", url.PathEscape(name), "").header
		sandboxed := strings.HasSuffix(h.Get("Content-Security-Policy"), "sandbox") && h.Get("X-Content-Type-Options") == "nosniff"
		if !sandboxed || strings.Contains(h.Get("Content-Type"), "ml") {
			t.Errorf("%q is served with %v", name, h)
		}
		want = append(want, "/dav/"+name)
	}
	slices.Sort(want)
	if got := l.list(""); !slices.Equal(got, want) {
		t.Errorf("listed %q, want %q", got, want)
	}
}

func TestRightsAndRevocation(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("").writer()
	l.want(201, "PUT", "private", "secret")
	reader := l.login(api.ShareAddRequest{Name: "reader"})
	reader.want(200, "GET", "private", "")
	for _, method := range []string{"PUT", "DELETE", "MKCOL", "MOVE", "COPY", "LOCK", "PROPPATCH"} {
		reader.want(403, method, "private", "", "Destination: /dav/b")
	}

	camera := l.login(api.ShareAddRequest{Name: "camera", UploadOnly: true})
	camera.want(201, "PUT", "photo", "photo")
	if got := camera.want(200, "HEAD", "photo", "").header.Get("Content-Length"); got != "5" {
		t.Errorf("the upload has the length %q", got)
	}
	camera.want(403, "GET", "photo", "")
	for _, method := range []string{"GET", "HEAD", "PUT", "DELETE", "MOVE", "COPY"} {
		if got := camera.do(method, "private", "", "Destination: /dav/b"); got.status < 400 {
			t.Errorf("%s with an upload-only login: got %+v", method, got)
		}
	}
	if got := camera.list(""); !slices.Equal(got, []string{"/dav/", "/dav/photo"}) {
		t.Errorf("an upload-only login lists %q", got)
	}

	slow, status := l.beginPut("private", "Content-Length: 4")
	_, err := api.OpShareRemove.Call(l.ctx, l.api, api.ShareRemoveRequest{Folder: "docs", Name: l.Name})
	must(t, err)
	fmt.Fprint(slow, "late")
	if got := status(); got < 400 {
		t.Errorf("an upload that ends after the revocation: got %d", got)
	}
	l.want(401, "GET", "private", "")
	l.wantFile("private", "secret")
}

func TestWrongSecretsBlockNoValidOne(t *testing.T) {
	t.Parallel()
	l := newMachine(t).start("webdav_url = 'https://files.example'").writer()
	if l.URL != "https://files.example/dav/" {
		t.Errorf("the URL is %s", l.URL)
	}
	l.URL = "http://" + l.address
	link, err := api.OpShareLink.Call(l.ctx, l.api, api.ShareLinkRequest{Target: api.Target{Folder: "docs"}})
	must(t, err)
	wrong := l
	wrong.Password = "wrong"
	for i, path := range []string{"/dav/", "/link/wrong/"} {
		from := fmt.Sprint("X-Forwarded-For: 192.0.2.", i)
		for tries := 0; wrong.do("GET", path, "", from).status != 429; tries++ {
			if tries > 200 {
				t.Fatalf("guesses at %s are not limited", path)
			}
		}
		l.want(200, "OPTIONS", "/dav/", "", from)
		l.want(200, "GET", strings.TrimPrefix(link.URL, "https://files.example"), "", from)
	}
	wrong.want(401, "OPTIONS", "/dav/", "", "X-Forwarded-For: 192.0.2.9")
}

// renewCertificate writes a new pair, and makes the machine's client trust only that.
func (m *machine) renewCertificate(written time.Time) {
	public, private, err := ed25519.GenerateKey(nil)
	must(m.t, err)
	host, _, _ := net.SplitHostPort(m.address)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.ParseIP(host)}}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(m.t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	must(m.t, err)
	roots := x509.NewCertPool()
	for name, block := range map[string]*pem.Block{"cert.pem": {Type: "CERTIFICATE", Bytes: cert}, "key.pem": {Type: "PRIVATE KEY", Bytes: key}} {
		text := pem.EncodeToMemory(block)
		must(m.t, os.WriteFile(filepath.Join(m.home, name), text, 0o600))
		must(m.t, os.Chtimes(filepath.Join(m.home, name), written, written))
		roots.AppendCertsFromPEM(text)
	}
	m.http = &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}}
}

func TestCertificateIsReloaded(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.renewCertificate(time.Now().Add(-time.Hour))
	l := m.start("webdav_cert = 'cert.pem'\nwebdav_key = 'key.pem'").writer()
	if l.URL != "https://"+m.address+"/dav/" {
		t.Errorf("the URL is %s", l.URL)
	}
	l.want(201, "PUT", "a", "a")
	must(t, os.WriteFile(filepath.Join(m.home, "key.pem"), []byte("half written"), 0o600))
	l.want(200, "GET", "a", "")
	m.renewCertificate(time.Now())
	l.want(200, "GET", "a", "")
}

func TestSyncingGoesOnWithoutTheListener(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.address = "0.0.0.0:7420" // refused before it is opened
	must(t, os.WriteFile(filepath.Join(m.root, "a"), nil, 0o644))
	st := m.start("").status()
	state := st.Node.Public
	if text := render.WithCommands(state.Message, state.Actions); !strings.Contains(render.Message(state.Problem), "without encryption") ||
		!strings.Contains(text, "lockstep public on") {
		t.Errorf("got %+v", state)
	}
	if st.Folders[0].Files != 1 {
		t.Errorf("got %+v", st.Folders[0])
	}
	if _, err := api.OpShareAdd.Call(m.ctx, m.api, api.ShareAddRequest{Folder: "docs", Name: "phone", WebDAV: true}); err == nil {
		t.Error("created a login that nothing serves")
	}
}

func TestLitmus(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	if _, err := exec.LookPath("litmus"); err != nil {
		t.Skip("litmus is not installed")
	}
	m := newMachine(t).start("")
	app := m.app()
	inMount := app
	inMount.URL += "docs/"
	for name, l := range map[string]login{"login": m.writer(), "app": app, "app in a mount": inMount} {
		t.Run(name, func(t *testing.T) { runLitmus(t, l) })
	}
}

// runLitmus requires every test to pass without a warning, except those that store a custom property.
func runLitmus(t *testing.T, l login) {
	failure := regexp.MustCompile(`(\w+)\.* FAIL (.*)`)
	for _, suite := range []struct {
		name   string
		passes int
		fails  []string
	}{
		{name: "basic", passes: 16},
		{name: "copymove", passes: 13},
		{name: "http", passes: 4},
		// Litmus skips the 16 tests that build on propset.
		{name: "props", passes: 11, fails: []string{"propset", "propmanyns", "propget"}},
		// After its PUT, owner_modify sets a property. It runs with an exclusive, a shared and a directory's lock.
		{name: "locks", passes: 38, fails: []string{"owner_modify", "owner_modify", "owner_modify"}},
	} {
		cmd := exec.CommandContext(l.ctx, "litmus", l.URL, l.User, l.Password)
		cmd.Dir = t.TempDir()
		cmd.Env = append(os.Environ(), "TESTS="+suite.name)
		output, err := cmd.CombinedOutput()
		if err != nil && len(suite.fails) == 0 {
			t.Errorf("%s: %v", suite.name, err)
		}
		report := strings.ReplaceAll(string(output), "\r", "\n")
		var failed []string
		for _, match := range failure.FindAllStringSubmatch(report, -1) {
			name, cause := match[1], match[2]
			failed = append(failed, name)
			isRefused := strings.HasPrefix(cause, "(PROPPATCH") && strings.Contains(cause, "403 Forbidden")
			isNotStored := strings.HasPrefix(cause, "(No value given for property")
			if !isRefused && !isNotStored {
				t.Errorf("%s fails for another reason than a custom property: %s", name, cause)
			}
		}
		summary := fmt.Sprintf(": %d passed, %d failed.", suite.passes, len(suite.fails))
		if !slices.Equal(failed, suite.fails) || !strings.Contains(report, summary) || strings.Contains(report, "WARNING") {
			t.Errorf("%s: want %d passes, no warning and the failures %q\n%s", suite.name, suite.passes, suite.fails, report)
		}
	}
}

// This uses the settings of the how-to guide.
func TestRcloneKeepsTimes(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	if _, err := exec.LookPath("rclone"); err != nil {
		t.Skip("rclone is not installed")
	}
	m := newMachine(t).start("")
	for _, r := range []api.ShareAddRequest{{Name: "writer", Write: true}, {Name: "camera", UploadOnly: true}} {
		l := m.login(r)
		config := filepath.Join(t.TempDir(), "rclone.conf")
		rclone := func(args ...string) {
			t.Helper()
			if out, err := exec.CommandContext(m.ctx, "rclone", append([]string{"--config", config}, args...)...).CombinedOutput(); err != nil {
				t.Fatalf("rclone %s: %v\n%s", args[0], err, out)
			}
		}
		rclone("config", "create", "docs", "webdav", "vendor=rclone", "url="+l.URL, "user="+l.User, "pass="+l.Password, "--obscure")
		source := filepath.Join(t.TempDir(), "photo")
		must(t, os.WriteFile(source, []byte("photo"), 0o644))
		for _, taken := range []time.Time{time.Unix(1_000_000_000, 0), time.Unix(1_100_000_000, 0)} {
			must(t, os.Chtimes(source, taken, taken))
			rclone("copy", filepath.Dir(source), "docs:"+r.Name)
			head := m.settle()
			info, err := os.Stat(filepath.Join(m.root, r.Name, "photo"))
			must(t, err)
			if !info.ModTime().Equal(taken) {
				t.Errorf("%s: the time is %v, want %v", r.Name, info.ModTime(), taken)
			}
			rclone("copy", filepath.Dir(source), "docs:"+r.Name, "--immutable")
			if now := m.settle(); now != head {
				t.Errorf("%s: copying again has moved the head from %d to %d", r.Name, head, now)
			}
		}
	}
}
