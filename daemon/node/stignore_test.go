package node

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// moveIn is a node on which one directory after another becomes the folder "docs".
type moveIn struct {
	t    *testing.T
	ctx  context.Context
	c    *api.Client
	base string
	dirs int
}

func newMoveIn(t *testing.T) *moveIn {
	base, h := newHome(t)
	ctx := testContext(t)
	t.Cleanup(startNode(t, ctx, h))
	return &moveIn{t: t, ctx: ctx, c: api.NewClient(h), base: base}
}

// write creates files, each of which is given as PATH=TEXT.
func (m *moveIn) write(root string, files ...string) {
	m.t.Helper()
	for _, file := range files {
		name, text, _ := strings.Cut(file, "=")
		if err := os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755); err != nil {
			m.t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o644); err != nil {
			m.t.Fatal(err)
		}
	}
}

// remove deletes a file if it exists.
func (m *moveIn) remove(root, name string) {
	m.t.Helper()
	if err := os.RemoveAll(filepath.Join(root, name)); err != nil {
		m.t.Fatal(err)
	}
}

// dir stops syncing the previous directory, if any, and creates a new one.
func (m *moveIn) dir(files ...string) string {
	_, _ = api.OpFolderRemove.Call(m.ctx, m.c, api.FolderRemoveRequest{Name: "docs"})
	m.dirs++
	root := mkdir(m.t, m.base, fmt.Sprint("dir", m.dirs))
	m.write(root, files...)
	return root
}

func (m *moveIn) add(root string, dryRun bool) (api.FolderAddResult, error) {
	return api.OpFolderAdd.Call(m.ctx, m.c, api.FolderAddRequest{Path: api.RawPath(root), Name: "docs", DryRun: dryRun})
}

// mustAdd adds root, and checks where its .stignore went.
func (m *moveIn) mustAdd(root, wantFile string) {
	m.t.Helper()
	res, err := m.add(root, false)
	if err != nil || res.Stignore == nil || res.Stignore.File != wantFile {
		m.t.Fatalf("add: %+v, %v; want rules in %s", res.Stignore, err, wantFile)
	}
}

// expectSynced checks which of the files in root are in the head.
func (m *moveIn) expectSynced(root string, want ...string) {
	m.t.Helper()
	revision := mustWaitDocs(m.t, m.ctx, m.c)
	var got []string
	err := fs.WalkDir(os.DirFS(root), ".", func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if _, err := readVersion(m.ctx, m.c, docs(p), number(revision)); err == nil {
			got = append(got, p)
		}
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		m.t.Fatalf("synced %q, %v; want %q", got, err, want)
	}
}

func TestMoveInFromSyncthing(t *testing.T) {
	m := newMoveIn(t)
	first := m.dir(".stignore=.env", ".env=1", "a=1", ".stversions/old=1", ".syncthing.big.tmp=1", ".dropbox.cache/x=1")
	if res, err := m.add(first, true); err != nil || res.Stignore == nil {
		t.Fatalf("dry run: %+v, %v", res, err)
	}
	if _, err := os.Lstat(filepath.Join(first, ".lockstepignore")); err == nil {
		t.Fatal("a dry run wrote the rules")
	}
	m.mustAdd(first, ".lockstepignore")
	m.expectSynced(first, ".lockstepignore", "a")

	same := m.dir(".stignore=.env", ".env=2", "a=1")
	m.mustAdd(same, ".lockstepignore")
	m.expectSynced(same, ".lockstepignore", "a")

	other := m.dir(".stignore=!.env\n/mine", ".env=3", "mine/key=3", "b=3")
	m.mustAdd(other, ".lockstep/ignore")
	m.expectSynced(other, ".lockstepignore", "a", "b")
	m.write(other, "mine/later=3")
	m.expectSynced(other, ".lockstepignore", "a", "b")

	// This one was translated before, in a cluster of its own.
	translated, err := os.ReadFile(filepath.Join(first, ".lockstepignore"))
	if err != nil {
		t.Fatal(err)
	}
	merged := m.dir(".stignore=.key", ".key=4", ".lockstepignore="+strings.Replace(string(translated), ".env", ".key", 1))
	m.mustAdd(merged, ".lockstep/ignore")
	m.expectSynced(merged, ".lockstepignore", "a", "b")

}

// What the joiner's .stignore matches is left out there, whether or not it equals the folder's file.
func TestMoveInLeavesOutSyncedFiles(t *testing.T) {
	m := newMoveIn(t)
	first := m.dir("same=1", "other=1", "a=1")
	if _, err := m.add(first, false); err != nil {
		t.Fatal(err)
	}
	m.expectSynced(first, "a", "other", "same")

	root := m.dir(".stignore=same\nother", "same=1", "other=secret")
	res, err := m.add(root, false)
	if err != nil || res.Stignore.AlreadySynced != 2 {
		t.Fatalf("join: %+v, %v", res.Stignore, err)
	}
	before := mustWaitDocs(t, m.ctx, m.c)
	m.write(root, "same=secret")
	if after := mustWaitDocs(t, m.ctx, m.c); after != before {
		t.Errorf("an ignored file was committed in revision %d", after)
	}
	waitUntil(t, "status counts the paths that are left out", func() bool {
		status, err := api.OpStatus.Call(m.ctx, m.c, api.StatusRequest{})
		if err != nil || len(status.Problems) > 0 {
			t.Fatalf("status: %v, %v", status.Problems, err)
		}
		return status.Folders[0].IgnoredHere == 2
	})
	if _, err := api.OpForgetIgnored.Call(m.ctx, m.c, api.ForgetIgnoredRequest{Folder: "docs"}); err != nil {
		t.Fatal(err)
	}
	m.expectSynced(root, "a", "other", "same") // The others keep syncing them.
}

