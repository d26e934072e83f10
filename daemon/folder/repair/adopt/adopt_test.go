package adopt_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/folder/repair/adopt"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/historytest"
)

func TestCompare(t *testing.T) {
	// Commits are separated by commas. Each file is PATH=CONTENT=CLASS.
	for name, tc := range map[string]struct{ commits, files string }{
		"versions":          {"put a 1,put b 1,put b 2,put c 1,del c,put d 1", "a=1=equal b=1=older c=1=gone d=2=different e=1=new"},
		"reused path":       {"put d/f 1,del d,put d/f 2", "d/f=1=older"},
		"renamed directory": {"put d/f 1,put d/g 1,mv d e", "d/f=1=gone d/g=2=different d/h=1=new"},
		"old and new name":  {"put d/f 1,mv d e", "d/f=1=new e/f=1=equal"},
		"two old names":     {"put a/f 1,mv a b,mv b c", "a/f=1=gone b/f=1=new"},
		"rotated":           {"put f 1,mv f g,put f 2", "f=1=older g=1=equal"},
		"other kind":        {"put d/f 1,put e 1", "d=1=different e/f=1=different"},
	} {
		t.Run(name, func(t *testing.T) {
			h := historytest.New(t)
			h.OpenChunks()
			for commit := range strings.SplitSeq(tc.commits, ",") {
				h.Commit(commit)
			}
			ws := &workspace.Workspace{ID: h.Folder, Root: t.TempDir(), Machine: h.Machine, Local: h.Local, Chunks: h.Chunks}
			want := map[id.Path]string{}
			for file := range strings.FieldsSeq(tc.files) {
				parts := strings.Split(file, "=")
				p := filepath.Join(ws.Root, parts[0])
				must(t, os.MkdirAll(filepath.Dir(p), 0o755), os.WriteFile(p, []byte(parts[1]), 0o644))
				want[id.Path(parts[0])] = parts[2]
			}
			for _, dryRun := range []bool{true, false} {
				a, err := adopt.Open(adopt.Options{Workspace: ws, DryRun: dryRun})
				must(t, err)
				r, err := a.Compare(t.Context())
				must(t, err, a.Close())
				classes := map[string]adopt.Paths{"equal": r.Equal, "older": r.Older, "gone": r.Gone, "different": r.Different, "new": r.OnlyHere}
				tree := h.Local.Tree(h.Folder)
				for p, class := range want {
					if !slices.Contains(classes[class].First, p) {
						t.Errorf("%s is not %s in %+v", p, class, r)
					}
					if row := tree.Lookup(p); row.Exists() != (!dryRun && class != "new" && class != "different") || tree.Get(row.ID) != row {
						t.Errorf("dry run %v: %s has the row %+v", dryRun, p, row)
					}
				}
			}
		})
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
