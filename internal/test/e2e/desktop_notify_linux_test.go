package e2e

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/godbus/dbus/v5"

	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/status/notify"
	"github.com/lockstep-sync/lockstep/internal/desktop"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const withNotifications = "LOCKSTEP_NOTIFICATIONS="

// clickNotification waits for exactly one notification, clicks it with the mouse, and checks that it had the texts.
func (d *testDesktop) clickNotification(name string, texts ...string) {
	d.t.Helper()
	waitDisplayed := func(want string) {
		d.until(want+" notifications: "+name, func() error {
			if got := strings.TrimSpace(d.run("dunstctl", "count", "displayed")); got != want {
				return fmt.Errorf("there are %s", got)
			}
			return nil
		})
	}
	waitDisplayed("1")
	d.screenshot("notification-" + name)
	d.run("xdotool", "search", "--sync", "--onlyvisible", "--class", "dunst",
		"mousemove", "--window", "%1", "100", "20", "click", "--window", "0", "1")
	waitDisplayed("0")
	var history []map[string]dbus.Variant
	dunst := d.bus.Object("org.freedesktop.Notifications", "/org/freedesktop/Notifications")
	must(d.t, dunst.Call("org.dunstproject.cmd0.NotificationListHistory", 0).Store(&history))
	for _, text := range texts {
		if got := fmt.Sprint(history[0]["summary"], history[0]["body"]); !strings.Contains(got, text) {
			d.t.Errorf("the notification is %q, want %q in it", got, text)
		}
	}
}

// startClickableNotifications makes dunst treat a left click as the large desktops do.
func (d *testDesktop) startClickableNotifications() {
	d.write("home/.config/dunst/dunstrc",
		"[global]\nmarkup = full\nformat = \"<b>%s</b>\\n%b\"\nfont = Sans 10\nwidth = 400\n"+
			"mouse_left_click = do_action, close_current\n[urgency_normal]\ntimeout = 0\n")
	d.startNotifications()
}

// makeConflicts leaves b running with env.
func makeConflicts(t *testing.T, ctx context.Context, a, b *harness.Node, env []string, names ...string) {
	t.Helper()
	must(t, b.Stop(ctx))
	for _, name := range names {
		writeFile(t, a, name, []byte("a"))
		writeFile(t, b, name, []byte("b"))
	}
	lockstep(t, ctx, a, 0, "wait", "--timeout", "2m")
	must(t, b.Start(ctx, env...))
	lockstep(t, ctx, b, 0, "wait", "--timeout", "2m")
}

func TestDesktopNotifications(t *testing.T) {
	ctx := testContext(t, 4*time.Minute)
	d := newDesktop(t, ctx)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	for i := range 60 {
		writeFile(t, a, fmt.Sprint("dir/", i), []byte("text"))
	}
	waitSynced(t, ctx, c, a)

	// Like a system service, the daemon is not told where the bus is, and is there before the desktop.
	env := append(append([]string{withNotifications}, d.env...), "DBUS_SESSION_BUS_ADDRESS=")
	makeConflicts(t, ctx, a, b, env, "<b>Q&A 1.txt", "<b>Q&A 2.txt", "<b>Q&A 3.txt")
	d.startClickableNotifications()
	d.clickNotification("conflict", "&lt;b&gt;Q&amp;A", "2 more")
	url := d.waitOpened("&page=%2Fconflicts")
	if !strings.Contains(url, "#code=") {
		t.Errorf("%s is not a one-time URL", url)
	}
	t.Run("browser", func(t *testing.T) {
		page := newBrowser(t, ctx)
		page.do(chromedp.Navigate(url))
		page.see("Q&A 2.txt")
		page.until("the conflicts", `() => location.hash === "#/conflicts"`)
		versions := lockstep(t, ctx, b, 0, "ui", "--print", "--versions", treePath(b, "<b>Q&A 1.txt"))
		page.call(`(url) => { location.href = url }`, strings.TrimSpace(versions.Stdout))
		page.until("the versions", `() => Boolean(document.querySelector("nav[aria-label=Versions] a"))`)
	})

	// If the conflicts were repeated, the click would lead to Home.
	must(t, b.Stop(ctx))
	must(t, errors.Join(os.RemoveAll(treePath(b, "dir")), b.Start(ctx, env...)))
	d.clickNotification("held", "60 files")
	d.waitOpened("&page=%2Ffolders%2Fdocs")

	must(t, b.Stop(ctx))
	must(t, os.WriteFile(home.Dir(b.Home).SettingsFile(), []byte("limit_up = 'fast'\n"), 0o600))
	daemon := d.command(binary, "--home", b.Home, "daemon")
	daemon.Env = append(daemon.Env, withNotifications)
	if err := daemon.Run(); err == nil {
		t.Fatal("the daemon accepted an invalid setting")
	}
	d.clickNotification("stopped", "Lockstep has stopped", "limit_up")
}

