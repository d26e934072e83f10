package e2e

import (
	"os"
	"strings"
	"testing"
)

// planSite fills in the first step of the dialog that turns links on.
func (b *browser) planSite(ca *authority) {
	b.t.Helper()
	root, err := os.ReadFile(ca.directoryRoot)
	must(b.t, err)
	b.fill("Host name", siteName)
	b.call(`() => document.querySelector("dialog summary").click()`)
	b.fill("ACME directory", acmeDirectory)
	b.fill("Its root certificate", string(root))
}

func TestBrowserTurnsOnLinks(t *testing.T) {
	w := newTwoHomes(t)
	ca := w.startAuthority(usualLifetime)
	w.start(w.nas)
	b := w.browser(w.nas.namespace)
	b.signIn(w.nas.Node)

	t.Log("from the dialog for a link to the home network, and back")
	b.click(folderName, "Sharing", "Make a link")
	b.see("None of your machines serves links")
	b.audit("public-needed")
	b.click("Turn on links…")
	b.fill("Where should links open?", "lan")
	b.click("Next")
	b.fill("Does this machine stay on?", "yes")
	b.click("Turn on")
	b.see("SHA-256 fingerprint")
	b.audit("public-lan")
	b.click("Continue", "Create link")
	b.see("Copy it now")
	b.until("a warning", `() => /Only devices on your home/.test(document.querySelector("dialog").innerText)`)
	b.audit("public-lan-link")
	b.click("Close", "Machines")
	b.see("Server")

	t.Log("a closed port, and then an open one")
	w.setName(siteName, w.home.address)
	b.click("Change how links are served")
	b.planSite(ca)
	b.audit("public-host")
	b.click("Next")
	b.see("This replaces https://192.168.1.")
	if b.call(`() => document.querySelector("dialog form").checkValidity()`) != "false" {
		t.Error("the terms need not be accepted")
	}
	b.click("I accept these terms", "Turn on")
	b.until("a remedy", `() => /port 443/i.test(document.querySelector("dialog [role=alert]")?.innerText)`)
	b.audit("public-failed")
	w.home.forward(w.nas, true)
	b.click("Turn on")
	b.see("Links are on")
	b.click("Close")
	b.see("served at https://" + siteName)
	b.click("Check")
	b.see(siteName + " leads to this machine")
	b.click("Close", "Turn off…", "Turn off")
	b.see("Nobody can open links yet")
}

func TestBrowserServesWithOwnCertificateOrProxy(t *testing.T) {
	w := newTwoHomes(t)
	w.start(w.nas)
	certificate, key := w.selfSigned("192.0.2.1")
	b := w.browser(w.nas.namespace)
	b.signIn(w.nas.Node)

	b.click("Machines", "Turn on links…")
	b.fill("Where should links open?", "certificate")
	b.fill("Address for links", siteName)
	b.fill("Certificate file", certificate)
	b.fill("Key file", key)
	b.click("Next")
	b.see("but for 192.0.2.1")
	b.audit("public-own-certificate")
	b.fill("Address for links", "192.0.2.1")
	b.click("Next", "Turn on")
	b.see("served at https://192.0.2.1:7420")
	b.click("Close", "Change how links are served")

	b.fill("Where should links open?", "proxy")
	b.fill("Address for links", siteName)
	b.click("Next")
	b.see("This replaces https://192.0.2.1:7420")
	b.audit("public-own-proxy")
	b.click("Turn on")
	b.see("This machine listens on 127.0.0.1:7420")
	b.click("Close", "Turn off…", "Turn off")
	b.see("Nobody can open links yet")
}

func TestBrowserUsesRelay(t *testing.T) {
	w := newTwoHomes(t)
	ca := w.startAuthority(usualLifetime)
	w.start(w.nas)
	w.command(w.nas, "machine", "set", w.nas.Name, "server=true")
	b := w.browser(w.nas.namespace)
	b.signIn(w.nas.Node)

	b.click("Machines", "Use a relay…")
	b.fill("The line that it prints", "lockstep relay use "+w.relay.serve())
	b.audit("relay-use")
	b.click("Use relay")
	b.see("can be reached through the relay")
	w.join(w.laptop, w.nas)
	b.see("Through the relay at " + w.relay.address)

	w.setName(siteName, w.relay.address)
	b.click("Turn on links…")
	b.planSite(ca)
	b.click("Next")
	b.see("Whoever controls the relay")
	b.audit("relay-plan")
	line := b.call(`() => document.querySelector("dialog .command code").textContent`)
	w.command(w.relay.netHost, strings.Fields(line)[1:]...)
	b.see("It sends the visitors of links to " + w.nas.Name)
	b.click("I accept these terms", "Turn on")
	b.see("Links are on")
	b.click("Close")
	b.see("accounturi=")
	b.call(`() => scrollTo(0, document.body.scrollHeight)`)
	b.audit("relay-machines")

	b.click("Remove "+w.laptop.Name, "Remove")
	b.see("lockstep relay rotate")
	b.audit("relay-rotate")
	b.click("Close")
	w.command(w.relay.netHost, "relay", "rotate")
	b.see("has a new secret")
	b.click("Stop using it…", "Stop using it")
	b.see("Use a relay…")
}
