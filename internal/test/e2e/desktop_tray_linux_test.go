package e2e

import (
	"errors"
	"fmt"
	"image"
	"image/color"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// trayColors has a color that only the icon of that state contains.
var trayColors = map[string]color.RGBA{
	"synced":    {0x17, 0x9a, 0x4e, 0xff},
	"working":   {0x20, 0x40, 0xb8, 0xff},
	"paused":    {0x7b, 0x83, 0x94, 0xff},
	"attention": {0xfb, 0xab, 0x18, 0xff},
}

// minBadgePixels tells a badge from the traces of an earlier one, over which Wine draws a new icon.
const minBadgePixels = 8

// waitTrayIcon waits until the screen shows the icon of a state, and returns a point in it.
func (d *testDesktop) waitTrayIcon(state string) (at image.Point) {
	d.t.Helper()
	want := trayColors[state]
	near := func(a, b uint8) bool { return max(a, b)-min(a, b) <= 3 }
	d.until("the icon for "+state, func() error {
		screen := d.screen()
		var badge []image.Point
		for y := range screen.Rect.Dy() {
			for x := range screen.Rect.Dx() {
				if got := screen.RGBAAt(x, y); near(got.R, want.R) && near(got.G, want.G) && near(got.B, want.B) {
					badge = append(badge, image.Pt(x, y))
				}
			}
		}
		if len(badge) < minBadgePixels {
			return fmt.Errorf("only %d pixels have its color", len(badge))
		}
		at = badge[0]
		return nil
	})
	return at
}

// testTray is a running `lockstep service tray`, whose menu it uses as a panel does.
type testTray struct {
	*desktopProcess
	d    *testDesktop
	menu dbus.BusObject
}

func startTray(d *testDesktop, home string) testTray {
	p := d.start(binary, "--home", home, "service", "tray")
	name := fmt.Sprintf("org.kde.StatusNotifierItem-%d-1", p.cmd.Process.Pid)
	return testTray{p, d, d.bus.Object(name, "/StatusNotifierItem/menu")}
}

// waitLine waits for a visible line whose label starts with prefix, and returns its ID.
func (tr testTray) waitLine(prefix string) (id int32) {
	tr.d.t.Helper()
	tr.d.until(prefix+" in the menu", func() error {
		call := tr.menu.Call("com.canonical.dbusmenu.GetLayout", 0, int32(0), int32(-1), []string{})
		if call.Err != nil {
			return call.Err
		}
		var labels []string
		for queue := call.Body[1:]; len(queue) > 0; queue = queue[1:] {
			item := queue[0].([]any)
			properties := item[1].(map[string]dbus.Variant)
			if properties["visible"].Value() == false {
				continue
			}
			label, _ := properties["label"].Value().(string)
			if strings.HasPrefix(strings.TrimSpace(label), prefix) {
				id = item[0].(int32)
				return nil
			}
			labels = append(labels, label)
			for _, child := range item[2].([]dbus.Variant) {
				queue = append(queue, child.Value())
			}
		}
		return fmt.Errorf("it has %q", labels)
	})
	return id
}

func (tr testTray) click(prefix string) {
	tr.d.t.Helper()
	tr.sendClick(prefix, 0)
}

// quit clicks "Quit" and waits for a clean exit. It asks for no reply, because the exit can come first.
func (tr testTray) quit() {
	tr.d.t.Helper()
	tr.sendClick("Quit", dbus.FlagNoReplyExpected)
	tr.d.waitExit(tr.desktopProcess)
}

func (tr testTray) sendClick(prefix string, flags dbus.Flags) {
	tr.d.t.Helper()
	id := tr.waitLine(prefix)
	must(tr.d.t, tr.menu.Call("com.canonical.dbusmenu.Event", flags, id, "clicked", dbus.MakeVariant(0), uint32(0)).Err)
}

// useTrayMenu clicks the icon of a state, takes a screenshot, and has xdotool give the input, which closes the menu.
func (d *testDesktop) useTrayMenu(state, screenshot, input string) {
	d.t.Helper()
	d.openTrayMenu(state, screenshot)
	d.closeTrayMenu(input)
}

// inTrayMenu is a point below the icon that even the narrowest menu covers, whichever fonts are installed.
var inTrayMenu = image.Pt(60, 70)

var emptyDesktop = color.RGBA{A: 0xff}

// openTrayMenu returns the y coordinate of the menu's lower edge.
func (d *testDesktop) openTrayMenu(state, screenshot string) (bottom int) {
	d.t.Helper()
	at := d.waitTrayIcon(state)
	d.run("xdotool", "mousemove", strconv.Itoa(at.X), strconv.Itoa(at.Y), "click", "3")
	d.waitTrayMenu(true)
	d.screenshot(screenshot)
	screen := d.screen()
	for y := range screen.Rect.Dy() {
		if screen.RGBAAt(inTrayMenu.X, y) != emptyDesktop {
			bottom = y
		}
	}
	return bottom
}

func (d *testDesktop) closeTrayMenu(input string) {
	d.t.Helper()
	d.run("xdotool", strings.Fields(input)...)
	d.waitTrayMenu(false)
	d.run("xdotool", "mousemove", "900", "700")
}

func (d *testDesktop) waitTrayMenu(open bool) {
	d.t.Helper()
	d.until("the menu", func() error {
		screen := d.screen()
		covered := false
		for x := range 20 { // Some of these pixels may be black text.
			covered = covered || screen.RGBAAt(inTrayMenu.X+x, inTrayMenu.Y) != emptyDesktop
		}
		if covered != open {
			return fmt.Errorf("open is %t", covered)
		}
		return nil
	})
}

// waitExit waits for a process that must succeed.
func (d *testDesktop) waitExit(p *desktopProcess) {
	d.t.Helper()
	select {
	case <-p.exited:
	case <-d.ctx.Done():
		d.t.Fatalf("%s is still running", p.cmd)
	}
	if !p.cmd.ProcessState.Success() {
		d.t.Fatalf("%s: %s", p.cmd, p.cmd.ProcessState)
	}
}

func TestDesktopTray(t *testing.T) {
	ctx := testContext(t, 4*time.Minute)
	d := newDesktop(t, ctx)
	c := startCluster(t, ctx, 2)
	a, b := c.Nodes[0], c.Nodes[1]

	t.Log("It starts before the panel, and only once")
	tray := startTray(d, a.Home)
	d.until("advice", func() error {
		if !strings.Contains(tray.output(), "AppIndicator") {
			return errors.New(tray.output())
		}
		return nil
	})
	panel := d.startPanel()
	d.waitTrayIcon("synced")
	d.waitExit(startTray(d, a.Home).desktopProcess)

	t.Log("The menu opens files, folders and the web interface")
	writeFile(t, b, "Taxes/return_2026.ods", []byte("figures"))
	must(t, c.WaitEqual(ctx))
	tray.click("return__2026.ods — added on b")
	d.waitOpened(treePath(a, "Taxes"))
	tray.click("Open the web interface")
	login, err := api.OpUILogin.Call(ctx, a.Client(), api.UILoginRequest{})
	must(t, err)
	if url := d.waitOpened(login.Address); strings.Contains(url, login.Token) {
		t.Errorf("the token is on a command line: %s", url)
	}
	d.useTrayMenu("synced", "tray-synced", "key End Up Return")
	d.waitOpened(treePath(a, "Taxes"))

	t.Log("It shows a transfer")
	must(t, b.Limit(20_000))
	writeFile(t, b, "film.mp4", randomBytes(1, 8<<20))
	tray.waitLine("docs: receiving")
	d.useTrayMenu("working", "tray-working", "key Escape")
	must(t, b.Limit(0))
	must(t, c.WaitEqual(ctx))
	d.waitTrayIcon("synced")

	t.Log("It survives the daemon and the panel")
	must(t, a.Kill())
	tray.waitLine("Not running")
	d.useTrayMenu("attention", "tray-stopped", "key Escape")
	panel.stop()
	d.waitName(trayHostName, false)
	d.run("xfconf-query", "-c", "xfce4-panel", "-p", "/panels/dark-mode", "-s", "false")
	d.startPanel()
	d.waitTrayIcon("attention")
	must(t, a.Start(ctx))
	must(t, c.WaitEqual(ctx))
	tray.waitLine("film.mp4")
	tray.waitLine("In sync")
	tray.click("Open the web interface")
	d.waitOpened("http://")
	d.useTrayMenu("synced", "tray-light", "key End Up Up Up Return")
	d.waitOpened(a.Tree)

	t.Log("It pauses, resumes and leads to a conflict")
	tray.click("Pause for 2 hours")
	tray.waitLine("Paused until")
	d.useTrayMenu("paused", "tray-paused", "key Escape")
	writeFile(t, b, "film.mp4", []byte("one cut"))
	lockstep(t, ctx, b, 0, "wait")
	writeFile(t, a, "film.mp4", []byte("another cut"))
	tray.click("Resume syncing")
	tray.click("docs: 1 conflict")
	d.waitOpened("conflicts")
	d.useTrayMenu("attention", "tray-attention", "key Escape")

	tray.quit()
	if !a.Running() {
		t.Error("quitting stopped the daemon")
	}
}

func TestDesktopTrayStartsLockstep(t *testing.T) {
	d := newDesktop(t, testContext(t, 2*time.Minute))
	d.env = append(d.env, "LOCKSTEP_UI_PORT=0", "LOCKSTEP_AUTOSTART=external")
	d.startPanel()
	home := d.path("home/lockstep")
	t.Cleanup(func() { exec.Command(binary, "--home", home, "stop").Run() })
	tray := startTray(d, home)
	tray.click("Start Lockstep")
	tray.click("Set up this machine")
	d.waitOpened("http://")

	d.run(binary, "--home", home, "machine", "init", "--name", "laptop", "--listen", "127.0.0.1:0")
	tray.click("Start Lockstep")
	tray.waitLine("Add a folder")
}

func TestDesktopTrayWithoutDesktop(t *testing.T) {
	d := newDesktop(t, testContext(t, 2*time.Minute))
	// A login through SSH has a session bus, but no display.
	for _, missing := range []string{"DISPLAY=", "DBUS_SESSION_BUS_ADDRESS=unix:path=/nonexistent"} {
		cmd := d.command(binary, "--home", d.path("home/lockstep"), "service", "tray")
		cmd.Env = append(cmd.Env, missing)
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "no desktop") {
			t.Errorf("with %s: %v, %s", missing, err, out)
		}
	}
}
