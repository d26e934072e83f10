package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// The code comes from another machine than the site, and the phone's user accepts the certificate by hand.
func TestBrowserPairsOnTheHomeNetwork(t *testing.T) {
	w := newTwoHomes(t)
	desktop := w.home.add("desktop")
	w.start(w.nas)
	w.join(desktop, w.nas)
	w.command(w.nas, "machine", "set", w.nas.Name, "server=true")
	site := decode[api.PublicStatus](t, w.command(w.nas, "public", "on", "--lan", "--json"))
	owner := linkOwner{t, w.ctx, desktop.Node}
	owner.awaitSite(site.URL, true)

	firstHalf := site.Fingerprint[:len(site.Fingerprint)/2]
	owner.expectWords(0, "person add Sam", firstHalf, "cannot be installed", "does not open away from home")
	owner.expectWords(0, "device add pc --person sam --app", firstHalf)
	for _, machine := range []netHost{w.nas, desktop} {
		pairing := decode[api.Pairing](t, w.command(machine, "device", "add", "phone", "--person", "sam", "--json"))
		if pairing.Fingerprint != site.Fingerprint {
			t.Errorf("%s shows the fingerprint %q, want %q", machine.Name, pairing.Fingerprint, site.Fingerprint)
		}
	}
	admin := w.browser(desktop.namespace)
	admin.signIn(desktop.Node)
	admin.click("People", "New code for Sam")
	admin.fill("Name", "phone")
	admin.click("Show the code")
	code := admin.shownCode()
	admin.see(site.Fingerprint)
	admin.audit("people-lan-code")

	phone := w.browser(w.home.add("phone").namespace)
	phone.do(chromedp.EmulateViewport(375, 800))
	// An iPhone is otherwise told to install the page first.
	_, err := chromedp.Call(phone.ctx, emulation.SetUserAgentOverride, emulation.SetUserAgentOverrideParams{UserAgent: "iPhone"})
	must(t, err)
	err = chromedp.Do(phone.ctx, chromedp.Navigate(site.URL+"/#pair="+code))
	if err == nil || !strings.Contains(err.Error(), "ERR_CERT_AUTHORITY_INVALID") {
		t.Fatalf("got %v, want a warning about the certificate", err)
	}
	phone.see("Your connection is not private")
	phone.until("the warning's own script", `() => document.readyState === "complete"`) // Until then, the link does nothing.
	phone.call(`() => void setTimeout(() => document.querySelector("#proceed-link").click())`)
	phone.click("Pair this device")
	phone.see("Your files")
	admin.see("phone is paired")

	phone.call(`() => { location.hash = "#/folders/sam/files" }`)
	phone.until("the upload button", `() => Boolean(document.querySelector("input[type=file]"))`)
	phone.chooseFiles(map[string]string{"note.txt": "from the phone"})
	phone.until("the uploaded file", `() => Boolean(document.querySelector("[aria-label='Actions for note.txt']"))`)
	linkOwner{t, w.ctx, w.nas.Node}.expectWords(0, "history cat sam:note.txt@1", "from the phone")
	if workers := phone.call(`async () => (await navigator.serviceWorker.getRegistrations()).length`); workers != "0" {
		t.Errorf("%s service workers are registered, so this does not test the page without one", workers)
	}
	phone.click("Menu")
	phone.see("Sign out")
	phone.seeNo("Install")
}

func TestInviteAsksWhoseMachineItIs(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	t.Parallel()
	ctx := testContext(t, 2*time.Minute)
	owner := linkOwner{t, ctx, startCluster(t, ctx, 1).Nodes[0]}

	shown := runOnTerminal(t, ctx, owner.node, "invite", 1, "n")
	if !strings.Contains(shown, "can read and change every folder") || !strings.Contains(shown, "lockstep person add") {
		t.Errorf("for someone else's machine, got %s", shown)
	}
	owner.expectWords(0, "invite ls", "there are no unused invites")
	if shown := runOnTerminal(t, ctx, owner.node, "invite", 0, "y"); !strings.Contains(shown, "lockstep1-") {
		t.Errorf("for an own machine, got %s", shown)
	}
	owner.expectWords(0, "invite --json", "can read and change every folder", `"token"`)
}
