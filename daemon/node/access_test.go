package node

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/node/shareadmin"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// accessFixture is a member whose logins and links are used without HTTP. Its folder has secret, pub/a,
// pub/sub/b and pub-private/c, and the symlinks pub/up and pub/file.
type accessFixture struct {
	*hostFixture
	admin   *shareadmin.Service
	shares  *access.Shares
	baseURL string
}

func newAccessFixture(t *testing.T) *accessFixture {
	t.Parallel()
	f := &accessFixture{hostFixture: newHostFixture(t), baseURL: "https://example.com"}
	n := f.n
	f.shares = access.New(accessOptionsOf(n))
	f.shares.Register(access.Handlers{Admin: func() access.Admin { return f.admin }, Status: n.reporter.Status})
	f.admin = newShareAdmin(n, func() string { return f.baseURL })
	for _, p := range []string{"pub", "pub/sub", "pub-private"} {
		f.owner(api.DriveChange{Action: api.DriveMakeDirectory, Path: api.RawPath(p)}, "")
	}
	for _, p := range []string{"secret", "pub/a", "pub/sub/b", "pub-private/c"} {
		f.owner(saveOf(p, p), p)
	}
	f.owner(api.DriveChange{Action: api.DriveMakeSymlink, Path: "pub/up", Target: ".."}, "")
	f.owner(api.DriveChange{Action: api.DriveMakeSymlink, Path: "pub/file", Target: "../secret"}, "")
	f.settle()
	return f
}

func accessOptionsOf(n *node) access.Options {
	return accessOptions(n.environment, n.storeLayer, n.consensusLayer, n.storageLayer, n.historyLayer, n.receiver, n.host, n.appGate)
}

func saveOf(p, text string) api.DriveChange {
	return api.DriveChange{Action: api.DriveSave, Path: api.RawPath(p), Size: int64(len(text))}
}

func changeOf(action api.DriveAction, from, p string) api.DriveChange {
	return api.DriveChange{Action: action, From: api.RawPath(from), Path: api.RawPath(p), Recursive: true}
}

// owner queues a change by the member.
func (f *accessFixture) owner(c api.DriveChange, text string) {
	f.t.Helper()
	c.Folder = "docs"
	_, err := f.n.writer.Change(f.ctx, c, strings.NewReader(text))
	f.must(err)
}

func (f *accessFixture) settle() {
	f.t.Helper()
	_, err := f.n.waiter.Wait(f.ctx, api.WaitRequest{})
	f.must(err)
}

func (f *accessFixture) login(r api.ShareAddRequest) *access.Access {
	f.t.Helper()
	r.Folder = "docs"
	r.WebDAV = true
	login, err := f.admin.Add(f.ctx, r)
	f.must(err)
	a, err := f.shares.Login(login.User, login.Password)
	f.must(err)
	return a
}

func (f *accessFixture) link(p string, r api.ShareLinkRequest) *access.Access {
	f.t.Helper()
	r.Target = api.Target{Folder: "docs", Rel: api.RawPath(p)}
	link, err := f.admin.Link(f.ctx, r)
	f.must(err)
	a, err := f.shares.Link(path.Base(link.URL))
	f.must(err)
	return a
}

func (f *accessFixture) revoke(a *access.Access) {
	f.t.Helper()
	_, err := f.admin.Remove(f.ctx, api.ShareRemoveRequest{Folder: "docs", Name: a.Share().Name})
	f.must(err)
}

func (f *accessFixture) change(a *access.Access, c api.DriveChange, text string) error {
	_, err := a.Change(f.ctx, c, strings.NewReader(text))
	return err
}

func (f *accessFixture) put(a *access.Access, p, text string) error {
	return f.change(a, saveOf(p, text), text)
}

func (f *accessFixture) walk(a *access.Access, dir id.Path) (paths []string) {
	f.t.Helper()
	f.must(a.List(f.ctx, dir, func(e api.DriveEntry) error {
		p := dir.Join(string(e.Name))
		paths = append(paths, string(p))
		if e.Kind == api.DriveDirectory {
			paths = append(paths, f.walk(a, p)...)
		}
		return nil
	}))
	return paths
}

func (f *accessFixture) wantPaths(a *access.Access, want string) {
	f.t.Helper()
	if got := strings.Join(f.walk(a, ""), ", "); got != want {
		f.t.Errorf("%s sees %q, want %q", a.Share().Name, got, want)
	}
}

func (f *accessFixture) wantText(a *access.Access, p id.Path, want string) {
	f.t.Helper()
	r, _, err := a.Open(f.ctx, p)
	f.must(err)
	defer r.Close()
	f.must(iotest.TestReader(r, []byte(want)))
}

