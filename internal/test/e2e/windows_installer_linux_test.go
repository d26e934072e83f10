package e2e

import (
	"context"
	"errors"
	"fmt"
	"image"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// These are relative to drive C. Wine names its user after the Linux one, which must be root.
const (
	windowsProgram  = "users/root/AppData/Local/Programs/Lockstep/lockstep.exe"
	windowsHome     = "users/root/AppData/Local/lockstep"
	windowsShortcut = "users/root/AppData/Roaming/Microsoft/Windows/Start Menu/Programs/Lockstep.lnk"
	windowsFolder   = "users/root/Shared"
)

// The last arguments of Lockstep's processes.
const (
	trayProcess   = "tray"
	daemonProcess = "--supervised"
	anyProcess    = ""
)

// windowsPC is a desktop that runs Wine, with a Linux machine to sync with.
type windowsPC struct {
	*wine
	d          *testDesktop
	installers string
	linux      *harness.Node
}

// TestWindowsInstaller follows an installation from the first double click to its removal.
func TestWindowsInstaller(t *testing.T) {
	installers := os.Getenv("LOCKSTEP_INSTALLERS")
	if installers == "" {
		t.Skip("needs LOCKSTEP_INSTALLERS, which `.ci/soak windows` sets")
	}
	ctx := testContext(t, 12*time.Minute)
	d := newDesktop(t, ctx)
	display := d.env[slices.IndexFunc(d.env, func(v string) bool { return strings.HasPrefix(v, "DISPLAY=") })]
	pc := windowsPC{
		wine: newWine(t, ctx, display, "LOCKSTEP_AUTOSTART=", "SSH_CONNECTION=", "XDG_DATA_HOME="), d: d, installers: installers,
		linux: startCluster(t, ctx, 1, withoutProxies).Nodes[0],
	}
	defer pc.logIfFailed()
	pc.installAndJoin(ctx)
	pc.useTray()
	pc.failToStart()
	pc.crash()
	pc.signOutAndIn()
	pc.failToUpgrade()
	pc.upgrade()
	pc.uninstall()
}

func (pc windowsPC) installAndJoin(ctx context.Context) {
	pc.t.Log("A double click installs Lockstep, and opens the set-up page")
	pc.run("reg", "add", `HKCU\Software\Wine\WineBrowser`, "/v", "Browsers", "/d", pc.d.path("bin/xdg-open"))
	must(pc.t, os.MkdirAll(pc.path(windowsHome), 0o700))
	must(pc.t, os.WriteFile(pc.path(windowsHome+"/config.toml"), fmt.Appendf(nil, "listen = %q\n", freeAddress(pc.t)), 0o600))
	pc.run("msiexec", "/i", pc.installer("1.0.0"))
	page := pc.d.waitOpened("http://")
	pc.d.waitTrayIcon("attention") // It does not depend on the choice to start at sign-in.
	for _, file := range []string{filepath.Join(pc.installers, "lockstep_1.0.0_windows_amd64.msi"), pc.path(windowsProgram)} {
		pc.d.run("osslsigncode", "verify", "-CAfile", filepath.Join(pc.installers, "signing.crt"), "-in", file)
	}

	pc.t.Log("It joins and syncs through the browser alone")
	writeFile(pc.t, pc.linux, "Q&A.txt", []byte("from Linux"))
	b := newBrowser(pc.t, ctx)
	b.do(chromedp.Navigate(page))
	b.click("I have an invite")
	b.fill("Name of this machine", "windows")
	b.fill("Invite", newToken(pc.t, ctx, pc.linux))
	b.see("Otherwise, syncing ends at the next reboot")
	b.click("Join")
	b.see("Your other machines have the folders below")
	b.click("Add folder")
	b.fill("Which folder is this?", folderName)
	b.fill("Directory", "~/"+filepath.Base(windowsFolder))
	b.click("Add", createDirectory, "Add")
	waitContent(pc.t, ctx, pc.path(windowsFolder+"/Q&A.txt"), "from Linux")
	pc.checkSyncs("first")
	if out := pc.run("cmd", "/c", "lockstep version"); !strings.Contains(out, "1.0.0") {
		pc.t.Errorf("a new shell ran `lockstep version` as %q", out)
	}
	pc.waitNoConsole()
}

func (pc windowsPC) useTray() {
	pc.t.Log("The tray appears only once, and leaves a console that was opened for it")
	pc.d.waitTrayIcon("synced")
	pc.run("start", "/wait", "/unix", pc.path(windowsProgram), "service", "tray")
	if out := pc.run("cmd", "/c", "lockstep service tray"); !strings.Contains(out, "already running") {
		pc.t.Errorf("a second tray printed %q", out)
	}
	pc.waitProcesses(trayProcess, 1)

	pc.t.Log("Its menu pauses, resumes, starts Lockstep and quits")
	pc.chooseFirstInTray("synced", "wine-synced")
	pc.chooseFirstInTray("paused", "wine-paused")
	pc.d.waitTrayIcon("synced")
	pc.lockstep("stop")
	pc.waitProcesses(anyProcess, 1) // Only the tray is left, so nothing can undo the stop.
	pc.chooseFirstInTray("attention", "wine-stopped")
	pc.checkSyncs("started")
	pc.quitTray()
}

// firstInTrayMenu lies within the label of the line that follows the menu's headline.
var firstInTrayMenu = image.Rect(40, 33, 100, 41)

// chooseFirstInTray waits until the line after the menu's headline can be chosen, and clicks it once.
//
// The icon alone does not tell. A daemon that is stopping can be "Not responding" for a few seconds, with the same icon
// as "Not running", and that line then has the error. A menu does not change while it is open, so this opens it again.
func (pc windowsPC) chooseFirstInTray(state, screenshot string) {
	pc.t.Helper()
	pc.d.until("a choice in the menu", func() error {
		pc.d.openTrayMenu(state, screenshot)
		if hasBlackText(pc.d.screen(), firstInTrayMenu) {
			return nil
		}
		pc.d.closeTrayMenu("mousemove 900 700 click 1") // Wine's menu gets no keys.
		return errors.New("its first line is grayed out")
	})
	pc.d.closeTrayMenu("mousemove 80 37 click 1")
}

// hasBlackText reports whether an area has a pixel that is darker than any of grayed-out text.
func hasBlackText(screen *image.RGBA, area image.Rectangle) bool {
	for y := area.Min.Y; y < area.Max.Y; y++ {
		for x := area.Min.X; x < area.Max.X; x++ {
			if screen.RGBAAt(x, y).G < 0x50 {
				return true
			}
		}
	}
	return false
}

func (pc windowsPC) quitTray() {
	bottom := pc.d.openTrayMenu("synced", "wine-quit")
	pc.d.closeTrayMenu(fmt.Sprintf("mousemove 80 %d click 1", bottom-12))
	pc.waitProcesses(trayProcess, 0)
}

func (pc windowsPC) failToStart() {
	pc.t.Log("The Start menu and the tray say why the daemon does not start")
	pc.lockstep("stop")
	if out, _ := pc.output(pc.path(windowsProgram), "status"); !strings.Contains(out, `"C:\users\root\`) {
		pc.t.Errorf("the error does not name the home directory as Windows does: %s", out)
	}
	file := pc.path(windowsHome + "/config.toml")
	config, err := os.ReadFile(file)
	must(pc.t, err)
	must(pc.t, os.WriteFile(file, []byte("mistake = 1\n"), 0o600))
	pc.run("start", "/unix", pc.path(windowsShortcut))
	pc.waitFailureBox("wine-failed-launch")
	pc.answerFailureBox(cancelKey)
	pc.chooseFirstInTray("attention", "wine-failed")
	pc.waitFailureBox("wine-failed-start")
	must(pc.t, os.WriteFile(file, config, 0o600))
	pc.answerFailureBox(retryKey)
	pc.checkSyncs("retried from the tray")

	pc.lockstep("stop")
	must(pc.t, os.WriteFile(file, []byte("mistake = 1\n"), 0o600))
	pc.run("start", "/unix", pc.path(windowsShortcut))
	pc.waitFailureBox("wine-failed-launch")
	must(pc.t, os.WriteFile(file, config, 0o600))
	pc.answerFailureBox(retryKey)
	pc.checkSyncs("retried from the Start menu")
	pc.quitTray()
}

// The keys that choose the buttons of the box for a failed start.
const retryKey, cancelKey = "Return", "Escape"

func (pc windowsPC) findFailureBox() (window []byte, err error) {
	return pc.d.command("xdotool", "search", "--onlyvisible", "--name", "Lockstep could not start").Output()
}

func (pc windowsPC) waitFailureBox(screenshot string) {
	pc.t.Helper()
	pc.d.until("the message box", func() error {
		_, err := pc.findFailureBox()
		return err
	})
	pc.d.screenshot(screenshot)
}

func (pc windowsPC) answerFailureBox(key string) {
	pc.t.Helper()
	pc.d.until("the message box to close", func() error {
		window, err := pc.findFailureBox()
		if err != nil {
			return nil
		}
		// This fails if the box has just closed.
		_ = pc.d.command("xdotool", "mousemove", "--window", lastLine(string(window)), "5", "5", "click", "1", "key", key).Run()
		return errors.New("it is open")
	})
}

func (pc windowsPC) crash() {
	pc.t.Log("A killed daemon comes back without the tray, also after `lockstep restart`")
	pc.lockstep("restart")
	for _, name := range []string{"killed once", "killed twice"} {
		pc.checkSyncs(name)
		must(pc.t, syscall.Kill(pc.waitProcesses(daemonProcess, 1)[0], syscall.SIGKILL))
		// After a power loss, a missing file would be taken for one that had never reached the disk.
		must(pc.t, os.Remove(pc.path(windowsFolder+"/"+name)))
		pc.waitGone(treePath(pc.linux, name))
	}
}

// signOutAndIn needs the tray to be closed. wineboot miscounts the answers of a later process once an earlier one has
// exited without answering, which Windows allows, and then waits for ever.
func (pc windowsPC) signOutAndIn() {
	pc.t.Log("Signing out ends Lockstep cleanly, and signing in starts it")
	pc.checkSyncs("before signing out")
	pc.run("wineboot", "--end-session", "--kill")
	pc.waitProcesses(anyProcess, 0)
	if out, _ := pc.output(pc.path(windowsProgram), "status"); !strings.Contains(out, "is not running; start it") {
		pc.t.Errorf("the daemon has not ended cleanly: %s", out)
	}
	pc.run("wineboot")
	pc.checkSyncs("signed in")
	pc.d.waitTrayIcon("synced")
	pc.waitNoConsole()
}

// failToUpgrade fails before the old version is removed, because Wine's rollback would not bring that back.
func (pc windowsPC) failToUpgrade() {
	for _, failure := range []struct{ when, sequence, display string }{
		{"in its transaction", "1530", "/qn"},
		{"before its transaction", "1410", "/qf"},
	} {
		pc.t.Log("Lockstep runs again after an upgrade that fails", failure.when)
		broken := pc.path("broken.msi")
		pc.d.run("cp", filepath.Join(pc.installers, "lockstep_1.0.1_windows_amd64.msi"), broken)
		// Type 2 fails if its program does, and Windowless fails without arguments.
		pc.d.run("msibuild", broken,
			"-q", "INSERT INTO `CustomAction` (`Action`, `Type`, `Source`) VALUES ('Fail', 2, 'Windowless')",
			"-q", "INSERT INTO `InstallExecuteSequence` (`Action`, `Sequence`) VALUES ('Fail', "+failure.sequence+")")
		before := pc.waitProcesses(daemonProcess, 1)[0]
		if _, err := pc.output("msiexec", "/i", `C:\broken.msi`, failure.display); err == nil {
			pc.t.Fatal("the broken installer has succeeded")
		}
		if pc.waitProcesses(daemonProcess, 1)[0] == before {
			pc.t.Error("the installer has not stopped the daemon")
		}
		pc.checkSyncs("failed " + failure.when)
		pc.d.waitTrayIcon("synced")
	}
}

// withoutConsole calls run, and fails the test if it sees a console window meanwhile.
func (pc windowsPC) withoutConsole(run func()) {
	ctx, cancel := context.WithCancel(pc.ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		for ctxutil.Sleep(ctx, 20*time.Millisecond) == nil {
			if err := pc.checkNoConsole(); err != nil {
				pc.t.Error("a console has opened:", err)
				return
			}
		}
	})
	run()
}

func (pc windowsPC) upgrade() {
	pc.t.Log("An unattended upgrade replaces the running program, and a downgrade is refused")
	pc.withoutConsole(func() { pc.run("msiexec", "/i", pc.installer("1.0.1"), "/qn") })
	pc.checkSyncs("upgraded")
	pc.d.waitTrayIcon("synced")
	if err := pc.command("msiexec", "/i", pc.installer("1.0.0"), "/qn").Run(); err == nil {
		pc.t.Error("the older version was installed")
	}
	if status := pc.lockstep("status", "--json"); !strings.Contains(status, `"1.0.1"`) || strings.Contains(status, `"1.0.0"`) {
		pc.t.Errorf("the daemon does not run the new version: %s", status)
	}
	if programs := pc.run("uninstaller", "--list"); strings.Count(programs, "Lockstep") != 1 {
		pc.t.Errorf("the installed programs are %q", programs)
	}

	pc.t.Log("The Start menu opens the web interface")
	must(pc.t, os.Remove(pc.d.path("opened")))
	pc.run("start", "/unix", pc.path(windowsShortcut))
	pc.d.waitOpened("http://")
	pc.waitNoConsole()
}

func (pc windowsPC) uninstall() {
	pc.t.Log("Uninstalling removes the program, and keeps the files and their history")
	pc.run("msiexec", "/x", pc.installer("1.0.1"), "/qn")
	pc.waitProcesses(anyProcess, 0)
	pc.waitGone(filepath.Dir(pc.path(windowsProgram)))
	pc.waitGone(pc.path(windowsShortcut))
	for _, key := range []string{`HKCU\Software\Microsoft\Windows\CurrentVersion\Run`, `HKCU\Environment`} {
		if values := pc.run("reg", "query", key); strings.Contains(values, "Lockstep") {
			pc.t.Errorf("the registry still has %s", values)
		}
	}
	waitContent(pc.t, pc.ctx, pc.path(windowsFolder+"/Q&A.txt"), "from Linux")

	pc.run("msiexec", "/i", pc.installer("1.0.1"), "/qn")
	pc.checkSyncs("installed again")
	if log := pc.lockstep("log", folderName); !strings.Contains(log, "killed once") {
		pc.t.Errorf("the history is %s", log)
	}
}

// installer returns the Windows path of an installer.
func (pc windowsPC) installer(version string) string {
	return "Z:" + strings.ReplaceAll(filepath.Join(pc.installers, "lockstep_"+version+"_windows_amd64.msi"), "/", `\`)
}

func (pc windowsPC) lockstep(args ...string) string {
	pc.t.Helper()
	return pc.run(append([]string{pc.path(windowsProgram)}, args...)...)
}

// checkSyncs saves a file on Windows, and waits for it on Linux.
func (pc windowsPC) checkSyncs(name string) {
	pc.t.Helper()
	must(pc.t, os.WriteFile(pc.path(windowsFolder+"/"+name), []byte(name), 0o644))
	waitContent(pc.t, pc.ctx, treePath(pc.linux, name), name)
	pc.lockstep("wait")
}

func (pc windowsPC) waitGone(path string) {
	pc.t.Helper()
	pc.d.until(path+" to be deleted", func() error {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return errors.New("it exists")
		}
		return nil
	})
}

// waitNoConsole waits until no console window is open.
func (pc windowsPC) waitNoConsole() {
	pc.t.Helper()
	pc.d.until("the consoles to close", pc.checkNoConsole)
}

// checkNoConsole fails if a console window is open. A console without a window is "headless".
func (pc windowsPC) checkNoConsole() error {
	for _, args := range pc.processes("conhost.exe") {
		if !slices.Contains(args, "--headless") {
			return fmt.Errorf("%q is running", args)
		}
	}
	return nil
}

// waitProcesses waits for a number of Lockstep's processes of one kind, and returns their Linux process IDs.
func (pc windowsPC) waitProcesses(kind string, want int) (pids []int) {
	pc.t.Helper()
	pc.d.until(fmt.Sprintf("%d processes of the kind %q", want, kind), func() error {
		pids = nil
		all := pc.processes("lockstep.exe")
		for pid, args := range all {
			if kind == anyProcess || args[len(args)-1] == kind {
				pids = append(pids, pid)
			}
		}
		if len(pids) != want {
			return fmt.Errorf("these are running: %v", all)
		}
		return nil
	})
	return pids
}

// processes returns the command lines of this installation's processes that run program, by their Linux process IDs.
func (w *wine) processes(program string) map[int][]string {
	found := map[int][]string{}
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		command, _ := os.ReadFile(dir + "/cmdline") // It may have exited.
		args := strings.Split(strings.TrimRight(string(command), "\x00"), "\x00")
		env, _ := os.ReadFile(dir + "/environ")
		if strings.HasSuffix(args[0], program) && strings.Contains(string(env), "WINEPREFIX="+w.dir) {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			found[pid] = args
		}
	}
	return found
}

func (pc windowsPC) logIfFailed() {
	logs, _ := filepath.Glob(pc.path(windowsHome + "/logs/*"))
	for _, file := range logs {
		if log, _ := os.ReadFile(file); pc.t.Failed() {
			pc.t.Logf("%s on Windows:\n%s", filepath.Base(file), log)
		}
	}
}
