package e2e

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
	"github.com/lockstep-sync/lockstep/internal/test/sshtest"
)

// In the browser alone, a user adds a backup, tests it, loses the only machine and recovers on a new one.
func TestBrowserBackup(t *testing.T) {
	t.Run("disk", func(t *testing.T) {
		disk := t.TempDir()
		checkBackupInBrowser(t, "disk", func(b *browser, _ string) { b.fill("Directory", disk) })
	})
	t.Run("bucket", func(t *testing.T) {
		r := bucketOn(s3test.New(t))
		checkBackupInBrowser(t, "bucket", func(b *browser, _ string) {
			b.fill("Bucket", strings.TrimPrefix(r.URL, "s3://"))
			b.fill("S3 server", r.Endpoint)
			b.fill("Access key ID", r.AccessKey)
			b.fill("Secret access key", r.SecretKey)
		})
	})
	t.Run("sftp", func(t *testing.T) {
		server := sshtest.New(t)
		checkBackupInBrowser(t, "sftp", func(b *browser, submit string) {
			b.fill("Server", server.Address)
			b.fill("User name", server.User)
			b.fill("Directory on the server", server.Dir+"/backup")
			b.click(submit, "The fingerprint is the same", submit)
			b.see("has added this machine's public key")
			b.audit("backup-sftp-login")
			publicKey := b.call(`() => document.querySelector(".command code").innerText`)
			must(t, os.WriteFile(server.Dir+"/authorized_keys", []byte(publicKey+"\n"), 0o600))
		})
	})
}

// checkBackupInBrowser calls locate to fill in the location, in a form whose button is called submit.
func checkBackupInBrowser(t *testing.T, kind string, locate func(b *browser, submit string)) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	server := openNewMachine(t, ctx, b)
	b.fill("Name of this machine", "nas")
	finishSetUp(t, ctx, b, server)
	server.run(t, ctx, 0, "lockstep share add documents sam")
	server.run(t, ctx, 0, "lockstep public on https://files.example.org --proxy localhost --listen "+freeAddress(t))
	server.run(t, ctx, 0, "lockstep share link documents --name granny")
	server.run(t, ctx, 0, "lockstep status --check")
	if status, _ := server.run(t, ctx, 0, "lockstep status"); !strings.Contains(status, "no backup") {
		t.Errorf("the status does not say that there is no backup:\n%s", status)
	}

	b.see("Your files have no backup")
	b.audit("backup-home")
	b.click("Add a backup")
	b.see("No backup yet")
	b.fill("Where is the backup?", kind)
	locate(b, "Add")
	b.audit("backup-add-" + kind)
	b.click("Add")
	key := storeRecoveryKey(t, b)
	b.see("Up to date")
	b.see("Newest copy:")
	b.audit("backup-list-" + kind)

	wrongKey, err := repository.NewKey()
	must(t, err)
	b.click("Test " + kind)
	b.fill("Recovery key", wrongKey)
	b.click("Test")
	b.see("the key that was shown")
	b.fill("Recovery key", key)
	b.click("Test")
	b.see("The backup " + kind + " works")
	b.see("restored 1 file")
	b.audit("backup-tested")
	checkKeyLeftNoTrace(t, b, server, key)

	t.Log("a new machine refuses to take over while the old one runs")
	replacement := openNewMachine(t, ctx, b)
	b.click("Recover from a backup")
	b.fill("Where is the backup?", kind)
	b.fill("Recovery key", wrongKey)
	b.fill("Does this machine stay on?", "yes")
	locate(b, "Recover")
	b.click("Recover")
	b.see("the key that was shown")
	b.fill("Recovery key", key[:40]+" "+key[40:])
	b.click("Recover")
	b.see("some of your machines still work (nas)")
	b.audit("backup-recover-" + kind)

	server.run(t, ctx, 0, "lockstep stop")
	must(t, os.RemoveAll(server.dir))
	if kind == "disk" {
		recoverAndReload(b)
	} else {
		b.click("Recover")
	}
	b.see("Recovered from your backup")
	waitContent(t, ctx, filepath.Join(replacement.dir, "Sync", "Documents", "plan.md"), "plan")
	b.see("Sync/Documents")
	b.audit("backup-recovered")
	b.click("Resume sam in Documents", "Resume granny in Documents")
	checkOffersFormerAddress(b, "Recovered from your backup")
	b.seeNo("These shares are suspended")
	b.click("Close")
	b.audit("backup-recovered-home")
	b.until("at most one banner", `() => document.querySelectorAll("main .notice").length <= 1`)
	checkKeyLeftNoTrace(t, b, replacement, key)
	out, _ := replacement.run(t, ctx, 0, "lockstep status --json")
	if nodes := decode[api.Status](t, out).Cluster.Nodes; len(nodes) != 1 || nodes[0].Name != "nas" || !nodes[0].Server {
		t.Errorf("the machines are %+v, want only the server nas", nodes)
	}

	b.click("Backup")
	b.see("Up to date")
	if kind == "disk" {
		b.seeNo("Only copy")
	} else {
		checkOnlyCopyChoice(b, kind)
	}
	b.click("Remove "+kind, "Remove")
	b.see("No backup yet")
}

