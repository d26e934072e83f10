package e2e

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/daemon/storage/backup/repository"
	"github.com/lockstep-sync/lockstep/internal/test/sshtest"
)

// beginWithFolder sets up a first machine that has one file, and shows its Backup page.
func beginWithFolder(t *testing.T, ctx context.Context, b *browser) *user {
	t.Helper()
	u := openNewMachine(t, ctx, b)
	finishSetUp(t, ctx, b, u)
	b.click("Backup")
	return u
}

// openUI starts the daemon of u if necessary, and signs in.
func (b *browser) openUI(t *testing.T, u *user) {
	t.Helper()
	url, _ := u.run(t, b.ctx, 0, "lockstep ui --print")
	if url == "" {
		t.FailNow()
	}
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(strings.TrimSpace(url)))
}

func TestBrowserRecoveryAfterKill(t *testing.T) {
	ctx := testContext(t, 5*time.Minute)
	b := newBrowser(t, ctx)
	disk := t.TempDir()
	lost := beginWithFolder(t, ctx, b)
	b.click("Add a backup")
	b.fill("Directory", disk)
	b.click("Add")
	key := storeRecoveryKey(t, b)
	b.see("Up to date")
	lost.run(t, ctx, 0, "lockstep stop")

	u := newEmptyMachine(t)
	startRecovery := func() {
		b.openUI(t, u)
		b.click("Recover from a backup")
		b.fill("Directory", disk)
		b.fill("Recovery key", key)
		b.click("Recover")
	}
	u.run(t, ctx, 0, "env LOCKSTEP_FAILPOINTS=restore/moved=kill@3 lockstep ui --print")
	startRecovery()
	b.until("the daemon to die", `() => fetch("api/v1/status", {method: "POST"}).then(() => false, () => true)`)

	startRecovery()
	b.see("Recovered from your backup")
	waitContent(t, ctx, filepath.Join(u.dir, "Sync", "Documents", "plan.md"), "plan")
}

func TestBrowserRecoveryNoticesLostSignIn(t *testing.T) {
	ctx := testContext(t, 5*time.Minute)
	b := newBrowser(t, ctx)
	u := openNewMachine(t, ctx, b)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // It never answers, so the recovery goes on.
	must(t, err)
	defer silent.Close()
	key, err := repository.NewKey()
	must(t, err)
	b.click("Recover from a backup")
	b.fill("Where is the backup?", "bucket")
	b.fill("Bucket", "backup")
	b.fill("S3 server", "http://"+silent.Addr().String())
	b.fill("Region", "us-east-1")
	b.fill("Access key ID", "id")
	b.fill("Secret access key", "secret")
	b.fill("Recovery key", key)
	b.click("Recover")
	b.see("Recovering your files")

	u.run(t, ctx, 0, "lockstep ui --reset-token --print")
	b.until("the page to stop following the recovery",
		`async () => !(await import("./pages/setup.js")).settingUp.value`)
	b.seeNo("Recovering your files")
}

func TestBrowserWarnsOfChangedHostKey(t *testing.T) {
	ctx := testContext(t, 5*time.Minute)
	b := newBrowser(t, ctx)
	server := sshtest.New(t)
	beginWithFolder(t, ctx, b)
	locate := func(directory string) {
		b.click("Add a backup")
		b.fill("Where is the backup?", "sftp")
		b.fill("Server", server.Address)
		b.fill("User name", server.User)
		b.fill("Directory on the server", server.Dir+"/"+directory)
		b.click("Add")
		b.see("The fingerprint is the same")
	}
	const warning = "host key has changed"
	locate("first")
	b.seeNo(warning)
	publicKey := b.call(`() => document.querySelector(".command code").innerText`)
	must(t, os.WriteFile(server.Dir+"/authorized_keys", []byte(publicKey+"\n"), 0o600))
	b.click("The fingerprint is the same", "Add")
	storeRecoveryKey(t, b)
	locate("second")
	b.seeNo(warning)
	b.click("Cancel")

	must(t, os.Remove(server.Dir+"/host_ed25519")) // The server now presents its other key.
	locate("second")
	b.see(warning)
	b.audit("backup-sftp-changed")
}

func TestBrowserOffersUnconfirmedKeyAgain(t *testing.T) {
	ctx := testContext(t, 5*time.Minute)
	b := newBrowser(t, ctx)
	u := beginWithFolder(t, ctx, b)
	const reminder = "recovery key is not stored yet"
	addAndAbandon := func() (key string) {
		b.click("Add a backup")
		b.fill("Directory", t.TempDir())
		b.click("Add")
		b.see("Store your recovery key")
		key = b.call(`() => document.querySelector(".key-sheet code").innerText`)
		u.expect(t, ctx, 0, "lockstep status", reminder)
		u.run(t, ctx, 0, "lockstep stop")
		b.openUI(t, u)
		b.see(reminder)
		b.click("Store the key")
		b.see("Up to date")
		return key
	}
	checkConfirmed := func() {
		b.seeNo(reminder)
		if status, _ := u.run(t, ctx, 0, "lockstep status"); strings.Contains(status, reminder) {
			t.Errorf("the status still has the reminder:\n%s", status)
		}
	}

	key := addAndAbandon()
	b.audit("backup-key-unconfirmed")
	b.click("Show the key of disk")
	if again := storeRecoveryKey(t, b); again != key {
		t.Error("the page shows another key")
	}
	checkConfirmed()
	checkKeyLeftNoTrace(t, b, u, key)

	key = addAndAbandon()
	b.click("Test disk-2")
	b.fill("Recovery key", key)
	b.click("Test")
	b.see("The backup disk-2 works")
	checkConfirmed()
}