func (f *accessFixture) wantStatus(what string, err error, want int) {
	f.t.Helper()
	if err == nil || access.HTTPStatus(err) != want {
		f.t.Errorf("%s: got the error %v, want status %d", what, err, want)
	}
}

func (f *accessFixture) wantHidden(a *access.Access, want int, paths ...id.Path) {
	f.t.Helper()
	for _, p := range paths {
		_, err := a.Stat(f.ctx, p)
		f.wantStatus("stat "+string(p), err, want)
		_, _, err = a.Open(f.ctx, p)
		f.wantStatus("open "+string(p), err, want)
		f.wantStatus("list "+string(p), a.List(f.ctx, p, func(api.DriveEntry) error { return nil }), want)
	}
}

// unread fails the test if an upload is read.
type unread struct{ t *testing.T }

func (u unread) Read([]byte) (int, error) {
	u.t.Error("the data of a refused upload was read")
	return 0, io.EOF
}

func TestLinkReachesOnlyItsRoot(t *testing.T) {
	f := newAccessFixture(t)
	dir := f.link("pub", api.ShareLinkRequest{})
	file := f.link("pub/a", api.ShareLinkRequest{})
	old := f.link("pub", api.ShareLinkRequest{Rev: api.Rev{Kind: api.RevHead, Text: "HEAD"}})
	f.wantPaths(dir, "a, sub, sub/b")
	f.wantText(dir, "sub/b", "pub/sub/b")
	f.wantHidden(dir, http.StatusBadRequest, "..", "../secret", "sub/../../secret", "/secret", "sub//b", "./a", "a\x00", "../pub-private/c")
	f.wantHidden(dir, http.StatusNotFound, "secret", "up", "up/secret", "file", `..\secret`, "a/b", "pub/a")
	f.wantHidden(file, http.StatusNotFound, "a", "sub")
	f.wantStatus("put", f.put(dir, "new", "x"), http.StatusForbidden)
	f.wantStatus("add", dir.Add(f.ctx, access.Addition{Name: "new", Size: 1}, unread{t}), http.StatusForbidden)
	if _, err := f.admin.Set(f.ctx, api.ShareSetRequest{Folder: "docs", Name: dir.Share().Name, Write: new(true)}); err == nil {
		t.Error("a link was given the right to write")
	}

	f.owner(changeOf(api.DriveRename, "pub/a", "pub/a~"), "")
	f.owner(saveOf("pub/a", "edited"), "edited")
	f.owner(changeOf(api.DriveRemove, "", "pub/a~"), "")
	f.owner(changeOf(api.DriveRename, "pub", "moved"), "")
	f.owner(changeOf(api.DriveRename, "pub-private", "pub"), "")
	f.owner(changeOf(api.DriveRename, "moved/sub", "sub"), "")
	f.settle()
	f.wantPaths(dir, "a")
	f.wantText(file, "", "edited")
	f.wantPaths(old, "a, sub, sub/b")
	f.wantText(old, "a", "pub/a")

	f.owner(changeOf(api.DriveRemove, "", "moved/a"), "")
	f.owner(saveOf("moved/a", "another"), "another")
	f.settle()
	f.wantHidden(file, http.StatusNotFound, "")
}

func TestUploadOnlyLoginSeesOnlyItsUploads(t *testing.T) {
	f := newAccessFixture(t)
	phone := f.login(api.ShareAddRequest{Name: "phone", UploadOnly: true})
	other := f.login(api.ShareAddRequest{Name: "other", UploadOnly: true})
	f.wantPaths(phone, "")
	f.wantHidden(phone, http.StatusNotFound, "secret", "pub", "pub/a")
	f.wantStatus("put in a hidden directory", f.put(phone, "pub/x", "x"), http.StatusNotFound)
	for _, p := range []string{"pub", "pub", "new"} {
		f.must(f.change(phone, changeOf(api.DriveMakeDirectory, "", p), ""))
	}
	f.must(f.put(other, "theirs", "x"))
	f.must(f.put(phone, "pub/photo", "one"))
	f.must(f.put(phone, "pub/photo", "two"))
	for _, text := range []string{"three", "three"} {
		f.must(f.put(phone, "part", text))
		f.must(f.change(phone, changeOf(api.DriveRename, "part", "pub/photo"), ""))
	}
	f.settle()
	f.wantPaths(phone, "new, pub, pub/photo")
	f.wantPaths(other, "theirs")

	_, _, err := phone.Open(f.ctx, "pub/photo")
	f.wantStatus("download", err, http.StatusForbidden)
	for _, c := range []api.DriveChange{
		saveOf("pub/a", "x"), saveOf("theirs", "x"), saveOf("pub/file", "x"), saveOf("pub/sub", "x"),
		changeOf(api.DriveRemove, "", "pub/photo"), changeOf(api.DriveRemove, "", "new"), changeOf(api.DriveRemove, "", "pub"),
		changeOf(api.DriveRename, "pub/photo", "secret"), changeOf(api.DriveRename, "pub", "mine"), changeOf(api.DriveRename, "pub/photo", "new"),
		changeOf(api.DriveCopy, "pub", "copy"), changeOf(api.DriveMakeDirectory, "", "secret"),
	} {
		_, err := phone.Change(f.ctx, c, unread{t})
		f.wantStatus(string(c.Action)+" "+string(c.Path), err, http.StatusForbidden)
	}
	for _, c := range []api.DriveChange{
		changeOf(api.DriveRename, "secret", "mine"), changeOf(api.DriveCopy, "secret", "mine"), changeOf(api.DriveRemove, "", "secret"),
	} {
		f.wantStatus(string(c.Action), f.change(phone, c, ""), http.StatusNotFound)
	}

	f.owner(saveOf("pub/photo", "retouched"), "retouched")
	f.owner(changeOf(api.DriveRename, "new", "pub/sub/new"), "")
	f.settle()
	f.wantPaths(phone, "pub, pub/sub, pub/sub/new")
	f.wantStatus("put over the owner's edit", f.put(phone, "pub/photo", "x"), http.StatusForbidden)
}