// checkOnlyCopyChoice turns the choice on and off for an existing backup, and looks at it for a new one.
func checkOnlyCopyChoice(b *browser, name string) {
	b.t.Helper()
	const choice, note = "Store more than fits on this server", "It has the only copy"
	b.click("Only copy in "+name, choice)
	b.see("object lock")
	b.audit("backup-only-copy")
	b.click("Save")
	b.see(note)
	b.click("Only copy in "+name, choice)
	b.see("needs room for all of them")
	b.click("Save")
	b.seeNo(note)

	b.click("Add a backup")
	b.see("Where is the backup?")
	b.seeNo(choice)
	b.fill("Where is the backup?", "bucket")
	b.see(choice)
	b.click("Cancel")
}

// checkOffersFormerAddress checks that a recovery's last dialog has the address at which the lost machine served
// links, and that cancelling the form for them returns to that dialog.
func checkOffersFormerAddress(b *browser, title string) {
	b.t.Helper()
	b.see("None of your machines serves links now")
	b.see("which was https://files.example.org.")
	b.click("Turn on links…")
	b.until("the former name", `() => document.querySelector("dialog input")?.value === "files.example.org"`)
	b.click("Cancel")
	b.see(title)
}

// recoverAndReload starts the recovery, and reloads the page before that has heard of any progress.
func recoverAndReload(b *browser) {
	b.call(`() => {
		const send = fetch;
		window.fetch = (url, options) => {
			if (!String(url).endsWith("setup/progress")) return send(url, options);
			window.isFollowing = true;
			return new Promise(() => {});
		};
		return "";
	}`)
	b.click("Recover")
	b.until("the recovery to start", `() => window.isFollowing === true`)
	b.do(chromedp.Reload())
}

// newEmptyMachine returns a user who has not set up Lockstep. Its daemon is stopped when the test ends.
func newEmptyMachine(t *testing.T) *user {
	t.Helper()
	u := newUser(t, "b")
	u.write(t, ".local/share/lockstep/config.toml", "listen = \""+freeAddress(t)+"\"\n")
	t.Cleanup(func() { _ = u.shell(context.Background(), "lockstep stop").Run() })
	return u
}

// openNewMachine shows the set-up page of a machine with an empty home.
func openNewMachine(t *testing.T, ctx context.Context, b *browser) *user {
	t.Helper()
	u := newEmptyMachine(t)
	url, _ := u.run(t, ctx, 0, "lockstep ui --print")
	b.do(chromedp.Navigate(strings.TrimSpace(url)))
	b.see("Set up this machine")
	for _, op := range []string{"remote/add", "remote/key", "remote/confirm-key", "remote/rm", "remote/ssh", "remote/test", "setup/recover", "setup/progress"} {
		const withoutToken = `async (op) => (await fetch("api/v1/" + op, {method: "POST", body: "{}"})).statusText`
		if status := b.call(withoutToken, op); status != http.StatusText(http.StatusUnauthorized) {
			t.Errorf("%s without the token: %s", op, status)
		}
	}
	return u
}

// finishSetUp submits the set-up page of a first machine, and syncs a folder that has one file.
func finishSetUp(t *testing.T, ctx context.Context, b *browser, u *user) {
	t.Helper()
	u.write(t, "Documents/plan.md", "plan")
	b.click("Begin")
	b.seeNo("Set up this machine")
	u.run(t, ctx, 0, "lockstep folder add ~/Documents")
	u.run(t, ctx, 0, "lockstep wait")
}

// storeRecoveryKey returns the key that the page shows, and checks what would be printed.
func storeRecoveryKey(t *testing.T, b *browser) string {
	t.Helper()
	b.see("Store your recovery key")
	b.click("Home", "Store the key") // Leaving the page does not lose the key.
	b.audit("backup-key")
	key := b.call(`() => document.querySelector(".key-sheet code").innerText`)
	b.until("groups that are copied as the plain key", `(key) => {
		const code = document.querySelector(".key-sheet code");
		getSelection().selectAllChildren(code);
		return code.children.length > 1 && /^[A-Z0-9-]{74}$/.test(key) && String(getSelection()) === key;
	}`, key)
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
	must(t, err)
	b.see(key)
	b.until("only the sheet", `() => document.body.innerText.trim() === document.querySelector(".key-sheet").innerText.trim()`)
	_, err = chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{})
	must(t, err)
	b.until("Done to wait for the confirmation", `() => !`+findControl+`("Done")`)
	b.click("I have printed the key, or stored it in a safe place", "Done")
	b.seeNo(key)
	return key
}

func checkKeyLeftNoTrace(t *testing.T, b *browser, u *user, key string) {
	t.Helper()
	kept := b.call(`() => JSON.stringify([localStorage, sessionStorage, document.cookie, history.state,
		navigation.entries().map((entry) => entry.url), performance.getEntries().map((entry) => entry.name)])`)
	logs, _ := u.run(t, b.ctx, 0, "cat ~/.local/share/lockstep/logs/*")
	if strings.Contains(kept, key) || strings.Contains(logs, key) {
		t.Error("the recovery key is in the browser's storage or history, or in the log")
	}
}
