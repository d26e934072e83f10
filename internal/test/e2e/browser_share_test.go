package e2e

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// An owner invites a guest, who has never run Lockstep, and later restricts and revokes it.
func TestBrowserSharing(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	owner := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	writeFile(t, owner, "plan.txt", []byte("plan"))
	must(t, os.Symlink("plan.txt", treePath(owner, "shortcut")))
	lockstep(t, ctx, owner, 0, "wait")

	b.signIn(owner)
	b.click(folderName, "Sharing")
	b.see("No guests")
	b.click("Invite a guest")
	b.fill("Guest's name", "Alice")
	b.fill("Access", "write")
	b.fill("Quota in GB", "0.5")
	b.audit("share-add")
	b.click("Create invitation")
	b.see("Send this to alice")
	b.seeNo("lockstep share accept")
	b.seeNo("lockstep config")
	b.audit("share-invitation")
	invitation := b.call(`() => document.querySelector(".command code").textContent`)
	b.click("Close")
	b.see("Can accept until")

	alice := newUser(t, "b")
	alice.write(t, ".local/share/lockstep/config.toml", "listen = \""+freeAddress(t)+"\"\n")
	alice.write(t, "Trip/mine.txt", "mine")
	t.Cleanup(func() { _ = alice.shell(context.Background(), "lockstep stop").Run() })
	url, _ := alice.run(t, ctx, 0, "lockstep ui --print")
	openAsGuest := func() { b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(strings.TrimSpace(url))) }
	openAsGuest()
	b.click("Accept a share")
	b.fill("Invitation", "lockstep share accept "+invitation) // Earlier versions show the whole command.
	b.audit("share-setup")
	b.click("Continue")
	b.fill("Directory", "~/Trip")
	b.audit("share-accept")
	b.click("Accept")
	b.see("already has 1 file")
	b.click("Accept anyway")
	waitContent(t, ctx, filepath.Join(alice.dir, "Trip", "plan.txt"), "plan")
	waitContent(t, ctx, filepath.Join(owner.Tree, "mine.txt"), "mine")
	b.see("Shared by " + owner.Name + ", read and write")
	b.audit("share-guest-home")
	b.click(folderName, "Sharing")
	b.see("Your changes appear under the name alice")
	b.see("1 path not installed here")
	b.seeNo("shortcut")
	b.call(`() => document.querySelector("summary").click()`)
	b.see("shortcut")
	b.audit("share-guest-terms")
	b.click("Space")
	b.see(folderName + " takes ")
	b.click("Settings")
	b.see("Paths to sync")
	b.seeNo("On every machine")
	b.seeNo("Ignore rules")
	b.audit("share-guest-settings")

	b.signIn(owner)
	b.click(folderName, "Sharing")
	b.see("of 500 MB used")
	b.audit("share-guests")
	b.click("Change alice")
	b.fill("Access", "read")
	b.click("Save")
	b.see("Read only")

	openAsGuest()
	b.see("read only")
	b.click(folderName, "History")
	b.see("on alice")
	b.seeNo("Undo")

	b.signIn(owner)
	b.click(folderName, "Sharing", "Revoke alice", "Stop sharing")
	b.see("No guests")

	openAsGuest()
	b.see("no longer shares this folder")
	b.audit("share-guest-revoked")
}

// A guest gives up a share although the owner, who is off, lacks one of its files.
func TestBrowserForcedShareRemoval(t *testing.T) {
	ctx := testContext(t, 5*time.Minute)
	b := newBrowser(t, ctx)
	owner := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	var invitation struct{ Token string }
	added := lockstep(t, ctx, owner, 0, "share", "add", folderName, "alice", "--write", "--json")
	must(t, json.Unmarshal([]byte(added.Stdout), &invitation))

	alice := newUser(t, "b")
	alice.write(t, ".local/share/lockstep/config.toml", "listen = \""+freeAddress(t)+"\"\n")
	t.Cleanup(func() { _ = alice.shell(context.Background(), "lockstep stop").Run() })
	alice.run(t, ctx, 0, "lockstep share accept "+invitation.Token+" ~/Trip")
	lockstep(t, ctx, owner, 0, "stop")
	alice.write(t, "Trip/late.txt", "late")

	url, _ := alice.run(t, ctx, 0, "lockstep ui --print")
	b.do(chromedp.Navigate(strings.TrimSpace(url)))
	b.see("not counting queued saves")
	b.click(folderName, "Settings", "Remove folder", "Remove")
	b.see("check the box above")
	b.seeNo("--force")
	b.audit("share-guest-remove")
	b.click("Remove it even if the owner lacks some of my changes", "Remove")
	b.see("no longer syncs")
	waitContent(t, ctx, filepath.Join(alice.dir, "Trip", "late.txt"), "late")
}

// The owner sees that a guest has files waiting for quota, and then that it has left.
func TestBrowserGuestCondition(t *testing.T) {
	ctx := testContext(t, 5*time.Minute)
	b := newBrowser(t, ctx)
	owner := startCluster(t, ctx, 1, withoutProxies).Nodes[0]
	var invitation struct{ Token string }
	added := lockstep(t, ctx, owner, 0, "share", "add", folderName, "alice", "--write", "--quota", "1", "--json")
	must(t, json.Unmarshal([]byte(added.Stdout), &invitation))

	alice := newUser(t, "b")
	alice.write(t, ".local/share/lockstep/config.toml", "listen = \""+freeAddress(t)+"\"\n")
	t.Cleanup(func() { _ = alice.shell(context.Background(), "lockstep stop").Run() })
	alice.run(t, ctx, 0, "lockstep share accept "+invitation.Token+" ~/Trip")
	alice.write(t, "Trip/large.txt", "too large")

	b.signIn(owner)
	b.click(folderName, "Sharing")
	b.see("has files waiting for quota")
	b.audit("share-needs-quota")
	alice.run(t, ctx, 0, "lockstep folder rm --force "+folderName)
	b.see("This guest has left")
	b.seeNo("waiting for quota")
	b.audit("share-left")
}
