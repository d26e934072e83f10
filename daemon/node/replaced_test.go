package node

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
)

func (f *accessFixture) wantSuspended(shares ...*access.Access) {
	f.t.Helper()
	for _, a := range shares {
		_, err := a.Stat(f.ctx, "")
		f.wantStatus(a.Share().Name, err, http.StatusGone)
	}
}

// ownerOrPhone returns the owner's API, or that of a newly paired phone which may write.
func (f *accessFixture) ownerOrPhone(isPhone bool) api.Service {
	if isPhone {
		return f.device("phone", true)
	}
	return f.n.api()
}

// A restorer brings back pub-private/c, which existed in the revision before.
type restorer func(f *accessFixture, by api.Service, before uint64) error

func rollingBack(path string) restorer {
	return func(f *accessFixture, by api.Service, before uint64) error {
		_, err := api.OpRollback.Call(f.ctx, by, api.RollbackRequest{Target: docs(path), Rev: number(before)}, dropItem)
		return err
	}
}

func undeleting(f *accessFixture, by api.Service, _ uint64) error {
	_, err := api.OpUndelete.Call(f.ctx, by, api.UndeleteRequest{Target: docs("pub-private/c")}, dropItem)
	return err
}

func undoing(f *accessFixture, by api.Service, _ uint64) error {
	_, err := api.OpUndo.Call(f.ctx, by, api.UndoRequest{Target: docs("pub-private/c")}, dropItem)
	return err
}

func TestDirectoryReplacedOnDiskSuspendsItsShares(t *testing.T) {
	for _, how := range []string{"swapped", "recreated"} {
		t.Run(how, func(t *testing.T) {
			f := newAccessFixture(t)
			anna := f.login(api.ShareAddRequest{Name: "anna", Path: "pub/sub"})
			above := f.login(api.ShareAddRequest{Name: "above", Path: "pub"})
			file := f.link("pub/sub/b", api.ShareLinkRequest{})
			shared := filepath.Join(f.root, "pub", "sub")

			setPaused(t, f.n.api(), true)
			if how == "swapped" {
				f.must(os.Rename(shared, filepath.Join(t.TempDir(), "archive")))
			} else { // Many filesystems reuse the inode number.
				f.must(os.RemoveAll(shared))
			}
			f.must(os.Mkdir(shared, 0o755))
			f.must(os.WriteFile(filepath.Join(shared, "b"), []byte("pay"), 0o644))
			setPaused(t, f.n.api(), false)
			f.settle()
			f.wantSuspended(anna, file)
			f.wantText(above, "sub/b", "pay")
			status, err := api.OpStatus.Call(f.ctx, f.n.api(), api.StatusRequest{})
			f.must(err)
			if !slices.ContainsFunc(status.NoticeReasons, func(r *reason.Reason) bool { return r.Is(reason.ShareReplaced) }) {
				t.Errorf("the notices are %q", status.Notices)
			}

			_, err = f.admin.Set(f.ctx, api.ShareSetRequest{Folder: "docs", Name: "anna", Resume: true})
			f.must(err)
			f.must(os.WriteFile(filepath.Join(shared, "later"), nil, 0o644))
			f.settle()
			f.wantPaths(anna, "b, later")
		})
	}
}

// The path still exists, so nothing else would tell the owner that the login has stopped working.
func TestOwnerHearsOfDirectoryThatWasMadeAgain(t *testing.T) {
	f := newAccessFixture(t)
	f.login(api.ShareAddRequest{Name: "anna", Path: "pub/sub"})
	isReported := func() bool {
		f.settle()
		status, err := api.OpStatus.Call(f.ctx, f.n.api(), api.StatusRequest{})
		f.must(err)
		return slices.ContainsFunc(status.NoticeReasons, func(r *reason.Reason) bool {
			return r.Is(reason.ShareDirectoryGone) && r.Path == "pub/sub" && r.Detail == "anna"
		})
	}
	f.commits(changeOf(api.DriveRemove, "", "pub"), "")
	if isReported() {
		t.Error("a directory that was only deleted is reported")
	}
	f.commits(changeOf(api.DriveMakeDirectory, "", "pub"), "")
	f.commits(changeOf(api.DriveMakeDirectory, "", "pub/sub"), "")
	if !isReported() {
		t.Error("the new directory is not reported")
	}
}

