package node

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
)

// mark sets an extended attribute, or skips the test.
func (m *moveIn) mark(root, name, attribute string) {
	m.t.Helper()
	if err := unix.Setxattr(filepath.Join(root, name), attribute, []byte("1"), 0); err != nil {
		m.t.Skipf("the temporary directory has no extended attributes: %v", err)
	}
}

// awaitPlaceholders waits until status lists just these paths as placeholders, and returns the head's revision.
func (m *moveIn) awaitPlaceholders(want ...string) (revision uint64) {
	m.t.Helper()
	waitUntil(m.t, "status lists the placeholders", func() bool {
		status, err := api.OpStatus.Call(m.ctx, m.c, api.StatusRequest{})
		if err != nil {
			m.t.Fatal(err)
		}
		var got []string
		for _, blocked := range status.Folders[0].Blocked {
			if blocked.Cause.Is(reason.Placeholder) {
				got = append(got, blocked.Path)
			}
		}
		return slices.Equal(got, want)
	})
	folders, err := api.OpFolders.Call(m.ctx, m.c, api.FoldersRequest{})
	if err != nil {
		m.t.Fatal(err)
	}
	return folders[0].HeadRevision
}

func TestMoveInFromDropbox(t *testing.T) {
	m := newMoveIn(t)
	root := m.dir("rules.dropboxignore=*.log", ".dropbox=1", "a=1", "a.log=1", "d/[mine]/key=1", "d/b=1", "online=")
	m.mark(root, "d/[mine]", "user.com.dropbox.ignored")
	m.mark(root, "online", "user.com.dropbox.placeholder")
	estimate, err := api.OpFolderEstimate.Call(m.ctx, m.c, api.FolderAddRequest{Path: api.RawPath(root)})
	if err != nil || len(estimate.Warnings) != 1 || !strings.Contains(render.Message(estimate.Warnings[0].Cause), "placeholder") {
		t.Fatalf("estimate: %+v, %v", estimate, err)
	}
	res, err := m.add(root, false)
	if err != nil || res.Translated.Rules != 2 || res.Stignore != nil {
		t.Fatalf("add: %+v, %v", res, err)
	}
	m.awaitPlaceholders("online")

	m.write(root, "online=downloaded")
	if err := unix.Removexattr(filepath.Join(root, "online"), "user.com.dropbox.placeholder"); err != nil {
		t.Fatal(err)
	}
	m.awaitPlaceholders()
	m.expectSynced(root, ".lockstepignore", "a", "d/b", "online")
}

func TestPlaceholderNeitherReplacesNorDeletes(t *testing.T) {
	m := newMoveIn(t)
	root := m.dir("marked=content", "suffixed=content")
	if _, err := m.add(root, false); err != nil {
		t.Fatal(err)
	}
	before := mustWaitDocs(t, m.ctx, m.c)

	m.write(m.base, "stub= ")
	m.mark(m.base, "stub", "user.nextcloud.hydrate_exec")
	if err := os.Rename(filepath.Join(m.base, "stub"), filepath.Join(root, "marked")); err != nil {
		t.Fatal(err)
	}
	m.write(root, "suffixed.nextcloud= ")
	m.remove(root, "suffixed")
	if after := m.awaitPlaceholders("marked", "suffixed", "suffixed.nextcloud"); after != before {
		t.Fatalf("a placeholder was committed in revision %d", after)
	}

	// Nor does a placeholder win when the directory joins again.
	m.dir()
	res, err := api.OpFolderAdd.Call(m.ctx, m.c, api.FolderAddRequest{Path: api.RawPath(root), Name: "docs", Prefer: "mine", DryRun: true})
	if err != nil || res.Plan.Different.Count+res.Plan.Edited.Count+res.Plan.LocalOnly.Count > 0 {
		t.Fatalf("join: %+v, %v", res.Plan, err)
	}
}

func TestICloudStubDeletesNothing(t *testing.T) {
	m := newMoveIn(t)
	root := m.dir("letter=content", "book.pages/data/text=content")
	if _, err := m.add(root, false); err != nil {
		t.Fatal(err)
	}
	before := mustWaitDocs(t, m.ctx, m.c)

	m.write(root, ".letter.icloud=bplist00")
	m.write(root, ".book.pages.icloud=bplist00")
	m.remove(root, "letter")
	if err := os.Rename(filepath.Join(root, "book.pages"), filepath.Join(m.base, "evicted")); err != nil {
		t.Fatal(err)
	}
	after := m.awaitPlaceholders(".book.pages.icloud", ".letter.icloud", "book.pages", "letter")
	if after != before {
		t.Fatalf("a placeholder was committed in revision %d", after)
	}
}
