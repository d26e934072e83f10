package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestPurgeErasesClones(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	disk := onXFS(t, "400M", "a")
	ctx := testContext(t, 2*time.Minute)
	n := startCluster(t, ctx, 1, disk).Nodes[0]
	lockstep(t, ctx, n, 0, "folder", "set", folderName, "history=thin")
	secret := randomBytes(1, 1<<20)
	writeFile(t, n, "f", secret)
	lockstep(t, ctx, n, 0, "wait")
	runGC(t, ctx, n)
	if len(filesWith(secret, filepath.Join(n.Home, "clones"))) == 0 {
		t.Fatal("the file has no clone")
	}
	must(t, os.Remove(treePath(n, "f")))
	lockstep(t, ctx, n, 0, "history", "purge", folderName+":f", "--yes")
	checkErased(t, ctx, n, 1, secret[:48])
}

// Packs that do not fit in the home stay in a removed folder's directory until it is destroyed.
func TestDestroyErasesPacksOnTheFolderDisk(t *testing.T) {
	ctx, c := startOnSmallDisk(t, func(n *harness.Node) string { return n.Home })
	a := c.Nodes[0]
	for i := range 4 {
		writeFile(t, a, fmt.Sprint(i), randomBytes(byte(i), smallDisk/4))
	}
	addFolder(t, ctx, a)
	lockstep(t, ctx, a, 0, "wait", folderName, "--copies", "1")
	checkFails(t, ctx, a, 1, []string{"no other keeper"}, "folder", "rm", folderName)
	if out := lockstep(t, ctx, a, 0, "folder", "rm", folderName, "--everywhere").Stderr; !strings.Contains(out, string(chunks.FolderPacks)) {
		t.Errorf("the warning is %q", out)
	}
	for i := range 4 {
		must(t, os.Remove(treePath(a, fmt.Sprint(i))))
	}
	lockstep(t, ctx, a, 0, "folder", "add", a.Tree, "--name", "reused")
	noPacks := func() error {
		if packs, _ := os.ReadDir(treePath(a, string(chunks.FolderPacks))); len(packs) > 0 {
			return fmt.Errorf("%d packs remain", len(packs))
		}
		return nil
	}
	if noPacks() == nil {
		t.Fatal("the folder has no packs")
	}
	lockstep(t, ctx, a, 0, "folder", "destroy", folderName, "--yes")
	must(t, harness.Until(ctx, "the packs to be erased", noPacks))
}
