package e2e

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// A node loses its home directory but keeps its files, which become stale. After a restore,
// files that match a version in history are updated or deleted without a commit, even if that
// version is newer than the backup. Offline edits and pruned versions are preserved. Pruned
// versions look like new work, so `folder add` shows a plan and requires --prefer.
func TestBackupBesideOldFiles(t *testing.T) {
	t.Parallel()
	const offline = "without a daemon"
	for _, tt := range []struct {
		name, policy                          string
		older, deletedThere, onlyHere, differ int
		want                                  map[string][]string // each file's content, followed by that of its conflict copies
	}{
		{"all history", "all", 2, 2, 0, 2,
			map[string][]string{"same": {"1"}, "old": {"3"}, "since": {"3"}, "edited": {"1", offline}, "both": {"3", offline}}},
		{"pruned history", "last=1", 0, 0, 2, 4,
			map[string][]string{"same": {"1"}, "old": {"3", "1"}, "since": {"3", "2"}, "edited": {"1", offline}, "both": {"3", offline},
				"gone": {"1"}, "short-lived": {"2"}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			ctx := within(t, 2*time.Minute)
			c := shared(t, ctx, 2)
			a, b := c.Nodes[0], c.Nodes[1]
			lockstep(t, ctx, a, 0, "folder", "set", folderName, "retention="+tt.policy)
			file := loseHome(t, ctx, c, a, b, offline)
			lockstep(t, ctx, a, 0, "folder", "retention", folderName, "--apply")
			head, err := a.Folder(ctx, folderName)
			must(t, err)

			must(t, b.Make(ctx, "restore-backup", file))
			must(t, b.Start(ctx))
			tells(t, ctx, b, "restored from the backup")
			add := []string{"folder", "add", b.Tree, "--name", folderName}
			if tt.onlyHere > 0 {
				if said := lockstep(t, ctx, b, 1, add...).Stderr; !strings.Contains(said, "may be old versions") || !strings.Contains(said, "short-lived: only here") {
					t.Errorf("without --prefer: %s", said)
				}
				if now, err := a.Folder(ctx, folderName); err != nil || now.HeadRevision != head.HeadRevision {
					t.Fatalf("head changed without confirmation: %+v, %v", now, err)
				}
				add = append(add, "--prefer", "both")
			}
			for _, dry := range []string{"--dry-run=true", "--dry-run=false"} {
				p := decode[control.FolderAddResult](t, lockstep(t, ctx, b, 0, append(add, "--json", dry)...).Stdout).Plan
				if p == nil || [...]int{p.Equal.Count, p.Older.Count, p.DeletedThere.Count, p.OnlyHere.Count, p.Different.Count} !=
					[...]int{1, tt.older, tt.deletedThere, tt.onlyHere, tt.differ} {
					t.Errorf("%s: unexpected plan %+v", dry, p)
				}
			}
			lockstep(t, ctx, b, 0, "wait", folderName, "--all")
			must(t, c.WaitEqual(ctx))
			if got := contents(t, a); !maps.EqualFunc(got, tt.want, slices.Equal) {
				t.Errorf("the folder has %q, want %q", got, tt.want)
			}
			for name, want := range tt.want {
				if got, err := os.ReadFile(at(a, name)); err != nil || string(got) != want[0] {
					t.Errorf("%s has wrong content: %q, %v", name, got, err)
				}
			}
			if got := conflicts(t, ctx, b); len(got) != tt.differ {
				t.Errorf("unexpected conflicts: %+v", got)
			}
			settled := []string{"same", "old", "since"}
			if tt.onlyHere == 0 {
				settled = append(settled, "gone", "short-lived")
			}
			for _, name := range settled {
				if newest := versions(t, ctx, a, name)[0].Revision; newest > head.HeadRevision {
					t.Errorf("revision %d changes %s, which the user did not modify", newest, name)
				}
			}
		})
	}
}

// loseHome backs up b, commits more versions and deletes b's home directory. It then edits both
// trees independently and returns the path of the backup.
func loseHome(t *testing.T, ctx context.Context, c *harness.Cluster, a, b *harness.Node, offline string) (backup string) {
	t.Helper()
	for _, name := range []string{"same", "old", "since", "gone", "edited", "both"} {
		writeFile(t, a, name, []byte("1"))
	}
	everywhere(t, ctx, c, a)
	backup = filepath.Join(filepath.Dir(b.Home), "b.backup")
	lockstep(t, ctx, b, 0, "backup", backup)
	for _, name := range []string{"since", "short-lived"} { // These versions are newer than the backup.
		writeFile(t, a, name, []byte("2"))
	}
	everywhere(t, ctx, c, a)
	settled(t, ctx, c)

	must(t, b.Stop(ctx))
	must(t, os.RemoveAll(b.Home))
	for _, name := range []string{"edited", "both"} {
		writeFile(t, b, name, []byte(offline))
	}
	for _, name := range []string{"old", "since", "both"} {
		writeFile(t, a, name, []byte("3"))
	}
	for _, name := range []string{"gone", "short-lived"} {
		must(t, os.Remove(at(a, name)))
	}
	lockstep(t, ctx, a, 0, "wait", folderName)
	return backup
}
