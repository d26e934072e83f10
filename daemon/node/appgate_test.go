package node

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// restart stops the server, calls whileOff, and serves WebDAV from the new run.
func (f *appFixture) restart(whileOff func(home string)) {
	home := string(f.n.home)
	f.stop()
	whileOff(home)
	f.start(home)
	f.shares = f.n.access
	f.address = f.serveGatewayWith(f.filesApp)
}

// snapshot copies the server's home, and returns a function that puts the copy back. A server that is restored from
// it cannot give way, as after a failed attempt, so its witnesses stay ahead.
func (f *appFixture) snapshot() (restore func(home string)) {
	failed, err := json.Marshal(time.Now())
	f.must(err)
	f.must(f.n.local.SetNote("giving way failed", failed, true))
	image := filepath.Join(f.t.TempDir(), "image")
	f.restart(func(home string) { f.must(os.CopyFS(image, os.DirFS(home))) })
	waitUntil(f.t, "apps are served", f.n.appGate.IsOpen)
	return func(home string) {
		f.must(os.RemoveAll(home))
		f.must(os.Rename(image, home))
		f.must(filepath.WalkDir(home, func(p string, _ os.DirEntry, err error) error {
			return errors.Join(err, os.Chmod(p, 0o700))
		}))
	}
}

func (f *appFixture) saysAppsArePaused() bool {
	status, err := f.n.reporter.Status(f.ctx, api.StatusRequest{})
	f.must(err)
	return slices.ContainsFunc(status.NoticeReasons, func(r *reason.Reason) bool { return r.Is(reason.AppsAwaitHistory) })
}

// awaitPause fails if the app gets a listing before status says that apps are paused.
func (c davApp) awaitPause() {
	waitUntil(c.t, "status says that apps are paused", func() bool {
		c.want(http.StatusServiceUnavailable, "PROPFIND", "", "", "Depth: 1")
		return c.saysAppsArePaused()
	})
}

// checkPausedUntilRestored checks that only the owner's word lets the app in, and with new fingerprints.
func (c davApp) checkPausedUntilRestored() {
	fingerprints := func() (all []string) {
		v := c.n.machine.View()
		defer v.Close()
		byPerson, err := v.Shares().DataFingerprints()
		c.must(err)
		for _, fingerprint := range byPerson {
			all = append(all, fingerprint)
		}
		return all
	}
	c.awaitPause()
	before := fingerprints()
	restored, err := api.OpRestored.Call(c.ctx, c.n.api(), api.RestoredRequest{})
	c.must(err)
	if restored.Apps != 1 {
		c.t.Errorf("told %d apps, want 1", restored.Apps)
	}
	waitUntil(c.t, "apps are served", c.n.appGate.IsOpen)
	c.wantListing("", "docs")
	for _, fingerprint := range fingerprints() {
		if slices.Contains(before, fingerprint) {
			c.t.Error("a fingerprint was not renewed")
		}
	}
	if c.saysAppsArePaused() {
		c.t.Error("status still says that apps are paused")
	}
}

func TestAppsWaitWhileAMemberHasForgottenHistory(t *testing.T) {
	f := newAppFixture(t)
	app := f.addApp("samira", "pc")
	browser := f.addBrowser("samira", "tablet")
	invite, err := api.OpInvite.Call(f.ctx, f.n.api(), api.InviteRequest{Role: "learner"})
	f.must(err)
	home := filepath.Join(t.TempDir(), "home")
	f.must(Join(f.ctx, JoinOptions{Home: home, Token: invite.Token, Name: "laptop", Listen: testutil.PrivateLoopback()}))
	f.must(os.WriteFile(filepath.Join(home, "config.toml"), []byte("mdns = false\nui_listen = 'off'\n"), 0o600))
	var laptop *node
	stopLaptop := startNode(t, f.ctx, home, func(n *node) { laptop = n })
	f.must(laptop.quorum.Barrier(f.ctx))
	restore := f.snapshot()
	app.want(http.StatusCreated, "PUT", "diary", "mine")
	f.must(laptop.quorum.Barrier(f.ctx))

	f.restart(restore)
	app.awaitPause()
	f.sessionOf(browser)
	if _, err := f.shares.WebDAV(app.user, "wrong"); !errors.Is(err, access.ErrDenied) {
		t.Errorf("a wrong password gets %v", err)
	}
	stopLaptop()
	waitUntil(t, "the laptop is offline", func() bool { return !f.n.peers.Presence.Online(laptop.self) })
	app.checkPausedUntilRestored()
}

func TestAppsWaitWhileABackupIsAhead(t *testing.T) {
	f := newAppFixture(t)
	app := f.addApp("samira", "pc")
	_, err := api.OpBackupAdd.Call(f.ctx, f.n.api(), api.BackupAddRequest{Name: "disk", URL: t.TempDir(), StaysAttached: true})
	f.must(err)
	restore := f.snapshot()
	app.want(http.StatusCreated, "PUT", "docs/plan", "ours")
	_, err = api.OpWait.Call(f.ctx, f.n.api(), api.WaitRequest{Folder: "docs", Copies: 2, Timeout: time.Minute})
	f.must(err)

	f.restart(restore)
	app.awaitPause()
	_, err = api.OpBackupRemove.Call(f.ctx, f.n.api(), api.BackupRemoveRequest{Name: "disk", Force: true})
	f.must(err)
	app.checkPausedUntilRestored()
}
