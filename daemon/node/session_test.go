package node

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// sessionUser is a device or a login that uses the folder docs.
type sessionUser struct {
	*accessFixture
	*access.Session
}

func (f *accessFixture) device(name string, write bool) sessionUser {
	f.t.Helper()
	request := api.DeviceAddRequest{Name: name, Folders: []api.DeviceFolder{{Name: "docs", Write: write}}}
	pairing, err := f.admin.AddDevice(f.ctx, request)
	f.must(err)
	for _, code := range []string{pairing.Code, strings.ReplaceAll(pairing.Code, "-", "")} {
		_, err = f.shares.Session(code)
		f.wantStatus("a code as a token", err, http.StatusUnauthorized)
	}
	token, _, err := f.shares.Pair(f.ctx, pairing.Code)
	f.must(err)
	_, _, err = f.shares.Pair(f.ctx, pairing.Code)
	f.wantStatus("a used code", err, http.StatusUnauthorized)
	_, err = f.shares.Login(name, token)
	f.wantStatus("a device's token as a password", err, http.StatusUnauthorized)
	session, err := f.shares.Session(token)
	f.must(err)
	return sessionUser{f, session}
}

func (f *accessFixture) browser(r api.ShareAddRequest) sessionUser {
	f.t.Helper()
	r.Folder = "docs"
	r.WebDAV = true
	login, err := f.admin.Add(f.ctx, r)
	f.must(err)
	token, err := f.shares.SignIn(r.Name, login.Password)
	f.must(err)
	session, err := f.shares.Session(token)
	f.must(err)
	return sessionUser{f, session}
}

// commits makes a change by the member, and waits for it.
func (f *accessFixture) commits(c api.DriveChange, text string) {
	f.t.Helper()
	f.owner(c, text)
	f.settle()
}

func (f *accessFixture) lastCommit() meta.Commit {
	v := f.n.machine.View()
	defer v.Close()
	head, err := v.In(f.docs()).Head()
	f.must(err)
	return head
}

func (c sessionUser) files() *access.Access {
	c.t.Helper()
	a, err := c.Access("docs")
	c.must(err)
	return a
}

func (c sessionUser) stat(p id.Path) api.DriveEntry {
	c.t.Helper()
	e, err := c.files().Stat(c.ctx, p)
	c.must(err)
	return e
}

func (c sessionUser) try(change api.DriveChange, data io.Reader) (api.DriveEntry, error) {
	change.Folder = "docs"
	return api.OpDriveChange.Call(c.ctx, c, change, data)
}

func (c sessionUser) does(change api.DriveChange, text string) api.DriveEntry {
	c.t.Helper()
	e, err := c.try(change, strings.NewReader(text))
	c.must(err)
	return e
}

func editOf(base api.DriveEntry, p, text string) api.DriveChange {
	change := saveOf(p, text)
	change.Base = &base
	return change
}

func (c sessionUser) readTo(w io.Writer, file api.DriveEntry) error {
	request := api.DriveReadRequest{Folder: "docs", File: file, Length: 1 << 40}
	return api.OpDriveRead.Call(c.ctx, c, request, func(api.CatInfo) io.Writer { return w })
}

func (c sessionUser) wantRead(file api.DriveEntry, want string) {
	c.t.Helper()
	var got bytes.Buffer
	if err := c.readTo(&got, file); err != nil || got.String() != want {
		c.t.Errorf("read %q, %v; want %q", got.String(), err, want)
	}
}

func dropItem[Item any](Item) error { return nil }

func (c sessionUser) undo(revision uint64) error {
	_, err := api.OpUndo.Call(c.ctx, c, api.UndoRequest{Target: docs(""), Rev: new(number(revision))}, dropItem)
	return err
}

func (c sessionUser) describe() access.Description {
	c.t.Helper()
	d, err := c.Describe(c.ctx)
	c.must(err)
	return d
}

func (c sessionUser) wantFound(query, want string) {
	c.t.Helper()
	found, err := api.OpFind.Call(c.ctx, c, api.FindRequest{Query: query, Folders: []string{"docs", "taxes"}})
	c.must(err)
	var paths []string
	for _, item := range found.Items {
		paths = append(paths, item.Path)
	}
	slices.Sort(paths)
	if got := strings.Join(paths, ", "); got != want {
		c.t.Errorf("%q finds %q, want %q", query, got, want)
	}
}

