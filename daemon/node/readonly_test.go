package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/folder/rootdir"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// A read-only directory syncs its own changes, but not those that come from replacing it. It is added
// as after a change of cluster, because permissions do not make a directory read-only for root.
func TestReadOnlyDirectory(t *testing.T) {
	base, h := newHome(t)
	m := &moveIn{t: t, ctx: testContext(t), c: api.NewClient(h), base: base}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	root, err := filepath.EvalSymlinks(mkdir(t, base, "card"))
	must(err)
	photo := func(name, fill string) string { return "DCIM/" + name + "=" + strings.Repeat(fill, 1000) }
	m.write(root, ".stignore=secret", "secret=1", "MISC/a=same", "MISC/b=same", photo("1", "a"), photo("2", "b"), photo("3", "c"), photo("4", "d"))
	dir := rootdir.ReadOnly(home.Dir(h), root)
	must(dir.CreateAnnex())
	must(mappings.SavePending(home.Dir(h), []mappings.Pending{{ID: id.NewFolder(), Name: "docs", Root: root, Settings: local.Settings{Mode: "send"}}}))
	stop := startNode(t, m.ctx, h)
	defer func() { stop() }()

	wait := func() error {
		_, err := waitDocs(m.ctx, m.c)
		return err
	}
	expect := func(present bool, paths ...string) {
		t.Helper()
		revision := mustWaitDocs(t, m.ctx, m.c)
		for _, p := range paths {
			if _, err := readVersion(m.ctx, m.c, docs(p), number(revision)); (err == nil) != present {
				t.Fatalf("%s: error %v, want present = %v", p, err, present)
			}
		}
	}
	expectHalt := func(text string) {
		t.Helper()
		waitUntil(t, "a halt that says "+text, func() bool { return strings.Contains(fmt.Sprint(wait()), text) })
	}
	waitUntil(t, "the folder to be added", func() bool { return wait() == nil })
	expect(true, ".lockstepignore", "DCIM/1", "DCIM/4")
	expect(false, "secret")
	m.remove(root, "DCIM/4")
	expect(false, "DCIM/4")
	_, err = api.OpFolderSet.Call(m.ctx, m.c, api.FolderSetRequest{Name: "docs", Set: map[string]string{"mode": "both"}})
	if !strings.Contains(fmt.Sprint(err), "read-only") {
		t.Errorf("mode=both: %v", err)
	}

	stop()
	must(os.Rename(root, root+".away"))
	must(os.Mkdir(root, 0o755))
	stop = startNode(t, m.ctx, h)
	expectHalt("is empty")

	stop()
	m.write(root, ".stignore=secret", "MISC/a=same", "MISC/b=same", photo("1", "x"), photo("2", "y"))
	stop = startNode(t, m.ctx, h)
	expectHalt("lacks most of the files")

	// The same files pass even if the system knows the directory no longer, as with FAT after a reboot.
	m.write(root, photo("1", "a"), photo("2", "b"), photo("5", "e"))
	waitUntil(t, "the folder to resume", func() bool { return wait() == nil })
	expect(true, ".lockstepignore", "DCIM/1", "DCIM/2", "DCIM/5")
	expect(false, "DCIM/3")

	moved := root + ".moved"
	must(os.Rename(root, moved))
	_, err = api.OpFolderMove.Call(m.ctx, m.c, api.FolderMoveRequest{Name: "docs", Path: api.RawPath(moved)})
	must(err)
	expect(true, ".lockstepignore", "DCIM/1")

	_, err = api.OpFolderRemove.Call(m.ctx, m.c, api.FolderRemoveRequest{Name: "docs"})
	must(err)
	if left, err := os.ReadDir(home.Dir(h).Path(home.AnnexDir)); err != nil || len(left) != 1 || left[0].IsDir() {
		t.Errorf("the home has %v, %v; want only the ignore rules", left, err)
	}
	for _, name := range []string{id.ReservedName, ".lockstepignore"} {
		if _, err := os.Lstat(filepath.Join(moved, name)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s was written into the directory: %v", name, err)
		}
	}
}

// The private rules of a read-only directory apply when it is added again, even if it is writable by then.
func TestReadOnlyDirectoryKeepsItsRules(t *testing.T) {
	for _, how := range []string{"folder rm", "leave"} {
		t.Run(how, func(t *testing.T) {
			base, h := newHome(t)
			m := &moveIn{t: t, ctx: testContext(t), c: api.NewClient(h), base: base}
			must := func(_ any, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			root := mkdir(t, base, "card")
			m.write(root, "photo=1", "secret=2")
			dir := rootdir.ReadOnly(home.Dir(h), root)
			must(nil, dir.CreateAnnex())
			m.write(dir.Own(), ".lockstep/ignore=secret")
			must(nil, mappings.SavePending(home.Dir(h), []mappings.Pending{{ID: id.NewFolder(), Name: "docs", Root: root, Settings: local.Settings{Mode: "send"}}}))
			stop := startNode(t, m.ctx, h)
			defer func() { stop() }()
			waitUntil(t, "the folder to be added", func() bool {
				_, err := waitDocs(m.ctx, m.c)
				return err == nil
			})

			if how == "leave" {
				must(api.OpLeave.Call(m.ctx, m.c, api.LeaveRequest{Force: true}))
				waitUntil(t, "the departure", func() bool {
					_, err := api.OpStatus.Call(m.ctx, m.c, api.StatusRequest{})
					return api.IsNotSetUp(err)
				})
				stop()
				must(nil, Init(InitOptions{Home: h, Name: "a", Listen: testutil.PrivateLoopback()}))
				stop = startNode(t, m.ctx, h)
			} else {
				must(api.OpFolderRemove.Call(m.ctx, m.c, api.FolderRemoveRequest{Name: "docs"}))
			}
			must(m.add(root, false))
			m.expectSynced(root, "photo")
		})
	}
}

func TestUnwritableDirectoryNeedsSendMode(t *testing.T) {
	m := newMoveIn(t)
	root := m.dir("a=1")
	if err := os.Chmod(root, 0o555); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.Chmod(root, 0o755) }()
	if rootdir.IsWritable(root) {
		t.Skip("permissions do not restrict this user")
	}
	if _, err := m.add(root, false); !strings.Contains(fmt.Sprint(err), "can only send") {
		t.Fatalf("add without a mode: %v", err)
	}
	res, err := api.OpFolderAdd.Call(m.ctx, m.c, api.FolderAddRequest{Path: api.RawPath(root), Name: "docs", Mode: "send"})
	if err != nil || res.Joined || !res.ReadOnly {
		t.Fatalf("add as send-only: %+v, %v", res, err)
	}
	m.expectSynced(root, "a")
}
