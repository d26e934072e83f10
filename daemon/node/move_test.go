package node

import (
	"net/http"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestMoveOutOfAReadOnlyFolderLeavesNoCopy(t *testing.T) {
	f := newAppFixture(t)
	pc := f.addApp("samira", "pc")
	pc.want(201, "PUT", "docs/a.txt", "text")
	token := f.addBrowser("samira", "phone")
	move := func() httpAnswer {
		const request = `{"action":"move","folder":"docs","items":[{"path":"a.txt"}],"to":{"folder":"samira"}}`
		authorize := func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
		return f.send("POST", "/api/v1/arrange", request, authorize, "Content-Type: application/json")
	}

	f.setPerson(api.PersonSetRequest{Folders: []api.DeviceFolder{{Name: "docs"}}})
	if got := move(); got.status != 422 {
		t.Errorf("a reader's move got %d %q", got.status, got.body)
	}
	pc.want(200, "HEAD", "docs/a.txt", "")
	pc.want(404, "HEAD", "a.txt", "")

	f.setPerson(api.PersonSetRequest{Folders: []api.DeviceFolder{{Name: "docs", Write: true}}})
	if got := move(); got.status != 200 {
		t.Errorf("a writer's move got %d %q", got.status, got.body)
	}
	pc.want(404, "HEAD", "docs/a.txt", "")
	pc.want(200, "HEAD", "a.txt", "")
}

func TestBrowserRemovesOnlyTheVersionThatItHasSeen(t *testing.T) {
	f := newAppFixture(t)
	pc := f.addApp("samira", "pc")
	browser := f.sessionOf(f.addBrowser("samira", "phone"))
	save := func(status int, name, text string) api.DriveEntry {
		pc.want(status, "PUT", "docs/"+name, text)
		request := api.DriveStatRequest{DriveTree: api.DriveTree{Folder: "docs"}, Path: api.RawPath(name)}
		saved, err := api.OpDriveStat.Call(f.ctx, browser, request)
		f.must(err)
		return saved
	}
	bases := map[string]api.DriveEntry{"none": {}}
	bases["another file"] = save(201, "b.txt", "edited")
	bases["before an edit"] = save(201, "a.txt", "first")
	save(204, "a.txt", "edited")

	for name, base := range bases {
		removal := api.DriveChange{Folder: "docs", Action: api.DriveRemove, Path: "a.txt", Base: &base}
		removed, err := api.OpDriveChange.Call(f.ctx, browser, removal, nil)
		if err != nil || removed.Revision != 0 {
			t.Errorf("base %q: got the revision %d and %v", name, removed.Revision, err)
		}
	}
	pc.want(200, "HEAD", "docs/a.txt", "")
	pc.want(200, "HEAD", "docs/b.txt", "")
}