// An undo or a rollback can delete the shared file like this.
func TestMoveInSurvivesDeletedIgnoreFile(t *testing.T) {
	m := newMoveIn(t)
	root := m.dir(".stignore=.env", ".env=1", "a=1")
	m.mustAdd(root, ".lockstepignore")
	m.expectSynced(root, ".lockstepignore", "a")
	m.remove(root, ".lockstepignore")
	m.expectSynced(root, "a")
	m.write(root, ".env=2", "b=2")
	m.expectSynced(root, "a", "b")
}

func TestMoveInSurvivesDeletedStignore(t *testing.T) {
	alone := newMoveIn(t)
	root := alone.dir(".stignore=.env\n.key", ".env=private", ".key=private", "b=1")
	alone.mustAdd(root, ".lockstepignore")
	alone.expectSynced(root, ".lockstepignore", "b")
	alone.dir()
	alone.remove(root, ".stignore")
	alone.remove(root, ".lockstep/folder")

	m := newMoveIn(t)
	theirs := m.dir(".lockstepignore=*.log", ".key=shared")
	if _, err := m.add(theirs, false); err != nil {
		t.Fatal(err)
	}
	m.expectSynced(theirs, ".key", ".lockstepignore")
	m.dir()
	m.remove(root, ".lockstepignore") // Otherwise it becomes a conflict copy, whose name varies.
	if _, err := m.add(root, false); err != nil {
		t.Fatal(err)
	}
	m.expectSynced(root, ".key", ".lockstepignore", "b")
	key, err := readVersion(m.ctx, m.c, docs(".key"), number(mustWaitDocs(t, m.ctx, m.c)))
	if err != nil || string(key) != "shared" {
		t.Errorf("the folder's .key is %q, %v", key, err)
	}
}

func TestMoveInKeepsBothIgnoreFiles(t *testing.T) {
	m := newMoveIn(t)
	root := m.dir(".stignore=!ours\ntheirs", ".lockstepignore=ours\n!theirs", "ours=1", "theirs=1", "a=1")
	m.mustAdd(root, ".lockstep/ignore")
	m.expectSynced(root, ".lockstepignore", "a")
}

func TestUntranslatableRuleAddsNothing(t *testing.T) {
	m := newMoveIn(t)
	if _, err := m.add(m.dir(".stignore=a\n#include gone"), false); !strings.Contains(fmt.Sprint(err), "line 2 of .stignore") {
		t.Errorf("add: %v", err)
	}
	if folders, err := api.OpFolders.Call(m.ctx, m.c, api.FoldersRequest{}); err != nil || len(folders) > 0 {
		t.Errorf("folders: %+v, %v", folders, err)
	}
}

// Files that synced before a built-in rule matched them stay, are reported, and can be forgotten.
func TestForgetIgnored(t *testing.T) {
	m := newMoveIn(t)
	root := m.dir(".lockstepignore=!.stversions/", ".stversions/old=1", "d/a.log=1", "a=1")
	if _, err := m.add(root, false); err != nil {
		t.Fatal(err)
	}
	all := []string{".lockstepignore", ".stversions/old", "a", "d/a.log"}
	m.expectSynced(root, all...)
	m.write(root, ".lockstepignore=*.log\n.l*")
	m.expectSynced(root, all...)
	stillSynced := func() int {
		status, err := api.OpStatus.Call(m.ctx, m.c, api.StatusRequest{})
		if err != nil || len(status.Problems) > 0 {
			t.Fatalf("status: %v, %v", status.Problems, err)
		}
		return status.Folders[0].StillSynced
	}
	waitUntil(t, "status counts the ignored paths", func() bool { return stillSynced() == 3 })

	for _, dryRun := range []bool{true, false} {
		m.expectSynced(root, all...)
		res, err := api.OpForgetIgnored.Call(m.ctx, m.c, api.ForgetIgnoredRequest{Folder: "docs", DryRun: dryRun})
		if err != nil || res.Paths != 3 || res.Matches.Count != 2 {
			t.Fatalf("forget with dry run = %v: %+v, %v", dryRun, res, err)
		}
	}
	m.expectSynced(root, ".lockstepignore", "a")
	if n := stillSynced(); n != 0 {
		t.Errorf("status still counts %d paths", n)
	}
	for _, p := range all {
		if _, err := os.Lstat(filepath.Join(root, p)); err != nil {
			t.Error(err)
		}
	}
}
