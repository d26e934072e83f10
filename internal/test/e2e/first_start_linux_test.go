package e2e

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

var signInLinkPattern = regexp.MustCompile(`https://\S+/#code=\w+\n`)

// newestSignInLink returns the last link for signing in that a daemon's log has, or "".
func newestSignInLink(log string) string {
	links := signInLinkPattern.FindAllString(log, -1)
	if len(links) == 0 {
		return ""
	}
	return strings.TrimSpace(links[len(links)-1])
}

// openPastWarning opens a link, and accepts the self-signed certificate as a user would, if the browser asks.
func (b *browser) openPastWarning(link string) {
	b.t.Helper()
	b.do(chromedp.Navigate("about:blank"))
	err := chromedp.Do(b.ctx, chromedp.Navigate(link))
	if err == nil || !strings.Contains(err.Error(), "ERR_CERT_") {
		must(b.t, err)
		return
	}
	b.see("Your connection is not private")
	b.call(`() => void setTimeout(() => document.querySelector("#proceed-link").click())`)
}

// setUpServer begins the first start with the link from the log. The methods that follow are its steps, in order.
func (b *browser) setUpServer(link string) {
	b.t.Helper()
	b.openPastWarning(link)
	b.see("Set up this server")
	b.seeNo("automatically")
	b.audit("first-setup")
	b.click("Begin")
}

// addFirstFolder adds a new directory, as the server names it.
func (b *browser) addFirstFolder(directory string) {
	b.t.Helper()
	b.see("Step 1 of 4")
	b.audit("first-folders")
	b.click("Add folder")
	b.fill("Directory", directory)
	b.click("Add", createDirectory, "Add")
	b.until("the folder to be added", `() => {
		`+findControl+`("Start syncing")?.click();
		return !document.querySelector("dialog[open]");
	}`)
	b.click("Next step")
}

// addFirstBackup adds a backup in a directory, and returns its recovery key.
func (b *browser) addFirstBackup(directory string) string {
	b.t.Helper()
	b.see("Step 2 of 4")
	b.click("Add a backup")
	b.fill("Directory", directory)
	b.click("Add")
	b.see("Store your recovery key")
	b.audit("first-backup")
	key := b.call(`() => document.querySelector(".key-sheet code").innerText`)
	b.click("I have printed the key, or stored it in a safe place", "Done", "Next step")
	return key
}

func (b *browser) addFirstPerson(name string) {
	b.t.Helper()
	b.see("Step 3 of 4")
	b.click("Add a person")
	b.fill("Name", name)
	b.click("Add")
	b.see("has no code yet")
	b.click("Close", "Next step")
}

// choosePublicName gets a certificate for siteName, whose port 443 must lead to the server.
func (b *browser) choosePublicName(ca *authority) {
	b.t.Helper()
	b.see("Step 4 of 4")
	b.audit("first-public")
	b.click("Choose a name…")
	b.planSite(ca)
	b.click("Next", "I accept these terms", "Turn on")
	b.see("Devices can connect")
	b.click("Close", "Finish")
	b.seeNo("Step 4 of 4")
}

// startAsContainer runs a daemon with the environment of the image, and returns the link in its log.
func (w *internet) startAsContainer(machine netHost, files string) (link string, stop func()) {
	w.t.Helper()
	logPath := filepath.Join(w.t.TempDir(), "log")
	stop = w.background(logPath, "env", "LOCKSTEP_ADMIN_LISTEN=:7419", "LOCKSTEP_FILES="+files, "LOCKSTEP_NOTIFICATIONS=off",
		machine.Binary, "--home", machine.Home, "daemon")
	eventually(w.t, w.ctx, "a link in the log", func() bool {
		log, _ := os.ReadFile(logPath)
		link = newestSignInLink(string(log))
		return strings.Contains(string(log), "lockstep: ready")
	})
	return link, stop
}

