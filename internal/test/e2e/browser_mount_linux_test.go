package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

func TestBrowserMounts(t *testing.T) {
	requireFUSE(t)
	u := newUITest(t)
	writeFile(t, u.desktop, "note", []byte("saved"))
	lockstep(t, u.ctx, u.desktop, 0, "folder", "add", u.desktop.Tree, "--name", folderName)
	lockstep(t, u.ctx, u.desktop, 0, "wait")
	m := &mountTest{t: t, ctx: u.ctx, desktop: u.desktop, laptop: u.laptop, point: filepath.Join(t.TempDir(), "point")}
	t.Cleanup(m.cleanUp)
	m.run(0, "status", "--linearizable")
	u.signIn(u.laptop)
	mount := m.mount()
	u.click("Machine settings")
	u.see("At " + m.point)

	release := m.holdOpen("note", " and unsaved")
	m.kill(mount)
	_ = release() // It fails.
	u.see("process has ended")
	u.seeNo("lockstep unmount")
	u.click("Home")
	u.see("may not have been saved")
	u.audit("mount-unsaved")
	u.click("Machine settings")
	u.see("Mounts")

	m.run(0, "unmount", m.point)
	left := m.awaitMount("the ended mount", func(now api.Mount) bool { return now.State == api.MountEnded })
	must(t, os.RemoveAll(left.UnsavedDir))
	u.seeNo("Mounts")
}
