package node

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// newMover returns samira's browser and app. Her own folder has the file note.
func newMover(f *appFixture) prober {
	p := prober{davApp: f.addApp("samira", "pc"), token: f.addBrowser("samira", "phone")}
	p.want(201, "PUT", "note", "old")
	return p
}

// wantMove asks the files API to move between two paths that start with a folder's name. The answer must contain text.
func (p prober) wantMove(from, to, text string) {
	p.t.Helper()
	fromFolder, from, _ := strings.Cut(from, "/")
	folder, to, _ := strings.Cut(to, "/")
	const request = `{"action": "move", "folder": %q, "items": [{"path": %q, "name": %q}], "to": {"folder": %q, "rel": %q}}`
	got := p.post("arrange", fmt.Sprintf(request, fromFolder, from, id.Path(to).Base(), folder, id.Path(to).Dir()))
	if !strings.Contains(got.body, text) {
		p.t.Errorf("move %s to %s: got %d %s, want %q", from, to, got.status, got.body, text)
	}
}

func TestBrowserMovesBetweenFolders(t *testing.T) {
	p := newMover(newAppFixture(t))
	for name, content := range map[string]string{"film": strings.Repeat("0123456789", 500_000), "blank": ""} {
		p.want(201, "PUT", name, content, "X-OC-Mtime: 1000000000")
		p.wantMove("samira/"+name, "docs/pub/"+name, `"done":1`)
		got := p.do("GET", "docs/pub/"+name, "")
		if modified := got.header.Get("Last-Modified"); got.body != content || modified != "Sun, 09 Sep 2001 01:46:40 GMT" {
			t.Errorf("%s has %d bytes, and is from %s", name, len(got.body), modified)
		}
	}
	p.wantListing("", "docs note")
}

func TestRefusedBrowserMoveChangesNothing(t *testing.T) {
	f := newAppFixture(t)
	p := newMover(f)
	p.want(201, "PUT", "docs/large", strings.Repeat("x", 5000))
	f.setPerson(api.PersonSetRequest{Limit: new(int64(1000))})
	own, docs := f.headOf("samira"), f.headOf("docs")

	p.wantMove("samira/note", "docs/secret", `"taken":["secret"]`)
	p.wantMove("samira/note", "samira/note", `"revision":0`)
	p.wantMove("samira/note", "docs/missing/note", "drive_not_found")
	p.wantMove("samira/note", "kim/note", "no such folder")
	p.wantMove("docs/pub", "samira/pub", "symbolic link")
	p.wantMove("docs/large", "samira/large", "folder is full")
	f.setPerson(api.PersonSetRequest{Folders: []api.DeviceFolder{{Name: "docs"}}})
	p.wantMove("samira/note", "docs/note", "drive_read_only")
	p.wantMove("docs/secret", "samira/copy", "drive_read_only")
	if f.headOf("samira") != own || f.headOf("docs") != docs {
		t.Error("a folder has changed")
	}
	p.wantContent("docs/secret", "secret")
}

func TestBrowserMoveKeepsConcurrentChanges(t *testing.T) {
	for name, tt := range map[string]struct {
		meanwhile func(app davApp)
		answer    string
		files     map[string]string
	}{
		"edited": {
			func(app davApp) { app.do("PUT", "note", "new") },
			`"stayed":1`, map[string]string{"note": "new", "docs/note": "old"},
		},
		"replaced": {
			func(app davApp) {
				app.do("DELETE", "note", "")
				app.do("PUT", "note", "new")
			},
			`"done":1`, map[string]string{"note": "new", "docs/note": "old"},
		},
		"destination taken": {
			func(app davApp) { app.do("PUT", "docs/note", "new") },
			"drive_exists", map[string]string{"note": "old", "docs/note": "new"},
		},
		"phone revoked": {
			func(app davApp) {
				if _, err := app.admin.RemoveDevice(app.ctx, api.DeviceRemoveRequest{Name: "samira.phone"}); err != nil {
					app.t.Error(err)
				}
			},
			"withdrawn", map[string]string{"note": "old"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newAppFixture(t)
			p := newMover(f)
			f.beforeCommit = func() { tt.meanwhile(p.davApp) }
			p.wantMove("samira/note", "docs/note", tt.answer)
			for path, content := range tt.files {
				p.wantContent(path, content)
			}
		})
	}
}

