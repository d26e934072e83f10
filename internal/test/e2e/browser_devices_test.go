package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// redeemCode reports whether the site at origin accepts a pairing code.
func redeemCode(t *testing.T, origin, code string) bool {
	t.Helper()
	body := strings.NewReader(fmt.Sprintf(`{"code": %q}`, code))
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, origin+"/api/v1/pair", body)
	must(t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// serveBehindProxy restarts the machine as the site with a URL, and returns the origin at which it listens.
func (o linkOwner) serveBehindProxy(url string) string {
	o.t.Helper()
	address := freeAddress(o.t)
	must(o.t, o.node.Stop(o.ctx))
	config := filepath.Join(o.node.Home, "config.toml")
	settings, err := os.ReadFile(config)
	must(o.t, err)
	settings = fmt.Appendf(settings, "\nwebdav_listen = %q\nwebdav_url = %q\n", address, url)
	must(o.t, os.WriteFile(config, settings, 0o600))
	must(o.t, o.node.Start(o.ctx))
	lockstep(o.t, o.ctx, o.node, 0, "wait")
	return "http://" + address
}

// One machine adds a device, a second one pairs it, and a third one resumes and revokes it.
func TestDeviceOfAnotherMachine(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 5*time.Minute)
	nodes := startCluster(t, ctx, 3, withoutProxies).Nodes
	desktop := linkOwner{t, ctx, nodes[0]}
	laptop := linkOwner{t, ctx, nodes[2]}
	add := "device add Zoë --write " + folderName
	laptop.expectWords(2, "device add Zoë", "--read or --write")
	laptop.expectWords(1, add, "lockstep public on HOST")

	const site = "https://files.example"
	origin := linkOwner{t, ctx, nodes[1]}.serveBehindProxy(site)
	laptop.awaitSite(site, true)
	laptop.expectWords(0, add, site+"/#pair=", "zoe (Zoë)", "b serves")
	pairing := decode[api.Pairing](t, lockstep(t, ctx, laptop.node, 0, strings.Fields(add+" --json")...).Stdout)
	if !redeemCode(t, origin, pairing.Code) || redeemCode(t, origin, pairing.Code) {
		t.Fatal("the code does not work exactly once")
	}
	desktop.expectWords(1, add, "lockstep device rm zoe")
	desktop.expectWords(0, "alerts", `"c" added the device "zoe"`)

	desktop.expectWords(0, "machine rm c --force --yes", "zoe")
	resume := "share set " + folderName + " zoe --resume"
	desktop.expectWords(0, "device ls", "suspended", resume)
	desktop.expectWords(0, resume)
	desktop.expectWords(0, "device ls", "active")
	desktop.expectWords(0, "device rm Zoë", "revoked the device zoe")
	desktop.expectWords(0, "device ls", "you have no devices")
}

func TestBrowserNamesMachineThatMissesARevocation(t *testing.T) {
	u := newUITest(t)
	u.share()
	const site = "https://files.example"
	desktop := linkOwner{t, u.ctx, u.desktop}
	origin := linkOwner{t, u.ctx, u.laptop}.serveBehindProxy(site)
	desktop.awaitSite(site, true)
	added := lockstep(t, u.ctx, u.desktop, 0, "device", "add", "phone", "--read", folderName, "--json")
	if !redeemCode(t, origin, decode[api.Pairing](t, added.Stdout).Code) {
		t.Fatal("the code does not work")
	}
	desktop.expectWords(0, "share link --name receipts "+folderName+":")
	must(t, u.laptop.Stop(u.ctx))

	const warning = "has not heard yet that access was taken away"
	desktop.expectWords(0, "share set "+folderName+" receipts --expires 1h", warning)
	desktop.expectWords(0, "share rm "+folderName+" receipts", warning)
	u.click("Machines", "Revoke phone", "Revoke")
	u.see(warning)
	u.audit("device-unaware")
	u.click("Close")
	u.seeNo(warning)

	desktop.expectWords(0, "status", warning)
	u.click("Home")
	u.see(warning)

	u.click("Machines", "Remove laptop", "Remove")
	u.see("Removed laptop, but not yet everywhere")
	u.click("Close", "Home")
	u.seeNo(warning)
}

