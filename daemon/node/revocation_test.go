package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// siteFixture is a cluster of the only voter, and of the machine "desktop", which serves logins.
type siteFixture struct {
	*hostFixture
	desktop     *node
	desktopHome string
	stopDesktop func()
}

func newSiteFixture(t *testing.T) *siteFixture {
	t.Parallel()
	f := &siteFixture{hostFixture: newHostFixture(t), desktopHome: filepath.Join(t.TempDir(), "home")}
	invite, err := api.OpInvite.Call(f.ctx, f.n.api(), api.InviteRequest{Role: "learner"})
	f.must(err)
	f.must(Join(f.ctx, JoinOptions{
		Home: f.desktopHome, Token: invite.Token, Name: "desktop", Listen: testutil.PrivateLoopback(),
	}))
	free, err := net.Listen("tcp", testutil.PrivateLoopback())
	f.must(err)
	f.must(free.Close())
	settings := fmt.Sprintf("mdns = false\nui_listen = 'off'\nwebdav_listen = %q\nwebdav_url = 'https://files.example.org'\n",
		free.Addr().String())
	f.must(os.WriteFile(filepath.Join(f.desktopHome, "config.toml"), []byte(settings), 0o600))
	f.startDesktop()
	t.Cleanup(func() { f.stopDesktop() })
	waitUntil(t, "the site is known", func() bool {
		shares, err := api.OpShares.Call(f.ctx, f.n.api(), api.SharesRequest{})
		return err == nil && shares.ServedBy != nil && shares.ServedBy.Online
	})
	return f
}

func (f *siteFixture) startDesktop() {
	f.stopDesktop = startNode(f.t, f.ctx, f.desktopHome, func(n *node) { f.desktop = n })
}

func (f *siteFixture) addLogin(name string) api.ShareInvitation {
	request := api.ShareAddRequest{Folder: "docs", Name: name, WebDAV: true, Write: true}
	login, err := api.OpShareAdd.Call(f.ctx, f.n.api(), request)
	f.must(err)
	return login
}

func TestRevokingNamesTheMachineThatHasNotHeard(t *testing.T) {
	f := newSiteFixture(t)
	owner := f.n.api()
	f.addLogin("anna")
	f.guest("friend")
	_, err := api.OpShareAdd.Call(f.ctx, owner, api.ShareAddRequest{Folder: "docs", Name: "invited"})
	f.must(err)
	phone := api.DeviceAddRequest{Name: "phone", Folders: []api.DeviceFolder{{Name: "docs"}}}
	pairing, err := api.OpDeviceAdd.Call(f.ctx, owner, phone)
	f.must(err)
	_, _, err = newShareAdmin(f.n, f.n.gateway.URL).Pair(f.ctx, pairing.Code)
	f.must(err)

	check := func(what string, warnings []api.SiteWarning, want ...string) {
		t.Helper()
		var named []string
		for _, warning := range warnings {
			named = append(named, warning.Cause.Nodes...)
		}
		if !slices.Equal(named, want) {
			t.Errorf("%s: warned of %q, want %q", what, named, want)
		}
	}
	set := func(r api.ShareSetRequest) []api.SiteWarning {
		r.Folder = "docs"
		r.Name = "anna"
		changed, err := api.OpShareSet.Call(f.ctx, owner, r)
		f.must(err)
		return changed.Warnings
	}
	remove := func(name string) []api.SiteWarning {
		revoked, err := api.OpShareRemove.Call(f.ctx, owner, api.ShareRemoveRequest{Folder: "docs", Name: name})
		f.must(err)
		return revoked.Warnings
	}

	bob := f.addLogin("bob")
	if len(remove("bob")) == 0 {
		if _, err := f.desktop.access.Login(bob.User, bob.Password); !errors.Is(err, access.ErrEnded) {
			t.Errorf("there was no warning, and the login gets %v", err)
		}
	}

	f.stopDesktop()
	f.stopDesktop = func() {}
	check("read-only", set(api.ShareSetRequest{Write: new(false)}), "desktop")
	check("writing", set(api.ShareSetRequest{Write: new(true)}))
	check("a quota", set(api.ShareSetRequest{Quota: new(int64(100))}), "desktop")
	check("a larger quota", set(api.ShareSetRequest{Quota: new(int64(200))}))
	check("an expiry", set(api.ShareSetRequest{Expires: time.Now().Add(time.Hour)}), "desktop")
	check("no expiry", set(api.ShareSetRequest{NeverExpires: true}))
	check("a login", remove("anna"), "desktop")
	check("a guest", remove("friend"), "desktop")
	check("an unused invitation", remove("invited"))
	removed, err := api.OpDeviceRemove.Call(f.ctx, owner, api.DeviceRemoveRequest{Name: "phone"})
	f.must(err)
	check("a device", removed.Warnings, "desktop")
}

