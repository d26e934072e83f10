package e2e

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"io/fs"
	"mime/multipart"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// linkOwner is a machine that serves links.
type linkOwner struct {
	t    *testing.T
	ctx  context.Context
	node *harness.Node
}

func newLinkOwner(t *testing.T, ctx context.Context, files map[string]string) linkOwner {
	t.Helper()
	node := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	must(t, node.Stop(ctx))
	config := filepath.Join(node.Home, "config.toml")
	settings, err := os.ReadFile(config)
	must(t, err)
	must(t, os.WriteFile(config, fmt.Appendf(settings, "\nwebdav_listen = %q\n", freeAddress(t)), 0o600))
	for path, content := range files {
		writeFile(t, node, path, []byte(content))
	}
	must(t, node.Start(ctx))
	lockstep(t, ctx, node, 0, "wait")
	return linkOwner{t, ctx, node}
}

func (o linkOwner) link(path string, flags ...string) api.ShareLink {
	o.t.Helper()
	args := append([]string{"share", "link", "--json", folderName + ":" + path}, flags...)
	var link api.ShareLink
	must(o.t, json.Unmarshal([]byte(lockstep(o.t, o.ctx, o.node, 0, args...).Stdout), &link))
	return link
}

// visitor uses links as a stranger does. It checks what every response must have.
type visitor struct{ t *testing.T }

type linkResponse struct {
	status int
	header http.Header
	body   string
}