// A site on a loopback address, as for an SSH tunnel, is unknown to the other machines.
func TestRevokingNamesMachineWithUnpublishedSite(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	c := startCluster(t, ctx, 2)
	owner := linkOwner{t, ctx, c.Nodes[0]}
	serving := linkOwner{t, ctx, c.Nodes[1]}
	serving.expectWords(0, "config set webdav_listen "+freeAddress(t))
	restartAll(t, ctx, c)
	serving.expectWords(0, "share add "+folderName+" anna --webdav")
	serving.expectWords(0, "share add "+folderName+" ben --webdav")
	must(t, c.Nodes[1].Stop(ctx))

	const warning = "has not heard yet that access was taken away"
	owner.expectWords(0, "share rm "+folderName+" anna", warning)
	owner.expectWords(0, "folder rm "+folderName+" --everywhere --yes", warning)
	owner.expectWords(0, "machine rm "+c.Nodes[1].Name+" --force --yes", warning)
}

func TestBrowserAdministersDevices(t *testing.T) {
	u := newUITest(t)
	u.share()
	u.click("Machines", "Pair a device")
	u.see("Pairing needs a machine that serves your files")
	u.audit("device-no-site")
	u.click("Close")

	const site = "https://files.example"
	laptop := linkOwner{t, u.ctx, u.laptop}
	origin := laptop.serveBehindProxy(site)
	linkOwner{t, u.ctx, u.desktop}.awaitSite(site, true)
	u.click("Pair a device")
	u.see("Next, add the person")
	u.fill("Whose is it?", "no person")
	u.fill("Name", "Sam’s phone")
	u.fill(folderName, "write")
	u.audit("device-add")
	u.click("Show the code")
	u.until("the QR code", `() => document.querySelector("img.qr")?.naturalWidth > 0`)
	u.audit("device-code")
	if !redeemCode(t, origin, u.call(`() => document.querySelector("dialog .command code").textContent`)) {
		t.Fatal("the code does not work")
	}
	u.see("Sam’s phone is paired")
	u.click("Close")
	u.seeNo("Not paired yet")
	u.audit("device-list")
	u.click("Revoke sams-phone", "Revoke")
	u.see("A paired phone, tablet or computer opens")

	laptop.expectWords(0, "device add tablet --read "+folderName)
	laptop.expectWords(0, "share link --name kept "+folderName+":")
	laptop.expectWords(0, "share link --name unwanted "+folderName+":")
	u.call(`() => (location.hash = "#/overview")`)
	u.see("Your files") // That is the former address of Home.
	u.click("Activity")
	u.see("Revoke unwanted")
	u.see("Revoke tablet")
	u.click("Home")
	u.expectBanners(0)
	u.audit("home-calm")
	u.click("Activity")
	u.see("Revoke unwanted")
	u.audit("device-alerts")
	for _, name := range []string{"tablet", "unwanted"} {
		u.click("Revoke "+name, "Revoke")
		u.seeNo("Revoke " + name)
	}
	must(t, harness.Until(u.ctx, "only one link", func() error {
		shares, err := api.OpShares.Call(u.ctx, u.laptop.Client(), api.SharesRequest{})
		must(t, err)
		if len(shares.Guests) != 1 || shares.Guests[0].Name != "kept" {
			return fmt.Errorf("got %+v", shares.Guests)
		}
		return nil
	}))
}

func TestBrowserSharesADirectory(t *testing.T) {
	ctx := testContext(t, 5*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, map[string]string{"wedding/list.txt": "cake"})
	b.signIn(owner.node)
	b.click(folderName, "Actions for wedding", "Share with someone")
	b.see("Login for wedding")
	b.fill("Name", "Sam Müller")
	b.fill("Access", "write")
	b.audit("device-directory")
	b.click("Create login")
	b.see("sam-muller")
	b.audit("device-directory-login")
	b.click("Close", "Sharing")
	b.see("Sam Müller")
	b.audit("device-sharing")

	directory := folderName + ":wedding"
	owner.expectWords(0, "share ls", "sam-muller (Sam Müller)", "login for "+directory)
	owner.expectWords(2, "share add "+directory+" anna", "add --webdav")
	owner.expectWords(1, "share add "+directory+"s anna --webdav", "there is no directory")
	owner.expectWords(2, "share add "+directory+"/list.txt anna --webdav", "make a link")
	owner.expectWords(0, "share add "+directory+" anna --webdav", "browser http://")
}

// expectBanners waits until Home has its folders and that many banners. It does not count the question about
// autostart, which depends on the machine that runs the test.
func (b *browser) expectBanners(want int) {
	b.t.Helper()
	b.until("the banners", `(want) => !!document.querySelector(".folders") && want ===
		[...document.querySelectorAll("main .notice")].filter((e) => !e.textContent.includes("I start it myself")).length`, want)
}
