package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestInviteAgain(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 3*time.Minute)
	guest := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	s := acceptFrom(t, ctx, guest, guest.Tree+"-shared")
	invite := func(owner *harness.Node, name string) string {
		return strings.TrimSpace(lockstep(t, ctx, owner, 0, "share", "add", folderName, name, "--write").Stdout)
	}
	settle := func(owner *harness.Node) {
		lockstep(t, ctx, owner, 0, "wait")
		lockstep(t, ctx, guest, 0, "wait", s.name)
		lockstep(t, ctx, owner, 0, "wait")
	}
	for _, name := range []string{"deleted", "old/file", "owners", "guests", "queued"} {
		writeFile(t, s.owner, name, []byte(name))
	}
	settle(s.owner)
	checkFails(t, ctx, guest, 1, []string{"folder rm " + s.name}, "share", "accept", invite(s.owner, "early"), s.dir, "--yes")

	// The guest queues saves before it hears that the share has ended.
	must(t, s.owner.Stop(ctx))
	must(t, os.WriteFile(filepath.Join(s.dir, "queued"), []byte("queued edit"), 0o644))
	must(t, os.WriteFile(filepath.Join(s.dir, "added"), []byte("added"), 0o644))
	_, _ = guest.Run(ctx, "wait", s.name, "--timeout", "2s") // It fails, but looks at the files.
	must(t, guest.Stop(ctx))
	must(t, s.owner.Start(ctx))
	lockstep(t, ctx, s.owner, 0, "share", "rm", folderName, "friend")
	must(t, guest.Start(ctx))
	_, _ = guest.Run(ctx, "wait", s.name) // It fails once it has heard of that.

	must(t, os.Remove(treePath(s.owner, "deleted")))
	must(t, os.Rename(treePath(s.owner, "old"), treePath(s.owner, "new")))
	writeFile(t, s.owner, "owners", []byte("owner's edit"))
	must(t, os.WriteFile(filepath.Join(s.dir, "guests"), []byte("guest's edit"), 0o644))
	lockstep(t, ctx, s.owner, 0, "wait")
	lockstep(t, ctx, guest, 0, "share", "accept", invite(s.owner, "friend"), s.dir, "--yes")
	settle(s.owner)
	const want = "added=added guests=guest's edit new/ new/file=old/file owners=owner's edit queued=queued edit"
	checkListing(t, s.owner.Tree, want)
	checkListing(t, s.dir, want)
	aside, _ := filepath.Glob(filepath.Join(s.dir, ".lockstep", "reverted", "*"))
	if len(aside) != 1 {
		t.Fatalf("directories of old copies: %v", aside)
	}
	checkListing(t, aside[0], "deleted=deleted old/ old/file=old/file owners=owners")

	// Another owner's folder takes nothing away.
	other := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	writeFile(t, other, "zebra", []byte("zebra"))
	lockstep(t, ctx, other, 0, "wait")
	lockstep(t, ctx, guest, 0, "folder", "rm", s.name)
	lockstep(t, ctx, guest, 0, "share", "accept", invite(other, "friend"), s.dir, "--yes")
	settle(other)
	checkListing(t, s.dir, want+" zebra=zebra")
}

// checkListing compares what is below root with want, which has "DIRECTORY/" and "FILE=CONTENT" in order.
func checkListing(t *testing.T, root, want string) {
	t.Helper()
	var all []string
	must(t, filepath.WalkDir(root, func(path string, entry os.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		name := filepath.ToSlash(path[len(root)+1:])
		if name == ".lockstep" {
			return filepath.SkipDir
		}
		if entry.IsDir() {
			all = append(all, name+"/")
			return nil
		}
		content, err := os.ReadFile(path)
		all = append(all, name+"="+string(content))
		return err
	}))
	if got := strings.Join(all, " "); got != want {
		t.Errorf("%s has %q, want %q", root, got, want)
	}
}