func TestMachineThatIsCutOffStopsServing(t *testing.T) {
	f := newSiteFixture(t)
	friend := f.guest("friend")
	anna := f.addLogin("anna")
	signIn := func() error {
		_, err := f.desktop.access.Login(anna.User, anna.Password)
		return err
	}
	waitUntil(t, "the login works", func() bool { return signIn() == nil })

	longAgo, err := json.Marshal(time.Now().AddDate(0, 0, -2))
	f.must(err)
	f.must(f.desktop.local.SetNote(cluster.ContactNote, longAgo, true))
	f.stopDesktop()
	f.stop()
	f.startDesktop()
	if err := signIn(); !errors.Is(err, access.ErrUnavailable) {
		t.Errorf("the login gets %v", err)
	}
	if f.desktop.host.IsGuest(friend.key.ID()) {
		t.Error("the guest is served")
	}
	status, err := api.OpStatus.Call(f.ctx, f.desktop.api(), api.StatusRequest{})
	f.must(err)
	if !slices.ContainsFunc(status.NoticeReasons, func(r *reason.Reason) bool { return strings.Contains(render.Message(r), "turns away phones") }) {
		t.Errorf("the status does not say so: %q", status.Notices)
	}

	f.start(string(f.n.home))
	waitUntil(t, "the login works again", func() bool { return signIn() == nil })
}

// unaware returns the machines of which the status says that they have not heard of a revocation.
func (f *siteFixture) unaware() (names []string) {
	status, err := api.OpStatus.Call(f.ctx, f.n.api(), api.StatusRequest{})
	f.must(err)
	for _, r := range status.NoticeReasons {
		if r.Is(reason.SiteUnaware) {
			names = append(names, r.Nodes...)
		}
	}
	return names
}

func (f *siteFixture) wantUnaware(when string, want ...string) {
	f.t.Helper()
	if got := f.unaware(); !slices.Equal(got, want) {
		f.t.Fatalf("%s, the status names %q, want %q", when, got, want)
	}
}

func (f *siteFixture) switchOffDesktop() {
	f.stopDesktop()
	f.stopDesktop = func() {}
	waitUntil(f.t, "the desktop counts as offline", func() bool { return !f.n.peers.Presence.Online(f.desktop.self) })
}

func (f *siteFixture) restartOwner() {
	f.stop()
	f.start(string(f.n.home))
}

func (f *siteFixture) revoke(name string) []api.SiteWarning {
	revoked, err := api.OpShareRemove.Call(f.ctx, f.n.api(), api.ShareRemoveRequest{Folder: "docs", Name: name})
	f.must(err)
	return revoked.Warnings
}

// addAbsentLaptop adds a member that serves no site, and never runs.
func (f *siteFixture) addAbsentLaptop(name string) {
	invite, err := api.OpInvite.Call(f.ctx, f.n.api(), api.InviteRequest{Role: "learner"})
	f.must(err)
	f.must(Join(f.ctx, JoinOptions{
		Home: filepath.Join(f.t.TempDir(), "home"), Token: invite.Token, Name: name, Listen: testutil.PrivateLoopback(),
	}))
}

func (f *siteFixture) wantRemovalToName(r api.NodeRemoveRequest, want ...string) {
	f.t.Helper()
	r.Force = true
	removed, err := api.OpNodeRemove.Call(f.ctx, f.n.api(), r)
	f.must(err)
	var named []string
	for _, warning := range removed.Warnings {
		named = append(named, warning.Cause.Nodes...)
	}
	if !slices.Equal(named, want) {
		f.t.Errorf("removing %s warns of %q, want %q", r.Name, named, want)
	}
}

func TestStatusNamesTheMachineUntilItHasHeard(t *testing.T) {
	f := newSiteFixture(t)
	f.addAbsentLaptop("laptop")
	f.addLogin("anna")
	f.guest("friend")
	f.switchOffDesktop()
	f.wantUnaware("before a revocation")

	f.revoke("anna")
	f.revoke("friend")
	f.wantUnaware("after the revocations", "desktop")
	f.restartOwner()
	f.wantUnaware("after a restart", "desktop")

	f.startDesktop()
	waitUntil(t, "the notice ends", func() bool { return len(f.unaware()) == 0 })
	f.switchOffDesktop()
	f.restartOwner()
	f.wantUnaware("after the desktop has heard and left")
}