func TestRestoringAnotherDirectorySuspendsShares(t *testing.T) {
	for name, c := range map[string]struct {
		restore        restorer
		byPhone, moved bool
	}{
		"a phone rolls the folder back":          {restore: rollingBack(""), byPhone: true},
		"a phone undeletes":                      {restore: undeleting, byPhone: true},
		"the owner rolls a file back":            {restore: rollingBack("pub-private/c")},
		"the owner rolls a moved directory back": {restore: rollingBack("pub-private"), moved: true},
		"the owner undeletes":                    {restore: undeleting},
	} {
		t.Run(name, func(t *testing.T) {
			f := newAccessFixture(t)
			before := uint64(f.lastCommit().Revision)
			if c.moved {
				f.commits(changeOf(api.DriveRename, "pub-private", "archive"), "")
			} else {
				f.commits(changeOf(api.DriveRemove, "", "pub-private"), "")
			}
			f.commits(changeOf(api.DriveMakeDirectory, "", "pub-private"), "")
			f.commits(saveOf("pub/new", "new"), "new")
			anna := f.login(api.ShareAddRequest{Name: "anna", Path: "pub-private"})
			other := f.login(api.ShareAddRequest{Name: "other", Path: "pub"})

			by := f.ownerOrPhone(c.byPhone)
			f.must(c.restore(f, by, before))
			f.settle()
			f.wantSuspended(anna)
			f.wantText(other, "a", "pub/a")
		})
	}
}

// A swapped directory keeps its ID, so a login that is made afterwards is for the same entry as the old files were in.
func TestGoingBackAcrossASwapSuspendsShares(t *testing.T) {
	for name, c := range map[string]struct {
		restore restorer
		byPhone bool
	}{
		"a phone rolls back":              {restore: rollingBack("pub-private"), byPhone: true},
		"a phone undeletes":               {restore: undeleting, byPhone: true},
		"a phone undoes":                  {restore: undoing, byPhone: true},
		"the owner rolls the folder back": {restore: rollingBack("")},
		"the owner undeletes":             {restore: undeleting},
		"the owner undoes":                {restore: undoing},
	} {
		t.Run(name, func(t *testing.T) {
			f := newAccessFixture(t)
			before := uint64(f.lastCommit().Revision)
			swapped := filepath.Join(f.root, "pub-private")
			setPaused(t, f.n.api(), true)
			f.must(os.Rename(swapped, filepath.Join(t.TempDir(), "archive")))
			f.must(os.Mkdir(swapped, 0o755))
			f.must(os.WriteFile(filepath.Join(swapped, "photo"), []byte("public"), 0o644))
			setPaused(t, f.n.api(), false)
			f.settle()
			anna := f.login(api.ShareAddRequest{Name: "anna", Path: "pub-private"})
			other := f.login(api.ShareAddRequest{Name: "other", Path: "pub"})
			by := f.ownerOrPhone(c.byPhone)

			f.commits(changeOf(api.DriveRemove, "", "pub-private/photo"), "")
			_, err := api.OpUndelete.Call(f.ctx, by, api.UndeleteRequest{Target: docs("pub-private/photo")}, dropItem)
			f.must(err)
			f.settle()
			f.wantText(anna, "photo", "public") // What the new directory had comes back without a doubt.

			f.must(c.restore(f, by, before))
			f.settle()
			f.wantSuspended(anna)
			f.wantText(other, "a", "pub/a")
		})
	}
}