func (v visitor) request(method, address string, body io.Reader, header ...string) linkResponse {
	v.t.Helper()
	r, err := http.NewRequestWithContext(v.t.Context(), method, address, body)
	must(v.t, err)
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	response, err := http.DefaultClient.Do(r)
	must(v.t, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	must(v.t, err)
	for name, want := range map[string]string{
		"Referrer-Policy": "no-referrer", "X-Robots-Tag": "noindex", "X-Content-Type-Options": "nosniff", "Content-Security-Policy": "default-src 'none'",
	} {
		if got := response.Header.Get(name); !strings.Contains(got, want) {
			v.t.Errorf("%s: %s is %q", address, name, got)
		}
	}
	if bytes.Contains(content, []byte(outsideLink)) {
		v.t.Errorf("%s reveals a file outside the link", address)
	}
	return linkResponse{response.StatusCode, response.Header, string(content)}
}

func (v visitor) get(address string, status int, header ...string) linkResponse {
	v.t.Helper()
	response := v.request("GET", address, nil, header...)
	if response.status != status {
		v.t.Errorf("%s: got status %d, want %d", address, response.status, status)
	}
	return response
}

// formOf returns a form with files, which are given as pairs of a name and a content.
func formOf(t *testing.T, files ...string) (body []byte, contentType string) {
	var buffer bytes.Buffer
	form := multipart.NewWriter(&buffer)
	for pair := range slices.Chunk(files, 2) {
		part, err := form.CreateFormFile("file", pair[0])
		must(t, err)
		_, err = io.WriteString(part, pair[1])
		must(t, err)
	}
	must(t, form.Close())
	return buffer.Bytes(), form.FormDataContentType()
}

func (v visitor) send(address string, files ...string) linkResponse {
	v.t.Helper()
	body, contentType := formOf(v.t, files...)
	return v.request("POST", address, bytes.NewReader(body), "Content-Type", contentType)
}

// outsideLink is the content of a file that no link leads to.
const outsideLink = "salary-7f3a9c"

const scriptPage = `<script>document.title = "attacked"</script>`

func TestLinks(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("the names in this test cannot exist on Windows")
	}
	hostile := []string{`"><img src=x onerror=alert(1)>`, "javascript:alert(1)", `a?b#c%2e`, `a\..\..\up`, "line\r\nSet-Cookie: a=b"}
	files := map[string]string{
		"private.txt": outsideLink, "public-2/private.txt": outsideLink, "inbox/taken.txt": outsideLink,
		"public/deep/notes.txt": "0123456789", "public/page.html": scriptPage, "public/drawing.svg": scriptPage, "public/fake.png": scriptPage,
	}
	for _, name := range hostile {
		files["public/names/"+name] = name
	}
	ctx := testContext(t, 3*time.Minute)
	owner := newLinkOwner(t, ctx, files)
	must(t, os.Symlink("../private.txt", treePath(owner.node, "public/shortcut")))
	lockstep(t, ctx, owner.node, 0, "wait")
	public := owner.link("public").URL

	t.Run("traversal", func(t *testing.T) {
		v := visitor{t}
		file := owner.link("public/deep/notes.txt").URL
		for _, path := range []string{
			"../private.txt", "%2e%2e/private.txt", "..%2Fprivate.txt", "deep/../../private.txt", "/private.txt", `..%5Cprivate.txt`,
			"../public-2/private.txt", "shortcut", "deep%2Fnotes.txt", "%00", ".lockstep/",
		} {
			v.get(public+path+"?download", 404)
			v.get(file+path+"?download", 404)
		}
		if strings.Contains(v.get(public, 200).body, "shortcut") {
			t.Error("the listing has a symlink")
		}
		v.get(strings.TrimSuffix(public, "/")+"a/", 404)
		if got := v.send(public, "new.txt", "x"); got.status != 405 {
			t.Errorf("an upload to a link for reading got status %d", got.status)
		}
	})

	t.Run("hostile names", func(t *testing.T) {
		v := visitor{t}
		page := v.get(public+"names", 200).body
		var found []string
		for _, match := range regexp.MustCompile(`href="\./([^"]*\?download)"`).FindAllStringSubmatch(page, -1) {
			got := v.get(public+"names/"+html.UnescapeString(match[1]), 200)
			found = append(found, got.body)
			if got.header.Get("Set-Cookie") != "" {
				t.Error("a name has become a header")
			}
		}
		if !slices.Equal(found, slices.Sorted(slices.Values(hostile))) || strings.Contains(page, "<img src=x") {
			t.Errorf("downloaded %q from:\n%s", found, page)
		}
	})

	t.Run("HTML", func(t *testing.T) {
		v := visitor{t}
		for _, name := range []string{"page.html", "drawing.svg", "fake.png"} {
			if strings.Contains(v.get(public+name, 200).body, scriptPage) {
				t.Errorf("the page of %s has its script", name)
			}
			for _, query := range []string{"?view", "?download"} {
				header := v.get(public+name+query, 200).header
				harmless := slices.Contains([]string{"application/octet-stream", "image/png"}, header.Get("Content-Type"))
				if !harmless || !strings.Contains(header.Get("Content-Security-Policy"), "sandbox") {
					t.Errorf("%s%s is sent with %v", name, query, header)
				}
			}
		}
		if strings.Contains(v.get(public+"fake.png?thumbnail", 200).body, "script") {
			t.Error("a file is its own thumbnail")
		}
	})

	t.Run("downloads", func(t *testing.T) {
		v := visitor{t}
		if got := v.get(public+"deep/notes.txt?download", 206, "Range", "bytes=2-4").body; got != "234" {
			t.Errorf("the range is %q", got)
		}
		v.get(public+"deep/notes.txt?download", 200, "Range", "bytes=0-0,2-2")
		data := v.get(public+"?zip", 200).body
		zipped, err := zip.NewReader(strings.NewReader(data), int64(len(data)))
		must(t, err)
		for _, f := range zipped.File {
			if !filepath.IsLocal(f.Name) || strings.ContainsAny(f.Name, "\\:\n") {
				t.Errorf("the zip has the name %q", f.Name)
			}
		}
		if got, err := fs.ReadFile(zipped, "deep/notes.txt"); string(got) != "0123456789" || len(zipped.File) != 11 {
			t.Errorf("the zip has %d entries, and notes with %q (error %v)", len(zipped.File), got, err)
		}
	})

	t.Run("extended", func(t *testing.T) {
		name := owner.link("public/deep").Name
		printed := lockstep(t, ctx, owner.node, 0, "share", "set", folderName, name, "--expires", "never").Stdout
		if !strings.Contains(printed, "to "+folderName+":public/deep is read-only") || !strings.Contains(printed, "URL stays the same") {
			t.Errorf("got %q", printed)
		}
	})

	t.Run("explanation", func(t *testing.T) {
		for path, want := range map[string]bool{"": true, "public": true, "public/deep/notes.txt": false} {
			for _, revision := range []string{"", "@head"} {
				printed := lockstep(t, ctx, owner.node, 0, "share", "link", folderName+":"+path+revision).Stderr
				if strings.Contains(printed, "stay hidden") != want {
					t.Errorf("link to %q: %s", path+revision, printed)
				}
			}
		}
	})

	t.Run("ended", func(t *testing.T) {
		v := visitor{t}
		printed := lockstep(t, ctx, owner.node, 0, "share", "link", folderName+":public", "--name", "brief")
		if !strings.Contains(printed.Stderr, "█") || !strings.Contains(printed.Stderr, "lockstep share rm "+folderName+" brief") {
			t.Errorf("the QR code or the way to revoke the link is missing from:\n%s", printed.Stderr)
		}
		address := strings.TrimSpace(printed.Stdout)
		v.get(address, 200)
		lockstep(t, ctx, owner.node, 0, "share", "rm", folderName, "brief")
		for _, path := range []string{"", "?zip", "deep/notes.txt?download", "fake.png?thumbnail", "missing"} {
			if body := v.get(address+path, 410).body; strings.Contains(body, "public") {
				t.Errorf("a revoked link names its directory:\n%s", body)
			}
		}
	})

	t.Run("expired", func(t *testing.T) {
		testutil.SkipUnlessExtended(t)
		v := visitor{t}
		link := owner.link("public", "--expires", time.Now().Add(20*time.Second).Format(time.RFC3339))
		time.Sleep(time.Until(link.Expires.Add(time.Second)))
		v.get(link.URL, 410)
		v.get(link.URL+"deep/notes.txt?download", 410)
	})

	t.Run("upload only", func(t *testing.T) {
		v := visitor{t}
		inbox := owner.link("inbox", "--upload-only", "--quota", "1MiB").URL
		for _, query := range []string{"", "?zip", "?download"} {
			if body := v.get(inbox+query, 200).body; strings.Contains(body, "taken") {
				t.Errorf("the form names a file:\n%s", body)
			}
		}
		v.get(inbox+"taken.txt?download", 404)
		if status := sendHalf(t, inbox); status != 400 {
			t.Errorf("an interrupted upload got status %d", status)
		}
		if got := v.send(inbox, "taken.txt", "other", "../../escape.txt", "inside", ".envrc", "hidden"); !strings.Contains(got.body, "3 files have arrived") {
			t.Errorf("got status %d:\n%s", got.status, got.body)
		}
		if got := v.send(inbox, "large", strings.Repeat("x", 1<<20+1000)); got.status != http.StatusInsufficientStorage {
			t.Errorf("an upload beyond the quota got status %d", got.status)
		}
		lockstep(t, ctx, owner.node, 0, "wait")
		waitContent(t, ctx, treePath(owner.node, "inbox/taken.txt"), outsideLink)
		waitContent(t, ctx, treePath(owner.node, "inbox/escape.txt"), "inside")
		waitContent(t, ctx, treePath(owner.node, "inbox/_.envrc"), "hidden")
		if entries, err := os.ReadDir(treePath(owner.node, "inbox")); len(entries) != 4 {
			t.Errorf("the directory has %v (error %v)", entries, err)
		}
	})
}

// sendHalf stops in the middle of a file, and returns the status of the answer.
func sendHalf(t *testing.T, address string) int {
	body, contentType := formOf(t, "half", strings.Repeat("x", 200_000))
	target, err := url.Parse(address)
	must(t, err)
	conn, err := net.Dial("tcp", target.Host)
	must(t, err)
	defer conn.Close()
	_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s",
		target.Path, target.Host, contentType, len(body), body[:len(body)/2])
	must(t, err)
	must(t, conn.(*net.TCPConn).CloseWrite())
	var status int
	_, err = fmt.Fscanf(conn, "HTTP/1.1 %d", &status)
	must(t, err)
	return status
}
