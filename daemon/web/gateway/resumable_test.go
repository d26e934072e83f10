package gateway_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	tusd "github.com/tus/tusd/v2/pkg/handler"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
)

const (
	tusVersion = "Tus-Resumable: 1.0.0"
	// sentModTime is in milliseconds.
	sentModTime = 1_500_000_000_000
)

// sender is a tus client.
type sender struct {
	login
	authorization string
}

// sender signs in to the files API.
func (l login) sender() sender {
	l.t.Helper()
	l.URL = "http://" + l.address + "/api/v1/"
	request := fmt.Sprintf(`{"user":%q,"password":%q}`, l.User, l.Password)
	response := l.want(200, "POST", "login", request, "Content-Type: application/json")
	var signedIn struct{ Token string }
	must(l.t, json.Unmarshal([]byte(response.body), &signedIn))
	return sender{l, "Authorization: Bearer " + signedIn.Token}
}

func (s sender) announce(status int, path string, size int) (upload string) {
	s.t.Helper()
	return s.announceIn(status, "", path, size)
}

// announceIn is like announce for a path that starts at the directory with the ID in.
func (s sender) announceIn(status int, in, path string, size int) (upload string) {
	s.t.Helper()
	metadata := map[string]string{"folder": "docs", "in": in, "path": path, "modified": fmt.Sprint(int64(sentModTime))}
	response := s.want(status, "POST", "uploads/", "", s.authorization, tusVersion,
		fmt.Sprint("Upload-Length: ", size), "Upload-Metadata: "+tusd.SerializeMetadataHeader(metadata))
	return "uploads/" + response.header.Get("Location")
}

func (s sender) send(status int, upload string, offset int, data string) {
	s.t.Helper()
	s.want(status, "PATCH", upload, data, s.authorization, tusVersion,
		fmt.Sprint("Upload-Offset: ", offset), "Content-Type: application/offset+octet-stream")
}

func TestResumableUploadsOfLogin(t *testing.T) {
	t.Parallel()
	m := newMachine(t).start("")
	dav := m.login(api.ShareAddRequest{Name: "anna", Write: true, Quota: 100_000})
	anna := dav.sender()
	reader := m.login(api.ShareAddRequest{Name: "reader"}).sender()
	reader.announce(403, "a", 1)
	anna.announce(403, ".lockstepignore", 1)
	anna.announce(400, "../a", 1)
	sender{anna.login, "Authorization: Bearer wrong"}.announce(401, "a", 1)

	large := strings.Repeat("x", 60_000)
	upload := anna.announce(201, "new/deep/large", len(large))
	anna.announce(507, "second", len(large))
	dav.want(507, "PUT", "second", large)
	reader.send(404, upload, 0, "y")
	anna.send(204, upload, 0, large)
	m.wantFile("new/deep/large", large)

	upload = anna.announce(201, "taken", 4)
	dav.want(201, "PUT", "taken", "first")
	anna.send(412, upload, 0, "late")
	anna.announce(412, "taken", 4)
	m.wantFile("taken", "first")

	phone := m.login(api.ShareAddRequest{Name: "phone", UploadOnly: true}).sender()
	phone.announce(403, "taken", 4)
	phone.send(204, phone.announce(201, "new/photo", 5), 0, "photo")
	m.wantFile("new/photo", "photo")
}

type occupant struct{ Kind, ID string }

func (s sender) check(paths ...string) []occupant {
	s.t.Helper()
	request, err := json.Marshal(map[string]any{"folder": "docs", "paths": paths})
	must(s.t, err)
	response := s.want(200, "POST", "upload-check", string(request), s.authorization, "Content-Type: application/json")
	var found struct{ Items []occupant }
	must(s.t, json.Unmarshal([]byte(response.body), &found))
	return found.Items
}

func TestUploadFollowsItsDirectory(t *testing.T) {
	t.Parallel()
	m := newMachine(t).start("")
	dav := m.writer()
	anna := dav.sender()
	byPath := anna.announce(201, "trip/day/50%25", 1)
	trip := anna.check("trip")[0].ID
	byID := anna.announceIn(201, trip, "b", 1)
	late := anna.announceIn(201, trip, "day/c", 1)
	dav.want(201, "MOVE", "trip", "", "Destination: /dav/rome")
	anna.send(204, byPath, 0, "a")
	anna.send(204, byID, 0, "b")
	m.wantFile("rome/day/50%", "a")
	m.wantFile("rome/b", "b")

	dav.want(204, "DELETE", "rome", "")
	refusal := anna.want(422, "PATCH", late, "c", anna.authorization, tusVersion,
		"Upload-Offset: 0", "Content-Type: application/offset+octet-stream")
	if !strings.Contains(refusal.body, "its folder has been deleted") {
		t.Errorf("the refusal is %s", refusal.body)
	}
	anna.announceIn(422, trip, "new/d", 1)
	dav.want(404, "PROPFIND", "trip", "", "Depth: 0")
	dav.want(404, "PROPFIND", "rome", "", "Depth: 0")
}

