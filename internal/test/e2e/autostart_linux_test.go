package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// TestAutostartUnderSystemd covers the question on a terminal, lingering, the handover and the warnings.
func TestAutostartUnderSystemd(t *testing.T) {
	testutil.SkipUnlessLong(t)
	runUnderSystemd(t, "autostart.sh", func(in string) {
		mustRun(t, "cp", binary, filepath.Join(in, "lockstep"))
	}, "curl", "script", "dbus-daemon", "loginctl", "/usr/lib/polkit-1/polkitd")
}

// On a desktop without systemd, the launcher opens set-up, after which the login entry starts everything.
func TestDesktopAutostart(t *testing.T) {
	ctx := testContext(t, 5*time.Minute)
	d := newDesktop(t, ctx)
	requirePrograms(t, "gio", "desktop-file-validate")
	b := newBrowser(t, ctx)
	d.startClickableNotifications()
	d.write("bin/systemctl", "#!/bin/sh\nexit 1\n") // This also protects the host's own systemd.
	d.write("home/.local/share/lockstep/config.toml", "listen = \""+freeAddress(t)+"\"\n")
	d.env = append(d.env, "LOCKSTEP_UI_PORT=0", "LOCKSTEP_HOME=", "LOCKSTEP_AUTOSTART=",
		"SSH_CONNECTION=", "SUDO_USER=", "WSL_DISTRO_NAME=")
	t.Cleanup(func() { _ = exec.Command(binary, "--home", d.path("home/.local/share/lockstep"), "stop").Run() })
	launch := func(entry string) {
		d.run("desktop-file-validate", entry)
		d.run("gio", "launch", entry)
	}
	const warning = "Lockstep does not start automatically"
	loginEntry := d.path("home/.config/autostart/lockstep.desktop")

	launch("../../../packaging/desktop/share/applications/lockstep.desktop")
	b.do(chromedp.Navigate(d.waitOpened("http://")))
	b.see("Start Lockstep automatically")
	b.audit("setup-autostart")
	b.click("Begin")
	b.see("No folders yet")
	if report := d.run(binary, "service", "status"); !strings.Contains(report, loginEntry) {
		t.Fatalf("set-up has not added the login entry:\n%s", report)
	}

	d.clickNotification("no-tray", "AppIndicator")
	d.startPanel()
	d.useTrayMenu("paused", "autostart-tray", "key End Return") // Quit
	d.until("the tray to quit", func() error {
		var names []string
		must(t, d.bus.BusObject().Call("org.freedesktop.DBus.ListNames", 0).Store(&names))
		if strings.Contains(strings.Join(names, " "), "StatusNotifierItem-") {
			return errors.New("it is still on the bus")
		}
		return nil
	})

	d.run(binary, "stop")
	launch(loginEntry)
	d.until("the daemon", func() error { return d.command(binary, "status").Run() })
	d.waitTrayIcon("paused")

	must(t, os.Remove(loginEntry))
	must(t, os.Remove(d.path("opened")))
	launch(d.path("home/.local/share/applications/lockstep.desktop"))
	b.do(chromedp.Navigate(d.waitOpened("http://")))
	b.see(warning)
	b.audit("autostart-warning")
	b.click("Start automatically")
	b.seeNo(warning)

	b.click("Machine settings", "Start Lockstep automatically")
	b.see(warning)
	b.click("Start Lockstep automatically")
	b.see("Lockstep starts when you log in")

	d.run(binary, "service", "uninstall")
	if _, err := os.Stat(loginEntry); err == nil {
		t.Error("uninstalling has left the login entry")
	}
	d.run(binary, "service", "install")
	d.run(binary, "service", "status")
}
