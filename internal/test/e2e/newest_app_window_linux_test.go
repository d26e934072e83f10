package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"
)

// newestAppWindow is Nextcloud's desktop program on a private desktop.
type newestAppWindow struct {
	*testDesktop
	files newestAppFiles
}

func startNewestAppWindow(s newestAppServer) newestAppWindow {
	d := newDesktop(s.t, s.ctx)
	// On Linux, virtual files are still an experiment.
	d.write("home/.config/Nextcloud/nextcloud.cfg", "[General]\nshowExperimentalOptions=true\n")
	d.start("unshare", inNewestSystem(s.t, d.dir, "env",
		"XDG_CURRENT_DESKTOP=", // On Xfce, the program would wait for a tray.
		"QT_QPA_PLATFORM=xcb", "QT_QUICK_BACKEND=software", "QT_LINUX_ACCESSIBILITY_ALWAYS_ON=1",
		"nextcloud", "--logfile", "-", "--logflush")...)
	return newestAppWindow{d, newestAppFiles{s.t, d.path("home/Nextcloud")}}
}

// see waits for an element whose whole name matches a regular expression, and returns the coordinates of its middle.
// The flags are those of testdata/locate.py.
func (w newestAppWindow) see(pattern string, flags ...string) (x, y string) {
	w.t.Helper()
	args := append([]string{"testdata/locate.py", pattern}, flags...)
	w.until(pattern, func() error {
		// Debian's pyatspi is only for Debian's Python.
		out, err := w.command("/usr/bin/python3", args...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		x, y, _ = strings.Cut(lastLine(string(out)), " ")
		return nil
	})
	return x, y
}

func (w newestAppWindow) click(pattern string) {
	w.t.Helper()
	x, y := w.see(pattern)
	w.run("xdotool", "mousemove", x, y, "click", "1")
}

// pressBeside presses the first button after a label.
func (w newestAppWindow) pressBeside(label string) {
	w.t.Helper()
	w.see(label, "--press-next")
}

// tell sends a command about a file, as the extension of a file manager does. It returns the connection for the answer.
func (w newestAppWindow) tell(command, file string) net.Conn {
	w.t.Helper()
	conn, err := net.Dial("unix", w.path("run/Nextcloud/socket"))
	must(w.t, err)
	w.t.Cleanup(func() { conn.Close() })
	must(w.t, conn.SetDeadline(time.Now().Add(time.Minute)))
	_, err = fmt.Fprintf(conn, "%s:%s\n", command, w.files.path(file))
	must(w.t, err)
	return conn
}

// menu returns the lines that describe the context menu of a file.
func (w newestAppWindow) menu(file string) (items string) {
	w.t.Helper()
	answer := bufio.NewReader(w.tell("GET_MENU_ITEMS", file))
	for !strings.HasSuffix(items, "GET_MENU_ITEMS:END\n") {
		line, err := answer.ReadString('\n')
		must(w.t, err)
		items += line
	}
	return items
}

// choose waits until the context menu of a file offers a command, and then sends it.
func (w newestAppWindow) choose(command, file string) {
	w.t.Helper()
	w.until(command+" in the menu of "+file, func() error {
		if menu := w.menu(file); !strings.Contains(menu, "MENU_ITEM:"+command+"::") {
			return errors.New(menu)
		}
		return nil
	})
	w.tell(command, file)
}

func (w newestAppWindow) awaitFile(name string) {
	w.t.Helper()
	w.until(name, func() error {
		_, err := os.Stat(w.files.path(name))
		return err
	})
}

// awaitClipboard waits until the clipboard contains part, and returns all of it.
func (w newestAppWindow) awaitClipboard(part string) (text string) {
	w.t.Helper()
	w.until(part+" in the clipboard", func() error {
		out, err := w.command("xclip", "-out", "-selection", "clipboard").Output()
		text = string(out)
		if err == nil && !strings.Contains(text, part) {
			return fmt.Errorf("it has %q", text)
		}
		return err
	})
	return text
}

// signIn gives the program only the server's address, and agrees in Sam's browser.
func (w newestAppWindow) signIn(s newestAppServer) {
	w.t.Helper()
	w.click(`https://try\.nextcloud\.com`)
	w.run("xdotool", "type", s.origin)
	w.saveScreen("app-wizard-address.png")
	w.click("Log in")
	_, ticket, _ := strings.Cut(w.waitOpened(s.origin+"/#/connect/"), "#/connect/")
	s.browser.call(200, "connect/show", fmt.Sprintf(`{"ticket":%q}`, ticket), `"app":"Nextcloud on Linux"`, `"same_address":true`)
	s.browser.call(200, "connect/approve", fmt.Sprintf(`{"ticket":%q,"name":"laptop"}`, ticket))
	w.see("Sam")
}

func TestNewestAppWindow(t *testing.T) {
	s := startNewestAppServer(t)
	requirePrograms(t, "xclip")
	s.browser.call(200, "change", fmt.Sprintf(`{"folder":"sam","action":"save","path":"diary.txt","text":%q}`, diaryText))
	w := startNewestAppWindow(s)
	w.signIn(s)
	w.see(fmt.Sprintf("Will require %d B of storage", len(diaryText+"ours"+"la la")))
	w.click("Virtual files.*")
	w.saveScreen("app-wizard-folder.png")
	w.click("Done")

	t.Log("files are placeholders until they are asked for")
	for _, name := range []string{"diary.txt", "docs/plan.txt", "music/song.txt"} {
		w.awaitFile(name + ".nextcloud")
		w.files.expectGone(name)
	}
	w.see(`Connected to .* as Sam \(10 B of 1\.9 GB in use\)\.`)
	w.saveScreen("app-settings.png")
	w.choose("MAKE_AVAILABLE_LOCALLY", "docs/plan.txt.nextcloud")
	waitContent(t, s.ctx, w.files.path("docs/plan.txt"), "ours")

	t.Log("changes go both ways")
	w.files.write("docs/plan.txt", []byte("ours, edited"))
	waitContent(t, s.ctx, treePath(s.node, "plan.txt"), "ours, edited")
	writeFile(t, s.node, "news.txt", []byte("news"))
	w.awaitFile("docs/news.txt.nextcloud")

	t.Log("the menu leads to the file's versions, and does not offer to delete the file for everyone")
	if menu := w.menu("docs/plan.txt"); strings.Contains(menu, "LEAVESHARE") {
		t.Errorf("the menu offers to leave the share:\n%s", menu)
	}
	page := s.origin + "/#/folders/docs/versions/plan.txt"
	w.choose("OPEN_PRIVATE_LINK", "docs/plan.txt")
	w.waitOpened(page)
	w.choose("COPY_PRIVATE_LINK", "docs/plan.txt")
	w.awaitClipboard(page)

	t.Log("the share dialog makes a link")
	w.choose("SHARE", "docs/plan.txt")
	w.pressBeside("Link share")
	w.pressBeside("Share link")
	link := w.awaitClipboard(s.origin + "/link/")
	w.saveScreen("app-share.png")
	if got := (visitor{t}).get(link+"?download", 200).body; got != "ours, edited" {
		t.Errorf("the link shows %q", got)
	}

	t.Log("freeing the space keeps the file on the server")
	w.choose("MAKE_ONLINE_ONLY", "docs/plan.txt")
	w.awaitFile("docs/plan.txt.nextcloud")
	s.expectStored("docs:plan.txt", []byte("ours, edited"))
}

// The program's cookie proves the restore, which nothing else remembers.
func TestNewestAppWindowKeepsItsFilesThroughARestore(t *testing.T) {
	s := startNewestAppServer(t)
	lastYear := time.Now().AddDate(-1, 0, 0)
	must(t, os.Chtimes(treePath(s.node, "plan.txt"), lastYear, lastYear))
	s.expectWords(0, "wait")
	w := startNewestAppWindow(s)
	w.signIn(s)
	w.click("Synchronize everything.*")
	w.click("Done")
	w.awaitFile("docs/plan.txt")
	restore := saveDirs(t, s.ctx, s.node, s.node.Home, s.node.Tree)
	w.files.write("docs/plan.txt", []byte("ours, edited"))
	w.files.write("docs/new.txt", []byte("new"))
	waitContent(t, s.ctx, treePath(s.node, "plan.txt"), "ours, edited")
	waitContent(t, s.ctx, treePath(s.node, "new.txt"), "new")

	restore()
	must(t, s.node.Start(s.ctx))
	waitAlert(t, s.ctx, s.node, "restore_seen_by_app")
	w.until("both sides to have the new file and the edit", func() error {
		files := readTexts(t, s.node.Tree)
		if len(files) != 2 || files["new.txt"] != "new" || files["plan.txt"] != "ours, edited" {
			return fmt.Errorf("the server has %q", files)
		}
		return files.compare("the program", readTexts(t, w.files.path("docs")))
	})
}