func TestRemovingAnAbsentSiteWarnsOnce(t *testing.T) {
	f := newSiteFixture(t)
	f.addLogin("anna")
	f.switchOffDesktop()

	f.revoke("anna") // The desktop still serves this login, although no share is left here.
	f.wantRemovalToName(api.NodeRemoveRequest{Name: "desktop", DryRun: true})
	f.wantUnaware("before the removal", "desktop")
	f.wantRemovalToName(api.NodeRemoveRequest{Name: "desktop"}, "desktop")
	f.wantUnaware("after the removal")
}

// Any machine that has not heard of a removal still syncs with the removed one.
func TestRemovingAMachineThatGrantedNothing(t *testing.T) {
	f := newSiteFixture(t)
	f.addAbsentLaptop("old")
	f.wantRemovalToName(api.NodeRemoveRequest{Name: "old"})
	f.wantUnaware("while the desktop is on")

	f.addAbsentLaptop("stolen")
	f.addAbsentLaptop("spare")
	f.switchOffDesktop()
	f.wantRemovalToName(api.NodeRemoveRequest{Name: "stolen"}, "desktop", "spare")
	f.wantUnaware("after the removal", "desktop")
}

// The site may have missed a revocation on another machine, of which this one has no trace.
func TestRemovingAnAbsentSiteWithoutShares(t *testing.T) {
	f := newSiteFixture(t)
	f.switchOffDesktop()
	f.wantRemovalToName(api.NodeRemoveRequest{Name: "desktop"}, "desktop")
}

func TestRemovingASiteThatServesALogin(t *testing.T) {
	t.Run("online", func(t *testing.T) {
		f := newSiteFixture(t)
		f.addLogin("anna")
		f.wantRemovalToName(api.NodeRemoveRequest{Name: "desktop"})
	})
	t.Run("offline", func(t *testing.T) {
		f := newSiteFixture(t)
		f.addLogin("anna")
		f.switchOffDesktop()
		f.wantRemovalToName(api.NodeRemoveRequest{Name: "desktop"}, "desktop")
	})
}

// startGranter adds the member "laptop", which makes a login.
func (f *siteFixture) startGranter() (laptop *node, stop func()) {
	t := f.t
	invite, err := api.OpInvite.Call(f.ctx, f.n.api(), api.InviteRequest{Role: "learner"})
	f.must(err)
	home := filepath.Join(t.TempDir(), "home")
	f.must(Join(f.ctx, JoinOptions{Home: home, Token: invite.Token, Name: "laptop", Listen: testutil.PrivateLoopback()}))
	f.must(os.WriteFile(filepath.Join(home, "config.toml"), []byte("mdns = false\nui_listen = 'off'\n"), 0o600))
	stop = startNode(t, f.ctx, home, func(n *node) { laptop = n })
	waitUntil(t, "the laptop has made a login", func() bool {
		_, err := api.OpShareAdd.Call(f.ctx, laptop.api(), api.ShareAddRequest{Folder: "docs", Name: "anna", WebDAV: true})
		return err == nil
	})
	return laptop, stop
}

func TestRemovingAMachineNamesTheSiteThatServesItsShares(t *testing.T) {
	f := newSiteFixture(t)
	_, stopLaptop := f.startGranter()
	stopLaptop()
	f.switchOffDesktop()

	f.wantRemovalToName(api.NodeRemoveRequest{Name: "laptop"}, "desktop")
	f.wantUnaware("after the removal", "desktop")
}

func TestLeavingNamesTheSiteThatServesItsShares(t *testing.T) {
	f := newSiteFixture(t)
	f.switchOffDesktop()
	laptop, stopLaptop := f.startGranter()
	defer stopLaptop()

	left, err := api.OpLeave.Call(f.ctx, laptop.api(), api.LeaveRequest{Force: true})
	f.must(err)
	if len(left.Warnings) != 1 || !slices.Equal(left.Warnings[0].Cause.Nodes, []string{"desktop"}) {
		t.Errorf("leaving warns of %+v, want the desktop", left.Warnings)
	}
	waitUntil(t, "the departure", func() bool {
		_, err := api.OpStatus.Call(f.ctx, api.NewClient(string(laptop.home)), api.StatusRequest{})
		return api.IsNotSetUp(err)
	})
}