func TestDesktopNotificationsDoNotPileUp(t *testing.T) {
	ctx := testContext(t, time.Minute)
	d := newDesktop(t, ctx)
	d.startClickableNotifications()
	d.enter()
	screen, err := desktop.NewNotifier()
	must(t, err)
	defer screen.Close()
	for _, body := range []string{"first", "second", "third"} {
		must(t, screen.Show(ctx, desktop.Notification{Title: "Conflict", Body: body, Click: func() {}}))
	}
	d.clickNotification("replaced", "third")
}

// The notifier runs in the test, where its clock can race ahead of the daemon's.
func TestDesktopUnsentSaves(t *testing.T) {
	for index, name := range []string{"committed", "queued", "paused"} {
		t.Run(name, func(t *testing.T) {
			ctx := testContext(t, 3*time.Minute)
			d := newDesktop(t, ctx)
			c := startCluster(t, ctx, 2)
			writeFile(t, c.Nodes[0], "old", []byte("text"))
			lockstep(t, ctx, c.Nodes[0], 0, "wait", "--copies", "2", "--all", "--timeout", "2m")
			if name == "paused" {
				lockstep(t, ctx, c.Nodes[0], 0, "folder", "pause", folderName)
			}
			must(t, c.Stop(ctx))
			alone := c.Nodes[index%2] // Only the first can commit by itself.
			writeFile(t, alone, "new", []byte("text"))
			must(t, alone.Start(ctx))
			d.startClickableNotifications()
			d.notifyDaysLater(alone)
			d.clickNotification(name, "has reached no other machine")
			d.waitOpened("&page=%2F")
		})
	}
}

func TestDesktopShareNotifications(t *testing.T) {
	ctx := testContext(t, 3*time.Minute)
	d := newDesktop(t, ctx)
	d.startClickableNotifications()
	owner := startCluster(t, ctx, 1).Nodes[0]
	guest, err := newCluster(t).Add(ctx, "guest")
	must(t, err)
	token := strings.TrimSpace(lockstep(t, ctx, owner, 0, "share", "add", folderName, "friend", "--write").Stdout)
	lockstep(t, ctx, guest, 0, "share", "accept", token, guest.Tree)
	lockstep(t, ctx, guest, 0, "wait", "--timeout", "2m")

	lockstep(t, ctx, guest, 0, "config", "set", "notifications", "false")
	makeConflicts(t, ctx, owner, guest, append([]string{withNotifications}, d.env...), "plan.txt")
	time.Sleep(10 * time.Second) // Nothing shows that the notifier has had its turn.
	if got := strings.TrimSpace(d.run("dunstctl", "count", "displayed")); got != "0" {
		t.Errorf("%s notifications are shown although they are off", got)
	}
	lockstep(t, ctx, guest, 0, "config", "set", "notifications", "true")
	d.clickNotification("share-conflict", "plan.txt")

	must(t, errors.Join(owner.Stop(ctx), guest.Stop(ctx)))
	writeFile(t, guest, "new", []byte("text"))
	must(t, guest.Start(ctx))
	d.notifyDaysLater(guest)
	d.clickNotification("share-unsent", "which shares the folder")
}

// enter makes the test's own process use the desktop.
func (d *testDesktop) enter() {
	for _, variable := range d.env {
		name, value, _ := strings.Cut(variable, "=")
		d.t.Setenv(name, value)
	}
}

// notifyDaysLater shows the notifications of n, with a clock that gains a day at each check.
func (d *testDesktop) notifyDaysLater(n *harness.Node) {
	d.enter()
	now := time.Now()
	notifier := notify.NewDesktop(notify.DesktopOptions{
		Home: home.Dir(n.Home), Enabled: func() bool { return true }, Log: slog.Default(),
		Now: func() time.Time {
			now = now.Add(25 * time.Hour)
			return now
		},
	})
	var running sync.WaitGroup
	running.Go(func() { notifier.Run(d.t.Context()) })
	d.t.Cleanup(running.Wait)
}

func TestDesktopAbsent(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	ctx := testContext(t, 3*time.Minute)
	for name, env := range map[string][]string{
		"no bus":     {"DBUS_SESSION_BUS_ADDRESS=", "XDG_RUNTIME_DIR=" + t.TempDir()},
		"only a bus": newDesktop(t, ctx).env,
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, ctx, 2)
			a, b := c.Nodes[0], c.Nodes[1]
			makeConflicts(t, ctx, a, b, nil, "plan.txt")
			must(t, c.Stop(ctx))
			must(t, os.Truncate(a.LogPath(), 0))
			must(t, a.Start(ctx, append(env, "DISPLAY=", withNotifications)...))
			time.Sleep(10 * time.Second) // Nothing shows that the notifier has had its turn.
			must(t, a.Stop(ctx))
			for line := range strings.Lines(a.Tail(1000)) {
				for _, word := range []string{"WARN", "ERROR", "notif", "desktop", "dbus"} {
					if strings.Contains(line, word) {
						t.Errorf("the daemon logged %s", line)
					}
				}
			}
			if _, err := os.Stat(home.Dir(a.Home).Path(home.ShownFile)); err == nil {
				t.Error("the daemon has recorded notifications that nobody saw")
			}
		})
	}
}