func (f *accessFixture) wantNoMention(value any, secrets ...string) {
	f.t.Helper()
	text, err := json.Marshal(value)
	f.must(err)
	for _, secret := range secrets {
		if strings.Contains(string(text), secret) {
			f.t.Errorf("%s mentions %q", text, secret)
		}
	}
}

// These lists are a security boundary. Read docs/design/security.md before you add to them.
func TestSessionOperationsArePinned(t *testing.T) {
	f := newAccessFixture(t)
	const both = "drive/arrange drive/change drive/list drive/locate drive/photo drive/read drive/stat find "
	for want, c := range map[string]sessionUser{
		both + "undo": f.browser(api.ShareAddRequest{Name: "Sam Müller", Write: true}),
		"conflicts conflicts/resolve conflicts/show " + both + "list log photos/days photos/list recent rollback share/audience share/link share/rm shares show undelete undo": f.device("phone", true),
	} {
		var offered []string
		for _, op := range api.Operations() {
			if !errors.Is(c.Do(f.ctx, api.NewCall(op)), access.ErrNotOffered) {
				offered = append(offered, op.Name)
			}
		}
		slices.Sort(offered)
		if got := strings.Join(offered, " "); got != want {
			t.Errorf("the operations are %q, want %q", got, want)
		}
	}
}

func TestSessionReachesNoOtherFolder(t *testing.T) {
	f := newAccessFixture(t)
	taxes := f.addFolder("taxes")
	f.save(taxes, "income")
	phone := f.device("phone", true)
	ask := func(op *api.Operation, folder string, target api.Target) error {
		body, err := json.Marshal(map[string]any{"folder": folder, "folders": []string{folder}, "query": "income", "rev": number(1)})
		f.must(err)
		call := api.NewCall(op)
		_ = json.Unmarshal(body, call.Request) // Some requests have other types under these names.
		body, err = json.Marshal(map[string]any{"target": target})
		f.must(err)
		_ = json.Unmarshal(body, call.Request)
		return phone.Do(f.ctx, call)
	}
	for _, op := range api.Operations() {
		existing := ask(op, "taxes", api.Target{Folder: "taxes"})
		missing := ask(op, "none", api.Target{Folder: "none"})
		if existing == nil || missing == nil || existing.Error() != missing.Error() {
			t.Errorf("%s: %v for another folder, and %v for none", op.Name, existing, missing)
		}
		for _, target := range []api.Target{
			{Local: api.RawPath(taxes)}, {Folder: "docs", Checkpoint: "latest"}, {Folder: "docs", Rel: "../taxes"},
		} {
			err := ask(op, "taxes", target)
			if err == nil {
				t.Errorf("%s accepts %+v", op.Name, target)
			}
			f.wantNoMention(err, "taxes", "lockstep")
		}
	}

	other := api.DriveTree{Folder: "taxes"}
	income, err := f.n.trees.Stat(f.ctx, api.DriveStatRequest{DriveTree: other, Path: "income"})
	f.must(err)
	f.wantStatus("another folder's version", phone.readTo(io.Discard, income), http.StatusNotFound)
	forged := phone.stat("secret")
	forged.DriveContent = income.DriveContent
	phone.wantRead(forged, "secret")

	phone.wantFound("income", "")
	recent, err := api.OpRecent.Call(f.ctx, phone, api.RecentRequest{Folders: []string{"taxes"}})
	f.must(err)
	f.wantNoMention(recent, "income")
	before := phone.describe()
	f.save(taxes, "more")
	if phone.describe().Change != before.Change {
		t.Error("the device sees the activity of another folder")
	}
}