func TestUploadCheckKnowsBothFormsAndPassesOverUnusableNames(t *testing.T) {
	t.Parallel()
	dav := newMachine(t).start("").writer()
	dav.want(201, "PUT", "caf%C3%A9", "x")
	got := dav.sender().check(strings.Repeat("x", 300), ".lockstep/a", "caf\u00e9/below", "cafe\u0301")
	if want := []occupant{{}, {}, {}, {Kind: "file"}}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestUploadLinkNamesWhatItRefusesAndEndsWithItsDirectory(t *testing.T) {
	t.Parallel()
	m := newMachine(t).start("")
	dav := m.writer()
	dav.want(201, "MKCOL", "inbox", "")
	request := api.ShareLinkRequest{Target: api.Target{Folder: "docs", Rel: "inbox"}, UploadOnly: true}
	link, err := api.OpShareLink.Call(m.ctx, m.api, request)
	must(t, err)
	visitor := sender{login{machine: m}, "Authorization: none"}
	visitor.URL = strings.TrimSuffix(link.URL, "/") + "/"
	const part = "--b\r\nContent-Disposition: form-data; name=file; filename=%s\r\n\r\ntext\r\n"
	form := fmt.Sprintf(part+part+"--b--\r\n", "Thumbs.db", "photo")
	page := visitor.want(403, "POST", "", form, "Content-Type: multipart/form-data; boundary=b")
	if !strings.Contains(page.body, "“Thumbs.db” was not saved") {
		t.Errorf("the page is %s", page.body)
	}
	m.wantFile("inbox/photo", "text")

	upload := visitor.announce(201, "late", 1)
	dav.want(204, "DELETE", "inbox", "")
	if page := visitor.want(410, "GET", "", ""); !strings.Contains(page.body, "no longer works") {
		t.Errorf("the page is %s", page.body)
	}
	visitor.send(410, upload, 0, "x")
}

func TestResumableUploadsToLink(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	must(t, os.MkdirAll(filepath.Join(m.root, "inbox", "mine"), 0o755))
	m.start("")
	request := api.ShareLinkRequest{Target: api.Target{Folder: "docs", Rel: "inbox"}, UploadOnly: true}
	link, err := api.OpShareLink.Call(m.ctx, m.api, request)
	must(t, err)
	visitor := sender{login{machine: m}, "Authorization: none"}
	visitor.URL = strings.TrimSuffix(link.URL, "/") + "/"

	for _, c := range []struct{ sent, saved string }{
		{"trip/day/a.txt", "trip/day/a.txt"},
		{"trip/day/a.txt", "trip/day/a (2).txt"},
		{"mine/a", "mine (2)/a"},
		{"mine/b", "mine (2)/b"},
		{".ssh/config", "_.ssh/config"},
	} {
		visitor.send(204, visitor.announce(201, c.sent, len(c.saved)), 0, c.saved)
		m.wantFile("inbox/"+c.saved, c.saved)
		info, err := os.Stat(filepath.Join(m.root, "inbox", c.saved))
		must(t, err)
		if info.ModTime().UnixMilli() != sentModTime {
			t.Errorf("%s has the time %v", c.saved, info.ModTime())
		}
	}

	visitor.announce(403, ".git/config", 1)

	upload := visitor.announce(201, "unfinished", 2)
	visitor.send(204, upload, 0, "a")
	if got := m.uploadSenders(); len(got) != 1 || got[0].Kind != api.ShareKindLink || got[0].Name != link.Name {
		t.Errorf("the senders are %+v, want the link", got)
	}
	_, err = api.OpShareRemove.Call(m.ctx, m.api, api.ShareRemoveRequest{Folder: "docs", Name: link.Name})
	must(t, err)
	visitor.send(410, upload, 1, "b")
	for {
		left, err := os.ReadDir(home.Dir(m.home).Path(home.SharedUploadsDir))
		must(t, err)
		if len(left) == 0 {
			break
		}
		must(t, m.ctx.Err())
		time.Sleep(50 * time.Millisecond)
	}
}

// unfinished returns what `status --space` says of unfinished uploads.
func (m *machine) unfinished() int64 {
	m.t.Helper()
	space, err := api.OpSpace.Call(m.ctx, m.api, api.SpaceRequest{})
	must(m.t, err)
	return space.UnfinishedUploads
}

func (m *machine) uploadSenders() []api.UploadSender {
	m.t.Helper()
	space, err := api.OpSpace.Call(m.ctx, m.api, api.SpaceRequest{})
	must(m.t, err)
	return space.UploadSenders
}

func (m *machine) discardUploads(sender api.UploadSender) api.DiscardUploadsResult {
	m.t.Helper()
	result, err := api.OpDiscardUploads.Call(m.ctx, m.api, api.DiscardUploadsRequest{Sender: sender.ID})
	must(m.t, err)
	return result
}

func TestOwnerDiscardsTheUnfinishedUploadsOfOneSender(t *testing.T) {
	t.Parallel()
	m := newMachine(t).start("")
	anna := m.login(api.ShareAddRequest{Name: "anna", Write: true, Quota: 100_000}).sender()
	ben := m.login(api.ShareAddRequest{Name: "ben", Write: true}).sender()
	began := time.Now()
	anna.send(204, anna.announce(201, "finished", 4), 0, "done")
	film := anna.announce(201, "film", 60_000)
	anna.send(204, film, 0, "start")
	anna.send(204, anna.announce(201, "song", 10), 0, "la")
	letter := ben.announce(201, "letter", 4)
	ben.send(204, letter, 0, "de")

	senders := m.uploadSenders()
	var got []string
	for _, s := range senders {
		got = append(got, fmt.Sprintf("%s %s %s %d %d", s.Kind, s.Name, s.Folder, s.Files, s.Bytes))
		if s.Expires.Before(began.Add(24 * time.Hour)) {
			t.Errorf("the uploads of %s expire at %v", s.Name, s.Expires)
		}
	}
	if want := "login anna docs 2 7, login ben docs 1 2"; strings.Join(got, ", ") != want {
		t.Fatalf("the senders are %q, want %q", got, want)
	}

	if result := m.discardUploads(senders[0]); result.Freed != 7 {
		t.Errorf("got %+v, want 7 bytes freed", result)
	}
	if left := m.unfinished(); left != 2 {
		t.Errorf("unfinished uploads take %d bytes, want 2", left)
	}
	anna.send(404, film, 5, "more")
	whole := strings.Repeat("x", 60_000) // It fits only if the quota is free again.
	anna.send(204, anna.announce(201, "film", len(whole)), 0, whole)
	m.wantFile("film", whole)
	ben.send(204, letter, 2, "ar")
	m.wantFile("letter", "dear")
}

func TestDiscardingKeepsAnUploadThatIsArriving(t *testing.T) {
	t.Parallel()
	m := newMachine(t).start("")
	anna := m.login(api.ShareAddRequest{Name: "anna", Write: true}).sender()
	half := strings.Repeat("x", 2<<20)
	upload := anna.announce(201, "film", 2*len(half))
	conn, err := net.Dial("tcp", m.address)
	must(t, err)
	defer conn.Close()
	_, err = fmt.Fprintf(conn, "PATCH /api/v1/%s HTTP/1.1\r\nHost: %s\r\n%s\r\n%s\r\nUpload-Offset: 0\r\n"+
		"Content-Type: application/offset+octet-stream\r\nContent-Length: %d\r\n\r\n%s",
		upload, m.address, anna.authorization, tusVersion, 2*len(half), half)
	must(t, err)
	for m.unfinished() == 0 {
		time.Sleep(10 * time.Millisecond)
	}

	if result := m.discardUploads(m.uploadSenders()[0]); result != (api.DiscardUploadsResult{Arriving: 1}) {
		t.Errorf("got %+v, want the upload to be kept", result)
	}
	_, err = io.WriteString(conn, half)
	must(t, err)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	must(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		t.Fatalf("the upload ended with %s", response.Status)
	}
	m.wantFile("film", half+half)
}

// trickle sends a little data at a time, until w is closed.
func trickle(w io.Writer) {
	for {
		if _, err := io.WriteString(w, "more"); err != nil {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func TestUploadsEndWhenRightsAreLowered(t *testing.T) {
	t.Parallel()
	m := newMachine(t).start("")
	for _, c := range []struct {
		change api.ShareSetRequest
		status int
	}{
		{api.ShareSetRequest{Name: "reader", Write: new(false)}, 403},
		{api.ShareSetRequest{Name: "limited", Quota: new(int64(1))}, 507},
	} {
		dav := m.login(api.ShareAddRequest{Name: c.change.Name, Write: true})
		browser := dav.sender()
		upload := browser.announce(201, "film", 100_000)
		browser.send(204, upload, 0, "start")
		if got := m.unfinished(); got != 5 {
			t.Errorf("%s: unfinished uploads take %d bytes, want 5", c.change.Name, got)
		}
		slow, putStatus := dav.beginPut("put", "Content-Length: 10000000")

		c.change.Folder = "docs"
		_, err := api.OpShareSet.Call(m.ctx, m.api, c.change)
		must(t, err)
		browser.send(c.status, upload, 5, "more")
		go trickle(slow)
		if got := putStatus(); got != c.status {
			t.Errorf("%s: PUT got %d, want %d", c.change.Name, got, c.status)
		}
		if got := m.unfinished(); got != 0 {
			t.Errorf("%s: refused uploads still take %d bytes", c.change.Name, got)
		}
	}
}
