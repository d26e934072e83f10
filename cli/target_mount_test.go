package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/mounts"
)

// recordMounts records that docs is mounted at m, and its history at h, in the directory that it returns.
func recordMounts(t *testing.T, w *fixture) string {
	t.Helper()
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for name, history := range map[string]bool{"m": false, "h": true} {
		claim, err := mounts.NewClaim(w.env["LOCKSTEP_HOME"], mounts.Info{Folder: "docs", Path: api.RawPath(filepath.Join(top, name)), History: history})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = claim.Close() })
	}
	for _, dir := range []string{"m", "h/revisions/7/icon@2x"} {
		if err := os.MkdirAll(filepath.Join(top, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	api.OpFolders.Handle(w.fake, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return []api.Folder{{Name: "docs"}, {Name: "photos", Subscribed: true}}, nil
	})
	api.OpDriveStat.Handle(w.fake, func(context.Context, api.DriveStatRequest) (api.DriveEntry, error) {
		return api.DriveEntry{Revision: 5}, nil
	})
	return top
}

func TestPathsInMounts(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	top := recordMounts(t, w)
	asked := func(target api.Target, rev string) error { return fmt.Errorf("asked for <%s %s>", target, rev) }
	api.OpLog.Handle(w.fake, func(_ context.Context, r api.LogRequest, _ func(api.LogEntry) error) (res api.Freshness, _ error) {
		return res, asked(r.Target, "")
	})
	api.OpDiff.Handle(w.fake, func(_ context.Context, r api.DiffRequest, _ func(api.DiffItem) error) error {
		return asked(r.Old, r.OldRev.Text)
	})
	api.OpTag.Handle(w.fake, func(_ context.Context, r api.TagRequest) (res api.Tag, _ error) {
		return res, asked(r.Target, r.Rev.Text)
	})
	type example struct{ dir, command, want string }
	examples := []example{
		{".", "log m/sub/a.txt", "<docs:sub/a.txt >"},
		{".", "log ./m2", "<" + filepath.Join(top, "m2") + " >"},
		{"m/sub", "log", "<docs >"},
		{"m/sub", "log a.txt", "<docs:sub/a.txt >"},
		{"m", "log photos", "<photos >"},
		{"m", "log ./photos", "<docs:photos >"},
		{".", "log h/revisions/7/a.txt", "<docs:a.txt >"},
		{".", "history diff m/a.txt@3", "<docs:a.txt 3>"},
		{".", "history diff m/a.txt", "has no revision"},
		{".", "history diff h/revisions/7/sub/a.txt", "<docs:sub/a.txt 7>"},
		{".", "history diff h/revisions/7/icon@2x", "<docs:icon@2x 7>"},
		{".", "history diff h/tags/v1/a@b/c", "<docs:a@b/c v1>"},
		{".", "history diff h/times/yesterday/a.txt", "<docs:a.txt 5>"},
		{"h/revisions/7", "history diff a.txt", "<docs:a.txt 7>"},
		{"h/revisions/7", "history diff photos@3", "<photos 3>"},
		{".", "history diff h/revisions", "must be in revisions/N"},
		{".", "history diff h/revisions/7/a.txt@3", "has two revisions"},
		{".", "undo h/revisions/7/a.txt@3", "has two revisions"},
		{".", "history tag good h/revisions/7", "<docs 7>"},
		{".", "history purge h/revisions/7/a.txt", "takes no revision"},
		{".", "why m/a.txt", "only for synced directories"},
		{".", "folder free m/a.txt", "only for synced directories"},
		{".", "mount docs@1 new", "`lockstep mount --history docs new`"},
	}
	if os.Symlink("m", filepath.Join(top, "link")) == nil { // Windows may not allow it.
		examples = append(examples, example{".", "log link/gone/a.txt", "<docs:gone/a.txt >"}, example{"link", "log", "<docs >"})
	}
	for _, x := range examples {
		w.Getwd = func() (string, error) { return filepath.Join(top, x.dir), nil }
		w.err.Reset()
		Main(t.Context(), w.Deps, strings.Fields(x.command))
		if got := w.err.String(); !strings.Contains(got, x.want) {
			t.Errorf("%q in %s: got %q, want %q", x.command, x.dir, got, x.want)
		}
	}
}