func TestUploadLinkAddsAndSeesNothing(t *testing.T) {
	f := newAccessFixture(t)
	box := f.link("pub", api.ShareLinkRequest{UploadOnly: true})
	f.owner(changeOf(api.DriveRename, "pub", "box"), "")
	f.settle()
	for i, name := range []string{"a", "file", "sub", "x.txt", "x.txt"} {
		file := access.Addition{Name: name, Size: -1, Key: fmt.Sprint(i)}
		f.must(box.Add(f.ctx, file, strings.NewReader("new")))
		f.must(box.Add(f.ctx, file, unread{t})) // A repeat adds no further numbered name.
	}
	for _, name := range []string{"", "..", "../x", "sub/x", `..\x`, ".lockstep", strings.Repeat("x", 300)} {
		f.wantStatus("add "+name, box.Add(f.ctx, access.Addition{Name: name, Size: 1}, unread{t}), http.StatusBadRequest)
	}
	f.wantStatus("add an ignore file", box.Add(f.ctx, access.Addition{Name: ".lockstepignore", Size: 1}, unread{t}), http.StatusForbidden)
	f.wantStatus("put", f.put(box, "x.txt", "x"), http.StatusForbidden)
	f.wantPaths(box, "")
	f.wantHidden(box, http.StatusNotFound, "a", "x.txt", "sub")
	all := f.link("box", api.ShareLinkRequest{})
	f.wantPaths(all, "a, a (2), file (2), sub, sub/b, sub (2), x (2).txt, x.txt")
	f.wantText(all, "a", "pub/a")
}

func TestLoginWritesAsAGuest(t *testing.T) {
	f := newAccessFixture(t)
	reader := f.login(api.ShareAddRequest{Name: "reader"})
	writer := f.login(api.ShareAddRequest{Name: "writer", Write: true, Quota: 100_000})
	f.wantStatus("a reader's put", f.put(reader, "x", "x"), http.StatusForbidden)
	for _, c := range []api.DriveChange{
		saveOf(".lockstepignore", "x"), saveOf("pub/file", "x"), changeOf(api.DriveMakeDirectory, "", ".git"),
		changeOf(api.DriveRemove, "", "pub"), {Action: api.DriveMakeSymlink, Path: "l", Target: "/etc"},
	} {
		_, err := writer.Change(f.ctx, c, unread{t})
		f.wantStatus(string(c.Path), err, http.StatusForbidden)
	}
	f.wantStatus("put through a symlink", f.put(writer, "pub/up/x", "x"), http.StatusNotFound)
	f.wantStatus("copy of a symlink", f.change(writer, changeOf(api.DriveCopy, "pub/file", "x"), ""), http.StatusNotFound)

	large := strings.Repeat("x", 60_000)
	f.must(f.put(writer, "large", large))
	f.must(f.change(writer, changeOf(api.DriveRename, "large", "renamed"), ""))
	unknownSize := saveOf("more", "")
	unknownSize.Size = -1
	for _, c := range []api.DriveChange{saveOf("more", large), unknownSize, changeOf(api.DriveCopy, "renamed", "more")} {
		f.wantStatus("beyond the quota", f.change(writer, c, large), http.StatusInsufficientStorage)
	}
	f.settle()
	if data, err := os.ReadFile(filepath.Join(f.root, "renamed")); err != nil || string(data) != large {
		t.Errorf("the disk has %d bytes, %v", len(data), err)
	}
}