func TestSessionRewindsUnderTheGuestsRules(t *testing.T) {
	f := newAccessFixture(t)
	f.owner(saveOf("pub/.envrc", "old hook"), "old hook")
	f.commits(api.DriveChange{Action: api.DriveSetAttributes, Path: "pub/sub/b", Mode: new(uint32(0o600))}, "")
	start := number(uint64(f.lastCommit().Revision))
	link := f.link("pub/sub", api.ShareLinkRequest{})
	f.commits(changeOf(api.DriveRemove, "", "pub"), "")

	// All of that was before the pairing.
	phone := f.device("phone", true)
	tablet := f.device("tablet", false)
	then := api.DriveTree{Folder: "docs", Rev: start}
	old, err := api.OpDriveStat.Call(f.ctx, tablet, api.DriveStatRequest{DriveTree: then, Path: "pub/a"})
	f.must(err)
	tablet.wantRead(old, "pub/a")
	tablet.wantFound("envrc", "pub/.envrc")
	_, err = api.OpUndelete.Call(f.ctx, tablet, api.UndeleteRequest{Target: docs("pub")}, dropItem)
	f.wantStatus("undelete by a reader", err, http.StatusForbidden)

	wantRestored := func(revision uint64) {
		t.Helper()
		f.wantPaths(phone.files(), "pub, pub/a, pub/sub, pub/sub/b, pub-private, pub-private/c, secret")
		f.wantText(phone.files(), "secret", "secret")
		f.wantText(phone.files(), "pub/a", "pub/a")
		f.wantText(link, "b", "pub/sub/b")
		if mode := phone.stat("pub/sub/b").Mode; mode != 0o600 {
			t.Errorf("a private file came back with the mode %o", mode)
		}
		if last := f.lastCommit(); last.Node != phone.files().Share().Guest || uint64(last.Revision) != revision {
			t.Errorf("the last commit is %+v, want revision %d by the device", last, revision)
		}
		f.settle()
		_, err := os.Stat(filepath.Join(f.root, "pub", "sub", "b"))
		f.must(err)
	}
	undeleted, err := api.OpUndelete.Call(f.ctx, phone, api.UndeleteRequest{Target: docs("pub")}, dropItem)
	f.must(err)
	if undeleted.Skipped != 3 {
		t.Errorf("skipped %d paths, want the hook and two symlinks", undeleted.Skipped)
	}
	wantRestored(undeleted.Revision)

	changes := []api.DriveChange{
		saveOf("secret", "x"), changeOf(api.DriveRename, "pub/a", "moved"),
		changeOf(api.DriveMakeDirectory, "", "pub/a"), saveOf("pub/a/new", "x"),
		changeOf(api.DriveRemove, "", "pub/sub"), saveOf("pub/sub", "x"),
	}
	var revisions []uint64
	for _, change := range changes {
		revisions = append(revisions, phone.does(change, "x").Revision)
	}
	for _, revision := range slices.Backward(revisions) {
		f.must(phone.undo(revision))
	}
	wantRestored(uint64(f.lastCommit().Revision))

	for _, change := range changes {
		phone.does(change, "x")
	}
	rolledBack, err := api.OpRollback.Call(f.ctx, phone, api.RollbackRequest{Target: docs(""), Rev: start}, dropItem)
	f.must(err)
	wantRestored(rolledBack.Revision)

	f.must(api.OpConflicts.Call(f.ctx, f.n.api(), api.ConflictsRequest{All: true}, func(c api.Conflict) error {
		t.Errorf("there is a conflict: %+v", c)
		return nil
	}))
}

func TestSessionOfLoginStaysInItsDirectory(t *testing.T) {
	f := newAccessFixture(t)
	anna := f.browser(api.ShareAddRequest{Name: "anna", Path: "pub", Write: true})
	phone := f.device("phone", true)
	f.wantPaths(anna.files(), "a, sub, sub/b")
	anna.wantFound("*", "a, sub, sub/b")
	anna.wantFound("pub a", "")
	outside := phone.stat("secret")
	f.wantStatus("read by ID", anna.readTo(io.Discard, outside), http.StatusNotFound)
	for _, p := range []string{"", "..", "../secret", "/secret", "up/secret", "sub/../../secret"} {
		for _, change := range []api.DriveChange{
			saveOf(p, ""), changeOf(api.DriveRemove, "", p), changeOf(api.DriveRename, "a", p),
			changeOf(api.DriveRename, p, "got"), changeOf(api.DriveCopy, p, "got"),
		} {
			if f.change(anna.files(), change, "") == nil {
				t.Errorf("%+v has worked", change)
			}
		}
	}
	_, err := anna.try(changeOf(api.DriveMakeDirectory, "", "sub"), nil)
	f.wantStatus("mkdir", err, http.StatusPreconditionFailed)
	f.wantNoMention(err, "pub")

	// It has no history, and can undo only what it has done.
	first := anna.stat("a")
	theirs := phone.does(saveOf("pub/a", "theirs"), "theirs")
	f.wantStatus("an old version", anna.readTo(io.Discard, first), http.StatusNotFound)
	past := api.DriveTree{Folder: "docs", Rev: number(1)}
	_, err = api.OpDriveList.Call(f.ctx, anna, api.DriveListRequest{DriveTree: past})
	f.wantStatus("an old listing", err, http.StatusForbidden)
	f.wantStatus("undo of another's change", anna.undo(theirs.Revision), http.StatusForbidden)
	f.must(anna.undo(anna.does(changeOf(api.DriveRemove, "", "sub"), "").Revision))
	f.wantText(anna.files(), "sub/b", "pub/sub/b")

	conflictCopy := anna.does(editOf(first, "a", "hers"), "hers")
	f.wantText(anna.files(), "a", "theirs")
	f.wantText(anna.files(), id.Path(conflictCopy.Name), "hers")
	if len(phone.describe().Problems) != 1 || len(anna.describe().Problems) != 0 {
		t.Errorf("only the device should hear of the conflict: %+v, %+v", phone.describe(), anna.describe())
	}

	// A file that is moved out is gone, whatever the login remembers of it.
	edit := anna.does(saveOf("a", "edit"), "edit")
	before := anna.describe().Change
	phone.does(changeOf(api.DriveRename, "pub/a", "taken"), "")
	after := anna.describe().Change
	phone.does(saveOf("elsewhere", ""), "")
	if after == before || anna.describe().Change != after {
		t.Error("the login should notice exactly the changes in its directory")
	}
	f.wantStatus("read after a move", anna.readTo(io.Discard, edit), http.StatusNotFound)
	f.wantStatus("undo after a move", anna.undo(edit.Revision), http.StatusForbidden)
	f.wantNoMention(anna.does(editOf(edit, "a", "again"), "again"), "taken")
	f.wantText(anna.files(), "a", "again")
	f.wantText(phone.files(), "taken", "edit")
}

