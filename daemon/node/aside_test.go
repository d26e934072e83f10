package node

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// setAside has a receive-only edit of p reverted, and returns where history keeps it.
func (f *accessFixture) setAside(p, text string) (keptAt string, revision id.Revision) {
	f.t.Helper()
	f.setFolder(api.SettingMode, "receive")
	f.must(os.WriteFile(filepath.Join(f.root, p), []byte(text), 0o644))
	_, err := api.OpFolderRevert.Call(f.ctx, f.n.api(), api.FolderRevertRequest{Name: "docs"})
	f.must(err)
	f.settle()
	revision = f.lastCommit().Revision
	return fmt.Sprintf("aside-r%d/%s", revision, p), revision
}

func TestPersonReadsAVersionThatWasSetAside(t *testing.T) {
	f := newAppFixture(t)
	keptAt, revision := f.setAside("pub/a", "mine")
	current := fmt.Sprintf(`{"target": {"folder": "docs", "rel": %q}}`, keptAt)
	version := fmt.Sprintf(`{"target": {"folder": "docs", "rel": %q}, "rev": {"kind": "number", "number": %d}}`, keptAt, revision)

	phone := f.browserWith(f.addBrowser("samira", "phone"))
	download := "content/" + path.Base(phone.field("url", "link", version))
	if got := phone.api("GET", download, ""); got.body != "mine" {
		t.Errorf("the download gives %d %q", got.status, got.body)
	}
	if got := phone.post("link", current); got.status == http.StatusOK {
		t.Error("the version counts as a current file")
	}

	login, err := f.admin.Add(f.ctx, api.ShareAddRequest{Folder: "docs", Name: "anna", WebDAV: true})
	f.must(err)
	if got := f.browserWith(login.Password).post("link", version); got.status == http.StatusOK {
		t.Error("a login, which has no history, can read the version")
	}

	_, err = api.OpPurge.Call(f.ctx, f.n.api(), api.PurgeRequest{Target: api.Target{Folder: "docs", Rel: api.RawPath(keptAt)}})
	f.must(err)
	if got := phone.api("GET", download, ""); got.status == http.StatusOK {
		t.Error("the version can be read after a purge")
	}
}