func TestLoginArrangesOnlyWhatItSees(t *testing.T) {
	f := newAccessFixture(t)
	login := f.browser(api.ShareAddRequest{Name: "anna", Write: true, Path: "pub"})
	outside, err := f.n.trees.Stat(f.ctx, api.DriveStatRequest{DriveTree: api.DriveTree{Folder: "docs"}, Path: "pub-private"})
	f.must(err)
	r := api.ArrangeRequest{Action: api.ArrangeRemove, Folder: "docs", Items: []api.ArrangeItem{{ID: outside.ID}, {Path: "file"}}}
	if got, err := api.OpDriveArrange.Call(f.ctx, login, r); err != nil || got.Vanished != 2 || got.Revision != 0 {
		t.Errorf("removing what it cannot see gives %+v, %v", got, err)
	}
	r = api.ArrangeRequest{Action: api.ArrangeMove, Folder: "docs", Items: []api.ArrangeItem{{Path: "a"}}}
	r.To.Entry = outside.ID
	_, err = api.OpDriveArrange.Call(f.ctx, login, r)
	f.wantStatus("a move to the outside", err, http.StatusNotFound)

	r.To = api.Target{Rel: "sub"}
	r.Key = "key"
	for range 2 {
		if got, err := api.OpDriveArrange.Call(f.ctx, login, r); err != nil || got.Done != 1 || got.Revision != uint64(f.lastCommit().Revision) {
			t.Errorf("a move gives %+v, %v", got, err)
		}
	}
}

// failingPrincipal cannot commit for now.
type failingPrincipal struct{ drive.Principal }

func (failingPrincipal) Commit(context.Context, drive.Batch) (uint64, error) {
	return 0, access.ErrUnavailable
}

type interruptedArranger struct{ access.Arranger }

func (a interruptedArranger) ArrangeAs(ctx context.Context, r drive.Arrangement) (api.ArrangeResult, error) {
	r.Source = failingPrincipal{r.Source}
	return a.Arranger.ArrangeAs(ctx, r)
}

func TestInterruptedMoveOfAPersonIsFinished(t *testing.T) {
	f := newAppFixture(t)
	p := newMover(f)
	options := accessOptionsOf(f.n)
	options.Arranger = interruptedArranger{options.Arranger}
	files, err := access.New(options).WebDAV(p.user, p.password)
	f.must(err)
	_, err = files.Change(f.ctx, changeOf(api.DriveRename, "note", "docs/note"), nil)
	f.wantStatus("the move", err, http.StatusServiceUnavailable)
	waitUntil(t, "the original has left", func() bool { return p.do("GET", "note", "").status == http.StatusNotFound })
	p.wantContent("docs/note", "old")
}

func TestOwnerMovesADirectoryBetweenFolders(t *testing.T) {
	f := newAppFixture(t)
	f.addFolder("other")
	r := api.ArrangeRequest{Action: api.ArrangeMove, Folder: "docs", Items: []api.ArrangeItem{{Path: "pub"}}, To: api.Target{Folder: "other"}}
	got, err := api.OpDriveArrange.Call(f.ctx, f.n.api(), r)
	f.must(err)
	if got.Folder != "other" || got.Done != 1 || got.Stayed != 0 {
		t.Errorf("the result is %+v", got)
	}
	waitUntil(t, "the synced directory has lost the original", func() bool {
		_, err := os.Lstat(filepath.Join(f.root, "pub"))
		return os.IsNotExist(err)
	})
	_, err = f.n.trees.Stat(f.ctx, api.DriveStatRequest{DriveTree: api.DriveTree{Folder: "other"}, Path: "pub/sub/b"})
	f.must(err)
}