// The rules drop a save whose content the file has had since the save's base. That must not cover the time
// for which the file was outside the login's directory.
func TestSessionOfLoginCannotTestWhatAFileHadOutside(t *testing.T) {
	f := newAccessFixture(t)
	anna := f.browser(api.ShareAddRequest{Name: "anna", Path: "pub", Write: true})
	phone := f.device("phone", true)
	for _, c := range []struct {
		name, moved, outside string
		duringUpload         bool
	}{
		{name: "one", moved: "pub/one/f", outside: "away"},
		{name: "tree", moved: "pub/tree", outside: "away/f"},
		{name: "upload", moved: "pub/upload/f", outside: "away", duringUpload: true},
	} {
		anna.does(changeOf(api.DriveMakeDirectory, "", c.name), "")
		base := anna.does(saveOf(c.name+"/f", "form"), "form")
		editOutside := func() {
			phone.does(changeOf(api.DriveRename, c.moved, "away"), "")
			phone.does(saveOf(c.outside, "1234"), "1234")
			phone.does(saveOf(c.outside, "****"), "****")
			phone.does(changeOf(api.DriveRename, "away", c.moved), "")
		}
		if c.duringUpload {
			_, err := anna.try(editOf(base, c.name+"/f", "1234"), io.MultiReader(meanwhile(editOutside), strings.NewReader("1234")))
			f.wantStatus("a right guess during the move", err, http.StatusForbidden)
			continue
		}
		editOutside()
		for _, guess := range []string{"0000", "1234"} {
			if saved := anna.does(editOf(base, c.name+"/f", guess), guess); !strings.Contains(string(saved.Name), "conflict") {
				t.Errorf("%s: the guess %s was saved as %q", c.name, guess, saved.Name)
			}
		}
		anna.does(editOf(anna.stat(id.Path(c.name+"/f")), c.name+"/f", "edit"), "edit")
		f.wantText(anna.files(), id.Path(c.name+"/f"), "edit")
	}
}

// meanwhile is a reader without data and a writer, which calls a function when it is used.
type meanwhile func()

func (m meanwhile) Read([]byte) (int, error) {
	m()
	return 0, io.EOF
}

func (m meanwhile) Write(p []byte) (int, error) {
	m()
	return len(p), nil
}

