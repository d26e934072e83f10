package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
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
	got := p.post("move", fmt.Sprintf(`{"from_folder": %q, "from": %q, "folder": %q, "path": %q}`, fromFolder, from, folder, to))
	if !strings.Contains(got.body, text) {
		p.t.Errorf("move %s to %s: got %d %s, want %q", from, to, got.status, got.body, text)
	}
}

func TestBrowserMovesBetweenFolders(t *testing.T) {
	p := newMover(newAppFixture(t))
	for name, content := range map[string]string{"film": strings.Repeat("0123456789", 500_000), "blank": ""} {
		p.want(201, "PUT", name, content, "X-OC-Mtime: 1000000000")
		p.wantMove("samira/"+name, "docs/pub/"+name, `"removal"`)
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

	p.wantMove("samira/note", "docs/secret", "drive_exists")
	p.wantMove("samira/note", "samira/note", "drive_exists")
	p.wantMove("samira/note", "docs/missing/note", "drive_not_found")
	p.wantMove("samira/note", "kim/note", "no such folder")
	p.wantMove("docs/pub", "samira/pub", "only files")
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
			"both were kept", map[string]string{"note": "new", "docs/note": "old"},
		},
		"replaced": {
			func(app davApp) {
				app.do("DELETE", "note", "")
				app.do("PUT", "note", "new")
			},
			"both were kept", map[string]string{"note": "new", "docs/note": "old"},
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
			f.beforeRead = func() {
				f.beforeRead = nil
				tt.meanwhile(p.davApp)
			}
			p.wantMove("samira/note", "docs/note", tt.answer)
			for path, content := range tt.files {
				p.wantContent(path, content)
			}
		})
	}
}
