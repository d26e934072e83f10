package e2e

import (
	"bytes"
	"context"
	bin "encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

const (
	trayHostName = "org.kde.StatusNotifierWatcher"

	desktopBusConfig = `<busconfig>
  <type>session</type>
  <listen>unix:path=%s</listen>
  <servicedir>%s</servicedir>
  <policy context="default">
    <allow send_destination="*" eavesdrop="true"/> <allow eavesdrop="true"/> <allow own="*"/>
  </policy>
</busconfig>`

	// desktopPanelConfig describes a panel along the top of the screen, with the tray at its left end.
	desktopPanelConfig = `<channel name="xfce4-panel" version="1.0">
  <property name="configver" type="int" value="2"/>
  <property name="panels" type="array">
    <value type="int" value="1"/>
    <property name="dark-mode" type="bool" value="true"/>
    <property name="panel-1" type="empty">
      <property name="position" type="string" value="p=6;x=0;y=0"/>
      <property name="position-locked" type="bool" value="true"/>
      <property name="length" type="uint" value="100"/>
      <property name="size" type="uint" value="32"/>
      <property name="plugin-ids" type="array"><value type="int" value="1"/></property>
    </property>
  </property>
  <property name="plugins" type="empty">
    <property name="plugin-1" type="string" value="systray">
      <property name="square-icons" type="bool" value="true"/>
    </property>
  </property>
</channel>`
)

// testDesktop is a private desktop session: an X server, a session bus, a window manager and a user's home directory.
// Tests that use it are named TestDesktop* or TestNewestApp*, which is how .ci/soak finds them.
type testDesktop struct {
	t   *testing.T
	ctx context.Context
	dir string

	home string     // the value of HOME
	env  []string   // the variables that put a process into the session
	bus  *dbus.Conn // the test's connection to the session bus
}

// newDesktop starts a session that has no panel and no notification daemon yet. It ends with the test.
func newDesktop(t *testing.T, ctx context.Context) *testDesktop {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "Xvfb", "dbus-daemon", "xfwm4", "xdotool")
	dir, err := os.MkdirTemp("", "lockstep-desktop-") // The path of t.TempDir can be too long for sockets.
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	d := &testDesktop{t: t, ctx: ctx, dir: dir, home: filepath.Join(dir, "home")}
	for _, name := range []string{"home", "run", "bin", "services"} {
		must(t, os.Mkdir(d.path(name), 0o700))
	}
	d.env = []string{
		"HOME=" + d.home, "XDG_RUNTIME_DIR=" + d.path("run"), "PATH=" + d.path("bin") + ":" + os.Getenv("PATH"),
		"XDG_CONFIG_HOME=" + d.path("home/.config"), "XDG_DATA_HOME=" + d.path("home/.local/share"),
		"XDG_CACHE_HOME=" + d.path("home/.cache"), "XDG_STATE_HOME=" + d.path("home/.local/state"),
		"XDG_CURRENT_DESKTOP=XFCE", "GDK_BACKEND=x11", "WAYLAND_DISPLAY=", "SESSION_MANAGER=", "LC_ALL=C.UTF-8",
	}
	d.write("bin/xdg-open", fmt.Sprintf("#!/bin/sh\nprintf '%%s\\n' \"$1\" >>'%s'\n", d.path("opened")))
	must(t, os.Symlink(binary, d.path("bin/lockstep")))
	d.startX()
	d.startBus()
	d.start("xfwm4", "--compositor=off", "--sm-client-disable")
	d.until("the window manager", func() error { return d.command("xdotool", "get_desktop").Run() })
	return d
}

func (d *testDesktop) startX() {
	// The server chooses a free display, and prints its number when it is ready.
	server := d.start("Xvfb", "-displayfd", "1", "-screen", "0", "1024x768x24", "-fbdir", d.dir,
		"-nolisten", "tcp", "-noreset", "-nocursor")
	d.until("the X server", func() error {
		for line := range strings.Lines(server.output()) {
			if strings.TrimLeft(line, "0123456789") == "\n" && line != "\n" {
				d.env = append(d.env, "DISPLAY=:"+strings.TrimSpace(line))
				return nil
			}
		}
		return errors.New("it has no display yet")
	})
}

func (d *testDesktop) startBus() {
	// The bus starts only these on demand, so that it does not matter what else is installed.
	for _, name := range []string{"org.xfce.Xfconf", "org.a11y.Bus", "ca.desrt.dconf"} {
		if service, err := os.ReadFile("/usr/share/dbus-1/services/" + name + ".service"); err == nil {
			d.write("services/"+name+".service", string(service))
		}
	}
	d.write("home/.config/xfce4/xfconf/xfce-perchannel-xml/xfce4-panel.xml", desktopPanelConfig)
	d.write("bus.conf", fmt.Sprintf(desktopBusConfig, d.path("run/bus"), d.path("services")))
	address := "unix:path=" + d.path("run/bus")
	d.env = append(d.env, "DBUS_SESSION_BUS_ADDRESS="+address)
	d.start("dbus-daemon", "--nofork", "--config-file", d.path("bus.conf"))
	d.until("the session bus", func() (err error) {
		d.bus, err = dbus.Connect(address)
		return err
	})
	d.t.Cleanup(func() { d.bus.Close() })
}

// startPanel starts a panel with a tray.
func (d *testDesktop) startPanel() *desktopProcess {
	d.t.Helper()
	panel := d.start("xfce4-panel", "--disable-wm-check", "--sm-client-disable")
	d.waitName(trayHostName, true)
	return panel
}