func TestSessionOfLoginFollowsItsDirectory(t *testing.T) {
	f := newAccessFixture(t)
	anna := f.browser(api.ShareAddRequest{Name: "anna", Path: "pub/sub", Write: true})
	phone := f.device("phone", true)

	// A right guess at what is outside would change nothing, and so seem to work.
	base := anna.does(saveOf("f", "one"), "one")
	moveOut := meanwhile(func() { phone.does(changeOf(api.DriveRename, "pub/sub/f", "taken"), "") })
	_, err := anna.try(editOf(base, "f", "one"), io.MultiReader(moveOut, strings.NewReader("one")))
	f.wantStatus("a save whose base is moved out", err, http.StatusForbidden)
	replace := meanwhile(func() {
		phone.does(changeOf(api.DriveRename, "pub/sub", "moved"), "")
		phone.does(changeOf(api.DriveRename, "pub-private", "pub/sub"), "")
	})
	_, err = anna.try(saveOf("c", "pub-private/c"), io.MultiReader(replace, strings.NewReader("pub-private/c")))
	f.wantStatus("a save whose directory is replaced", err, http.StatusForbidden)

	saved := anna.does(saveOf("new", "new"), "new")
	f.wantPaths(anna.files(), "b, new")
	f.wantText(phone.files(), "moved/new", "new")

	removal := anna.does(changeOf(api.DriveRemove, "", "b"), "")
	phone.does(changeOf(api.DriveRemove, "", "moved"), "")
	phone.does(changeOf(api.DriveRename, "pub/sub", "moved"), "")
	f.wantHidden(anna.files(), http.StatusNotFound, "", "c", "new")
	f.wantStatus("undo", anna.undo(removal.Revision), http.StatusNotFound)
	_, err = anna.try(editOf(saved, "new", "x"), unread{t})
	f.wantStatus("save", err, http.StatusNotFound)
	if problems := anna.describe().Problems; len(problems) != 1 {
		t.Errorf("the problems are %+v, want that the directory is gone", problems)
	}
}

func TestSessionOfUploadOnlyLogin(t *testing.T) {
	f := newAccessFixture(t)
	camera := f.browser(api.ShareAddRequest{Name: "camera", Path: "pub", UploadOnly: true})
	saved := camera.does(saveOf("photo", "x"), "x")
	f.wantPaths(camera.files(), "photo")
	_, err := api.OpFind.Call(f.ctx, camera, api.FindRequest{Query: "a"})
	f.wantStatus("find", err, http.StatusForbidden)
	f.wantStatus("read", camera.readTo(io.Discard, saved), http.StatusForbidden)
	f.wantStatus("undo", camera.undo(saved.Revision), http.StatusForbidden)
}

func TestSessionManagesOnlyItsOwnLinks(t *testing.T) {
	f := newAccessFixture(t)
	phone := f.device("phone", true)
	tablet := f.device("tablet", false)
	owners := f.link("pub", api.ShareLinkRequest{}).Share()
	_, err := f.shares.Resume(hex.EncodeToString(owners.ID[:]))
	f.wantStatus("a link as a session", err, http.StatusUnauthorized)
	_, err = api.OpShareLink.Call(f.ctx, tablet, api.ShareLinkRequest{Target: docs("pub"), UploadOnly: true})
	f.wantStatus("an upload link by a reader", err, http.StatusForbidden)
	link, err := api.OpShareLink.Call(f.ctx, tablet, api.ShareLinkRequest{Target: docs("pub")})
	f.must(err)
	for want, c := range []sessionUser{phone, tablet} {
		if listed, err := api.OpShares.Call(f.ctx, c, api.SharesRequest{}); err != nil || len(listed.Guests) != want {
			t.Errorf("listed %+v, %v; want %d links", listed, err, want)
		}
	}
	for _, name := range []string{owners.Name, link.Name, "tablet", "phone"} {
		_, err := api.OpShareRemove.Call(f.ctx, phone, api.ShareRemoveRequest{Folder: "docs", Name: name})
		f.wantStatus("revoke "+name, err, http.StatusNotFound)
	}
	_, err = api.OpShareRemove.Call(f.ctx, tablet, api.ShareRemoveRequest{Folder: "docs", Name: link.Name})
	f.must(err)
	_, err = f.shares.Link(path.Base(link.URL))
	f.wantStatus("a revoked link", err, http.StatusGone)
}

func TestSessionCannotMakeLinksWithoutEnd(t *testing.T) {
	f := newAccessFixture(t)
	phone := f.device("phone", false)
	request := api.ShareLinkRequest{Target: docs("pub")}
	for range meta.MaxDeviceLinks {
		link, err := api.OpShareLink.Call(f.ctx, phone, request)
		f.must(err)
		_, err = api.OpShareRemove.Call(f.ctx, phone, api.ShareRemoveRequest{Folder: "docs", Name: link.Name})
		f.must(err)
	}
	again, err := f.shares.Resume(phone.Owner())
	f.must(err)
	_, err = api.OpShareLink.Call(f.ctx, again, request)
	f.wantStatus("one more link in a new session", err, http.StatusTooManyRequests)
	_, err = api.OpShareLink.Call(f.ctx, f.device("tablet", false), request)
	f.must(err)
}

