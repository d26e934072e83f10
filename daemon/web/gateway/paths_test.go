package gateway_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// nest makes the directory top with a chain of directories in it, and returns the last one's path. That is
// longer than half of id.MaxPath.
func (l login) nest(top string) string {
	l.t.Helper()
	path := top
	l.want(http.StatusCreated, "MKCOL", path, "")
	for len(path) <= id.MaxPath/2 {
		path += "/" + strings.Repeat("d", 250)
		l.want(http.StatusCreated, "MKCOL", path, "")
	}
	return path
}

func TestLoginCannotMoveRepositoriesOrMakeLongPaths(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	must(t, os.MkdirAll(filepath.Join(m.root, "project", ".git"), 0o755))
	l := m.start("").writer()
	end := l.nest("one")
	l.nest("two")
	for from, to := range map[string]string{"two": end + "/two", "project": "renamed"} {
		got := l.want(http.StatusForbidden, "MOVE", from, "", "Destination: /dav/"+to)
		if !strings.Contains(got.body, "cannot be moved") {
			t.Errorf("the refusal to move %s says %q", from, got.body)
		}
	}
	l.want(http.StatusForbidden, "COPY", "two", "", "Destination: /dav/"+end+"/two")
	l.want(http.StatusCreated, "MOVE", "two", "", "Destination: /dav/one/two")
}

func TestUploadLinkAnswersAlikeForLongPaths(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	must(t, os.WriteFile(filepath.Join(m.root, "used"), []byte("x"), 0o644))
	visitor := sender{m.start("").link(api.ShareLinkRequest{UploadOnly: true}), "Authorization: none"}
	visitor.URL = strings.TrimSuffix(visitor.URL, "/") + "/"
	for _, limit := range []int{meta.MaxGuestPath, id.MaxPath} {
		middle := strings.Repeat("/"+strings.Repeat("d", 200), limit/201) + "/"
		longest := middle + strings.Repeat("e", limit-len("used")-len(middle))
		for _, name := range []string{"used", "free"} {
			visitor.announce(http.StatusBadRequest, name+longest, 1)
			visitor.announce(http.StatusBadRequest, name+longest[:len(longest)-1]+"/", 0)
		}
	}
	for _, name := range []string{"used", "free"} {
		visitor.announce(http.StatusCreated, name+strings.Repeat("/"+strings.Repeat("d", 200), 10), 1)
	}
}