// startNotifications starts a notification daemon, which dunstctl controls.
func (d *testDesktop) startNotifications() *desktopProcess {
	d.t.Helper()
	daemon := d.start("dunst")
	d.waitName("org.freedesktop.Notifications", true)
	return daemon
}

func (d *testDesktop) path(name string) string { return filepath.Join(d.dir, name) }

// write creates an executable file in the session's directory. HOME is "home" there, and "bin" is on PATH.
func (d *testDesktop) write(name, content string) {
	d.t.Helper()
	must(d.t, os.MkdirAll(filepath.Dir(d.path(name)), 0o700))
	must(d.t, os.WriteFile(d.path(name), []byte(content), 0o700))
}

func (d *testDesktop) until(what string, check func() error) {
	d.t.Helper()
	if err := harness.Until(d.ctx, what, check); err != nil {
		d.screenshot("failed-" + filepath.Base(d.t.Name()))
		d.t.Fatal(err)
	}
}

// waitName waits until a name on the bus is owned, or is free.
func (d *testDesktop) waitName(name string, owned bool) {
	d.t.Helper()
	d.until(name, func() error {
		var got bool
		if err := d.bus.BusObject().Call("org.freedesktop.DBus.NameHasOwner", 0, name).Store(&got); err != nil {
			return err
		}
		if got != owned {
			return fmt.Errorf("owned is %t", got)
		}
		return nil
	})
}

// waitOpened waits until the latest URL or path that xdg-open was given contains part, and returns it.
func (d *testDesktop) waitOpened(part string) (target string) {
	d.t.Helper()
	d.until(part+" to be opened", func() error {
		opened, _ := os.ReadFile(d.path("opened"))
		target = lastLine(string(opened))
		if !strings.Contains(target, part) {
			return fmt.Errorf("opened %q", opened)
		}
		return nil
	})
	return target
}

func (d *testDesktop) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(d.ctx, program, args...)
	cmd.Env = append(os.Environ(), d.env...)
	return cmd
}

// run returns the standard output of a program that must succeed.
func (d *testDesktop) run(program string, args ...string) string {
	d.t.Helper()
	var stderr bytes.Buffer
	cmd := d.command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		d.t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return string(out)
}

// desktopProcess is a program that runs in the background of a session.
type desktopProcess struct {
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
	stop   func() // ends the process and its children
}

func (p *desktopProcess) output() string {
	out, _ := os.ReadFile(p.log)
	return string(out)
}

// start runs a program until the test ends. It skips the test if the program is not installed.
func (d *testDesktop) start(program string, args ...string) *desktopProcess {
	d.t.Helper()
	requirePrograms(d.t, program)
	log, err := os.CreateTemp(d.dir, "log")
	must(d.t, err)
	defer log.Close()
	cmd := d.command(program, args...)
	cmd.Cancel = nil // The cleanups stop the programs in order.
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must(d.t, cmd.Start())
	p := &desktopProcess{cmd: cmd, log: log.Name(), exited: make(chan struct{})}
	go func() {
		cmd.Wait()
		close(p.exited)
	}()
	p.stop = sync.OnceFunc(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
		select {
		case <-p.exited:
		case <-time.After(10 * time.Second):
		}
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		<-p.exited
	})
	d.t.Cleanup(func() {
		p.stop()
		if d.t.Failed() {
			d.t.Logf("output of %s:\n%s", cmd, p.output())
		}
	})
	return p
}

// screen returns what the screen shows. Xvfb keeps that in a file, in the format of xwd.
func (d *testDesktop) screen() *image.RGBA {
	d.t.Helper()
	dump, err := os.ReadFile(d.path("Xvfb_screen0"))
	must(d.t, err)
	field := func(i int) int { return int(bin.BigEndian.Uint32(dump[4*i:])) }
	headerSize, width, height, stride, colors := field(0), field(4), field(5), field(12), field(19)
	pixels := dump[headerSize+12*colors:]
	screen := image.NewRGBA(image.Rect(0, 0, width, height))
	for y := range height {
		for x := range width {
			p := pixels[y*stride+4*x:]
			screen.SetRGBA(x, y, color.RGBA{R: p[2], G: p[1], B: p[0], A: 255})
		}
	}
	return screen
}

// screenshot saves the screen as desktop-NAME.png if LOCKSTEP_SCREENSHOTS names a directory.
func (d *testDesktop) screenshot(name string) {
	d.t.Helper()
	d.saveScreen("desktop-" + name + ".png")
}

// saveScreen is like screenshot, but takes the whole name of the file.
func (d *testDesktop) saveScreen(file string) {
	d.t.Helper()
	dir := os.Getenv("LOCKSTEP_SCREENSHOTS")
	if dir == "" {
		return
	}
	time.Sleep(time.Second) // Nothing tells when the programs have finished drawing.
	var encoded bytes.Buffer
	must(d.t, png.Encode(&encoded, d.screen()))
	must(d.t, os.MkdirAll(dir, 0o755))
	must(d.t, os.WriteFile(filepath.Join(dir, file), encoded.Bytes(), 0o644))
}

// TestDesktop tells a broken test desktop from a broken Lockstep.
func TestDesktop(t *testing.T) {
	d := newDesktop(t, testContext(t, 2*time.Minute))
	d.startPanel()
	d.startNotifications()
	d.run("xdotool", "search", "--sync", "--onlyvisible", "--class", "xfce4-panel")
	d.screenshot("session")
}