// volume returns a new directory that the machine can write.
func (w *internet) volume(machine netHost, name string) string {
	dir := filepath.Join(filepath.Dir(machine.Home), name)
	must(w.t, os.Mkdir(dir, 0o755))
	must(w.t, os.Chown(dir, nobody, nobody))
	return dir
}

func TestBrowserFirstStart(t *testing.T) {
	w := newTwoHomes(t)
	ca := w.startAuthority(usualLifetime)
	w.setName(siteName, w.home.address)
	w.home.forward(w.nas, true)
	files := w.volume(w.nas, "files")
	disk := w.volume(w.nas, "disk")
	link, stop := w.startAsContainer(w.nas, files)
	b := w.browser(w.home.add("desktop").namespace)

	b.setUpServer(strings.Replace(link, "https:", "http:", 1))
	b.click("Add folder", "Browse")
	b.see(files)
	b.fill("Directory", "/outside")
	b.see("This directory will be lost")
	b.audit("first-no-volume")
	b.click("Cancel")
	b.addFirstFolder(filepath.Join(files, "Documents"))
	b.see("Step 2 of 4")
	b.do(chromedp.Reload())
	key := b.addFirstBackup(disk)
	b.addFirstPerson("Sam")
	b.choosePublicName(ca)
	w.checkAdministrationStaysAtHome()

	t.Log("a restart keeps the browser signed in, and has a link for another")
	stop()
	nextLink, stop := w.startAsContainer(w.nas, files)
	b.do(chromedp.Reload())
	b.see("Documents")
	other := w.browser(w.home.add("tablet").namespace)
	other.openPastWarning(link)
	other.see("already used")
	other.see("Restart the Lockstep container")
	other.audit("first-sign-in")
	other.openPastWarning(nextLink)
	other.see("Documents")
	b.click("Machine settings", "Sign out other browsers…", "Sign them out")
	other.see("Restart the Lockstep container")
	b.seeNo("notifications")
	b.audit("first-settings")
	b.click("Backup")
	b.see("Up to date")

	t.Log("a new server recovers from the backup")
	stop()
	successor := w.home.add("successor")
	link, _ = w.startAsContainer(successor, w.volume(successor, "files"))
	b.openPastWarning(link)
	b.click("Recover from a backup")
	b.fill("Directory", disk)
	b.fill("Recovery key", key)
	b.click("Recover")
	b.see("Recovered from your backup")
	b.click("Close")
	for range 4 {
		b.until("the next step", `async () => {
			const button = `+findControl+`("Skip this step") ?? `+findControl+`("Next step") ?? `+findControl+`("Finish");
			button?.click();
			return Boolean(button);
		}`)
	}
	b.seeNo(" of 4")

	t.Log("a second server joins")
	invite := regexp.MustCompile(`lockstep\d+-[\w-]+`).FindString(w.command(successor, "invite"))
	second := w.home.add("second")
	link, _ = w.startAsContainer(second, w.volume(second, "files"))
	b.openPastWarning(link)
	b.click("I have an invite")
	b.fill("Invite", invite)
	b.fill("Name of this machine", "attic")
	b.click("Join")
	b.see("nas is already your server")
	b.click("Save")
	b.see("Step 1 of 4")
}

// checkAdministrationStaysAtHome has the router forward the administration's port by mistake.
func (w *twoHomes) checkAdministrationStaysAtHome() {
	w.t.Helper()
	w.run(w.home.router, "nft", fmt.Sprintf(`table ip mistake {
		chain incoming { type nat hook prerouting priority dstnat; iifname "eth0" tcp dport 7419 dnat to %s:7419; }
	}`, w.home.machines[w.nas.namespace]))
	conn, err := w.dial(w.ctx, w.laptop.namespace, w.home.address+":7419")
	must(w.t, err)
	defer conn.Close()
	if tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(w.ctx) == nil {
		w.t.Error("administration answers the internet")
	}
}