// readerFunc is an io.Reader.
type readerFunc func([]byte) (int, error)

func (r readerFunc) Read(p []byte) (int, error) { return r(p) }

func TestTransfersStopWhenTheShareEnds(t *testing.T) {
	f := newAccessFixture(t)
	data := bytes.Repeat([]byte("0123456"), 400_000)
	f.owner(saveOf("large", string(data)), string(data))
	f.settle()
	for name, end := range map[string]func(*access.Access){
		"revoked": f.revoke,
		"expired": func(a *access.Access) {
			f.propose(command.ShareCmd{
				Op: command.ShareSet, ID: a.Share().ID, Set: command.SetExpires, Expires: time.Now().Add(-time.Hour),
			})
		},
	} {
		a := f.login(api.ShareAddRequest{Name: name, Write: true})
		download, _, err := a.Open(f.ctx, "large")
		f.must(err)
		_, err = download.Seek(5, io.SeekStart)
		f.must(err)
		part := make([]byte, 2<<20)
		if _, err := io.ReadFull(download, part); err != nil || !bytes.Equal(part, data[5:5+len(part)]) {
			t.Fatalf("wrong bytes, or %v", err)
		}
		ended := false
		_, err = a.Change(f.ctx, api.DriveChange{Action: api.DriveSave, Path: "endless", Size: -1}, readerFunc(func(p []byte) (int, error) {
			if ended {
				t.Error("the upload goes on")
				return 0, io.EOF
			}
			end(a)
			ended = true
			return len(p), nil
		}))
		f.wantStatus("upload", err, http.StatusGone)
		_, err = download.Read(part)
		f.wantStatus("download", err, http.StatusGone)
		f.wantHidden(a, http.StatusGone, "", "large")
	}
	f.wantHidden(f.login(api.ShareAddRequest{Name: "later"}), http.StatusNotFound, "endless")
}

func TestLoginsAndLinksAreAdministered(t *testing.T) {
	f := newAccessFixture(t)
	request := api.ShareAddRequest{Folder: "docs", Name: "phone", WebDAV: true}
	login, err := f.admin.Add(f.ctx, request)
	f.must(err)
	target := api.Target{Folder: "docs", Rel: "pub/a"}
	link, err := f.admin.Link(f.ctx, api.ShareLinkRequest{Target: target})
	f.must(err)
	secret := path.Base(link.URL)
	if lifetime := link.Expires.Sub(link.Created); lifetime.Round(time.Hour) != api.DefaultLinkLifetime || link.Path != "pub/a" {
		t.Errorf("the link is %+v", link.Guest)
	}
	for _, wrong := range [][2]string{{"phone", ""}, {"other", login.Password}, {link.Name, secret}} {
		if _, err := f.shares.Login(wrong[0], wrong[1]); !errors.Is(err, access.ErrDenied) {
			t.Errorf("login as %s: %v", wrong[0], err)
		}
	}
	if _, err := f.shares.Link(login.Password); !errors.Is(err, access.ErrDenied) {
		t.Errorf("a password as a link: %v", err)
	}
	_, err = f.admin.Add(f.ctx, request)
	if err == nil || !strings.Contains(err.Error(), "docs already has a") {
		t.Errorf("a name that is in use: %v", err)
	}
	for _, r := range []api.ShareLinkRequest{{Target: target, UploadOnly: true}, {Target: api.Target{Folder: "docs", Rel: "pub/file"}}} {
		_, err = f.admin.Link(f.ctx, r)
		if api.CodeOf(err) != api.CodeUsage {
			t.Errorf("link %+v: %v", r, err)
		}
	}

	a, err := f.shares.Link(secret)
	f.must(err)
	list, err := f.admin.List(f.ctx, api.SharesRequest{})
	if err != nil || len(list.Guests) != 2 || list.Guests[0].LastContact.IsZero() {
		t.Errorf("the list is %+v, %v", list.Guests, err)
	}
	f.propose(command.ShareCmd{
		Op: command.ShareSet, ID: a.Share().ID, Set: command.SetExpires,
		Expires: time.Now().Add(-meta.LinkGrace - time.Hour),
	})
	if _, err := f.shares.Link(secret); !errors.Is(err, access.ErrEnded) {
		t.Errorf("an expired link: %v", err)
	}
	list, err = f.admin.List(f.ctx, api.SharesRequest{})
	if err != nil || len(list.Guests) != 1 || list.Guests[0].Kind != api.ShareKindLogin {
		t.Errorf("the list is %+v, %v", list.Guests, err)
	}

	f.baseURL = ""
	_, err = f.admin.Link(f.ctx, api.ShareLinkRequest{Target: target})
	if !hasFailureCode(err, reason.GatewayOff.Code()) {
		t.Errorf("got %v", err)
	}
}