func TestSessionOfLoginUndoesOnlyForAnHour(t *testing.T) {
	f := newAccessFixture(t)
	anna := f.browser(api.ShareAddRequest{Name: "anna", Write: true})
	removal := anna.does(changeOf(api.DriveRemove, "", "pub/a"), "")
	removedAt := f.lastCommit().Time
	undoAfter := func(delay time.Duration) error {
		options := accessOptionsOf(f.n)
		options.Now = func() time.Time { return removedAt.Add(delay) }
		later, err := access.New(options).Resume(anna.Owner())
		f.must(err)
		return sessionUser{f, later}.undo(removal.Revision)
	}
	f.wantStatus("a late undo", undoAfter(time.Hour), http.StatusForbidden)
	f.must(undoAfter(time.Hour - time.Second))
	anna.wantRead(anna.stat("pub/a"), "pub/a")
}

func TestSessionEndsDuringTransfers(t *testing.T) {
	f := newAccessFixture(t)
	revoke := func(name string) meanwhile {
		return func() {
			_, err := f.admin.RemoveDevice(f.ctx, api.DeviceRemoveRequest{Name: name})
			f.must(err)
		}
	}
	phone := f.device("phone", true)
	text := strings.Repeat("x", 200_000)
	file := phone.does(saveOf("large", text), text)
	link, err := api.OpShareLink.Call(f.ctx, phone, api.ShareLinkRequest{Target: docs("large")})
	f.must(err)
	_, err = f.shares.Resume(phone.Owner())
	f.must(err)
	f.wantStatus("download", phone.readTo(revoke("phone"), file), http.StatusGone)
	_, err = f.shares.Resume(phone.Owner())
	f.wantStatus("resume", err, http.StatusGone)
	_, err = f.shares.Link(path.Base(link.URL))
	f.wantStatus("its link", err, http.StatusGone)
	if !phone.HasEnded() {
		t.Error("the session has not ended")
	}

	body := iotest.OneByteReader(io.MultiReader(revoke("tablet"), strings.NewReader("x"), unread{t}))
	_, err = f.device("tablet", true).try(saveOf("late", text), body)
	f.wantStatus("upload", err, http.StatusGone)
}

func TestSessionGetsNoIgnoredFileByRestoringItsPath(t *testing.T) {
	f := newAccessFixture(t)
	f.commits(changeOf(api.DriveRemove, "", "secret"), "")
	f.commits(saveOf(".lockstepignore", "secret\n"), "secret\n")
	ignored := filepath.Join(f.root, "secret")
	f.must(os.WriteFile(ignored, []byte("never to be synced"), 0o644))
	f.settle()

	phone := f.device("phone", true)
	_, err := api.OpUndelete.Call(f.ctx, phone, api.UndeleteRequest{Target: docs("secret")}, dropItem)
	f.must(err)
	_, err = f.n.waiter.Wait(f.ctx, api.WaitRequest{})
	if err == nil {
		t.Error("the path is not reported as blocked")
	}
	for _, p := range f.walk(phone.files(), "") {
		if phone.stat(id.Path(p)).Size == int64(len("never to be synced")) {
			t.Errorf("%s has the ignored content", p)
		}
	}
	if text, err := os.ReadFile(ignored); err != nil || string(text) != "never to be synced" {
		t.Errorf("the ignored file has %q, %v", text, err)
	}
}

func TestSessionLosesOnlyARemovedFolder(t *testing.T) {
	f := newAccessFixture(t)
	f.addFolder("music")
	request := api.DeviceAddRequest{Name: "phone", Folders: []api.DeviceFolder{{Name: "music"}, {Name: "docs"}}}
	pairing, err := f.admin.AddDevice(f.ctx, request)
	f.must(err)
	token, _, err := f.shares.Pair(f.ctx, pairing.Code)
	f.must(err)
	_, err = api.OpFolderRemove.Call(f.ctx, f.n.api(), api.FolderRemoveRequest{Name: "music", Everywhere: true})
	f.must(err)
	other := mkdir(t, filepath.Dir(f.root), "other")
	_, err = api.OpFolderAdd.Call(f.ctx, f.n.api(), api.FolderAddRequest{Name: "music", Path: api.RawPath(other)})
	f.must(err)

	session, err := f.shares.Session(token)
	f.must(err)
	_, err = session.Access("music")
	f.wantStatus("a new folder with the old name", err, http.StatusNotFound)
	f.wantText(sessionUser{f, session}.files(), "secret", "secret")
}
