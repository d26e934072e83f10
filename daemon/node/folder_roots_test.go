package node

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Of several concurrent adds with overlapping roots, one succeeds and the others change
// nothing.
func TestParallelAdds(t *testing.T) {
	t.Parallel()
	base, h := newHome(t)
	ctx := testContext(t)
	stop := startNode(t, ctx, h)
	defer stop()
	c := api.NewClient(h)
	for round := range 5 {
		out := mkdir(t, base, fmt.Sprintf("g%d", round))
		in := mkdir(t, out, fmt.Sprintf("sub%d", round))
		var wg sync.WaitGroup
		var mu sync.Mutex
		var added []string
		for _, p := range []string{out, out, in, out, in} {
			wg.Go(func() {
				r, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(p)})
				mu.Lock()
				defer mu.Unlock()
				if err == nil {
					added = append(added, r.Path)
				} else if api.CodeOf(err) != api.CodeFailed {
					t.Errorf("add %s: %v", p, err)
				}
			})
		}
		wg.Wait()
		if len(added) != 1 {
			t.Errorf("round %d: added %v, want one", round, added)
		}
		for _, p := range []string{out, in} {
			_, err := os.Lstat(folder.MarkerPath(p))
			if marked := err == nil; len(added) == 1 && marked != (added[0] == p) {
				t.Errorf("round %d: added %s; %s is marked: %v", round, added[0], p, marked)
			}
		}
	}
	list, err := api.OpFolders.Call(ctx, c, api.FoldersRequest{})
	if err != nil || len(list) != 5 {
		t.Errorf("%d folders in the cluster, want 5: %+v, %v", len(list), list, err)
	}
}

// Nested roots are rejected, even through symlinks or if another node syncs the other folder.
func TestNestedRoots(t *testing.T) {
	t.Parallel()
	base, h := newHome(t)
	ctx := testContext(t)
	stop := startNode(t, ctx, h)
	defer stop()
	c := api.NewClient(h)
	docs := mkdir(t, base, "docs")
	mkdir(t, docs, "sub")
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(docs)}); err != nil {
		t.Fatal(err)
	}
	// A folder that another node syncs.
	foreign := mkdir(t, base, "other", "deep", "foreign")
	if err := writeMarker(foreign, id.NewFolder()); err != nil {
		t.Fatal(err)
	}
	inside := mkdir(t, foreign, "a", "b")
	link := filepath.Join(base, "link")
	if err := os.Symlink(docs, link); err != nil {
		t.Skipf("SKIPPED: no symlinks on this system: %v", err)
	}
	marked := mkdir(t, base, "marked")
	if err := writeMarker(marked, id.NewFolder()); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct{ path, want string }{
		"above a marked one":  {filepath.Join(base, "other"), foreign},
		"inside a marked one": {inside, foreign},
		"marked itself":       {marked, "marked as another folder"},
		"through a symlink":   {link, docs},
		"inside, by symlink":  {filepath.Join(link, "sub"), docs},
		"unclean path":        {docs + "/sub/.." + "//", docs},
	} {
		_, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(tc.path), Name: "x"})
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want an error containing %s", name, err, tc.want)
		}
	}
	if list, err := api.OpFolders.Call(ctx, c, api.FoldersRequest{}); err != nil || len(list) != 1 {
		t.Errorf("refused adds left folders: %+v, %v", list, err)
	}
	// Without the marker, the path is accepted.
	if err := os.Remove(folder.MarkerPath(foreign)); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(filepath.Join(base, "other"))}); err != nil {
		t.Errorf("after the marker is gone: %v", err)
	}
}

// The estimate comes first, and must not measure a directory that cannot be added.
func TestEstimateRefusesDirectoryAroundHome(t *testing.T) {
	t.Parallel()
	base, h := newHome(t)
	ctx := testContext(t)
	stop := startNode(t, ctx, h)
	defer stop()
	_, err := api.OpFolderEstimate.Call(ctx, api.NewClient(h), api.FolderAddRequest{Path: api.RawPath(base)})
	if err == nil || !strings.Contains(err.Error(), "overlaps Lockstep's home directory") {
		t.Errorf("got %v, want a refusal", err)
	}
}

// writeMarker makes root look like the root of folder f.
func writeMarker(root string, f id.Folder) error {
	path := folder.MarkerPath(root)
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(f.String()+"\n"), 0o600))
}

// Git must neither commit nor clean the .lockstep directory.
func TestGitIgnoresMarker(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	home, root := filepath.Join(t.TempDir(), "h"), t.TempDir()
	if err := Init(InitOptions{Home: home, Name: "a", Listen: testutil.PrivateLoopback()}); err != nil {
		t.Fatal(err)
	}
	ctx := testContext(t)
	c := api.NewClient(home)
	stop := startNode(t, ctx, home)
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(root), Name: "f"}); err != nil {
		t.Fatal(err)
	}
	stop()
	defer startNode(t, ctx, home)() // existing folders get the .gitignore at startup
	if _, err := api.OpWait.Call(ctx, c, api.WaitRequest{Timeout: time.Minute}); err != nil {
		t.Fatal(err)
	}
	git := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(ctx, "git", append([]string{"-c", "user.name=a", "-c", "user.email=a@localhost"}, args...)...)
		cmd.Dir, cmd.Env = root, append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("git %v: %v: %s", args, err, out)
		}
		return string(out)
	}
	if err := os.WriteFile(filepath.Join(root, "mine"), []byte("1"), 0o600); err != nil {
		t.Fatal(err)
	}
	git("init", "-q")
	git("add", "-A")
	if got := strings.TrimSpace(git("ls-files")); got != "mine" {
		t.Errorf("git tracks %q, want only the user's file", got)
	}
	git("commit", "-q", "-m", "1")
	git("clean", "-fdq")
	if _, err := os.Lstat(folder.MarkerPath(root)); err != nil {
		t.Errorf("after git clean: %v", err)
	}
}

// Another folder's disk may be mounted at the root. Removing the old folder must not delete its
// marker.
func TestFolderRemoveLeavesForeignMarker(t *testing.T) {
	t.Parallel()
	home, root := filepath.Join(t.TempDir(), "h"), t.TempDir()
	if err := Init(InitOptions{Home: home, Name: "a", Listen: testutil.PrivateLoopback()}); err != nil {
		t.Fatal(err)
	}
	ctx := testContext(t)
	defer startNode(t, ctx, home)()
	c := api.NewClient(home)
	if _, err := api.OpFolderAdd.Call(ctx, c, api.FolderAddRequest{Path: api.RawPath(root), Name: "f"}); err != nil {
		t.Fatal(err)
	}
	// Soon after it starts, a folder replaces the newline of its marker. That must not overwrite the other one.
	for {
		data, err := os.ReadFile(folder.MarkerPath(root))
		if err == nil && strings.HasSuffix(string(data), " ") {
			break
		}
		if ctx.Err() != nil {
			t.Fatalf("the marker was never stamped: %q, %v", data, err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	other := id.NewFolder().String() + "\n"
	if err := os.WriteFile(folder.MarkerPath(root), []byte(other), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := api.OpFolderRemove.Call(ctx, c, api.FolderRemoveRequest{Name: "f"}); err != nil {
		t.Fatal(err)
	}
	if data, err := os.ReadFile(folder.MarkerPath(root)); err != nil || string(data) != other {
		t.Errorf("the marker is %q (%v), want the other folder's", data, err)
	}
}
