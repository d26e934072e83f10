package e2e

import (
	"fmt"
	"image"
	"image/color"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

const desktopFiles = "../../../packaging/desktop/share"

var emblemColors = map[color.RGBA]api.FileState{
	{0x15, 0x80, 0x3d, 0xff}: api.FileSynced,
	{0x1d, 0x4e, 0xd8, 0xff}: api.FileSyncing,
	{0x57, 0x53, 0x4e, 0xff}: api.FileWaiting,
	{0xc8, 0x1e, 0x1e, 0xff}: api.FileAttention,
}

type emblemCounts map[api.FileState]int

// fileManager is Nautilus or Nemo with Lockstep's extension.
type fileManager struct {
	*testDesktop
	program string
	first   image.Point // on the first file's icon
}

func eachFileManager(t *testing.T, test func(*testing.T, *fileManager)) {
	for _, program := range []string{"nautilus", "nemo"} {
		t.Run(program, func(t *testing.T) {
			d := newDesktop(t, testContext(t, 5*time.Minute))
			requirePrograms(t, program, "xclip")
			must(t, os.CopyFS(d.path("home/.local/share"), os.DirFS(desktopFiles)))
			test(t, &fileManager{testDesktop: d, program: program})
		})
	}
}

func (m *fileManager) open(node *harness.Node, dir string) {
	m.env = append(m.env, "LOCKSTEP_HOME="+node.Home, "GSK_RENDERER=cairo", "GIO_USE_VFS=local")
	process := m.start(m.program, dir)
	m.t.Cleanup(func() {
		if strings.Contains(process.output(), "Traceback") {
			m.t.Error("the extension has raised an exception")
		}
	})
}

// emblems finds the emblems on the screen by their colors, in reading order.
func (m *fileManager) emblems() (emblemCounts, []image.Point) {
	const size = 32 // more than an emblem, and less than the distance between two
	screen := m.screen()
	counts := emblemCounts{}
	var found []image.Point
	for y := range screen.Rect.Dy() {
		for x := range screen.Rect.Dx() {
			state := emblemColors[screen.RGBAAt(x, y)]
			if state == "" || screen.RGBAAt(x+1, y) != screen.RGBAAt(x, y) {
				continue
			}
			around := image.Rect(x-size, y-size, x+size, y+size)
			if !slices.ContainsFunc(found, func(p image.Point) bool { return p.In(around) }) {
				found = append(found, image.Pt(x, y))
				counts[state]++
			}
		}
	}
	return counts, found
}

func (m *fileManager) waitEmblemsThat(what string, suit func(emblemCounts) bool) {
	m.t.Helper()
	m.until(what, func() error {
		counts, places := m.emblems()
		if !suit(counts) {
			time.Sleep(200 * time.Millisecond) // Reading the screen is expensive.
			return fmt.Errorf("the screen has %v", counts)
		}
		if len(places) > 0 {
			m.first = places[0].Add(image.Pt(-25, 10))
		}
		return nil
	})
}

func (m *fileManager) waitEmblems(want emblemCounts) {
	m.t.Helper()
	m.waitEmblemsThat(fmt.Sprint("the emblems ", want), func(got emblemCounts) bool { return maps.Equal(got, want) })
}

// access reads or operates the screen as a screen reader would.
func (m *fileManager) access(verb, text string) error {
	out, err := m.command("/usr/bin/python3", "testdata/accessible.py", verb, text).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (m *fileManager) onScreen(verb, text string) {
	m.t.Helper()
	m.until(verb+" "+text, func() error { return m.access(verb, text) })
}

// choose uses an item in the context menu of the first file.
func (m *fileManager) choose(item string) {
	m.t.Helper()
	m.until("the menu item "+item, func() error {
		// A click is lost if it only closes the previous menu. The pointer leaves, because it would tint an emblem.
		m.run("xdotool", "key", "Escape", "mousemove", strconv.Itoa(m.first.X), strconv.Itoa(m.first.Y),
			"click", "3", "sleep", "1", "mousemove", "1023", "767")
		if item == "Versions" {
			m.screenshot(m.program + "-menu")
		}
		return m.access("choose", item)
	})
}

// answer waits for a dialog, and closes it with a button.
func (m *fileManager) answer(text, button string) {
	m.t.Helper()
	m.onScreen("find", text)
	m.screenshot(m.program + "-" + strings.ReplaceAll(text, " ", "-"))
	m.onScreen("press", button)
	m.onScreen("miss", text)
}

func TestDesktopEmblems(t *testing.T) {
	eachFileManager(t, func(t *testing.T, m *fileManager) {
		node := startCluster(t, m.ctx, 1).Nodes[0]
		writeFile(t, node, ".lockstepignore", []byte("ignored\n"))
		lockstep(t, m.ctx, node, 0, "wait")
		for _, name := range []string{"-rf", "two\nlines", "latin\xe9", "50% #1?", "Letters/2026/tax", "ignored"} {
			writeFile(t, node, name, []byte("text"))
		}
		allSynced := emblemCounts{api.FileSynced: 5}
		m.open(node, treePath(node, ""))
		m.waitEmblems(allSynced)

		// A directory shows what is wrong deep inside, and emblems follow a file that is renamed.
		must(t, syscall.Mkfifo(treePath(node, "Letters/2026/pipe"), 0o600))
		must(t, os.Rename(treePath(node, "-rf"), treePath(node, "--help")))
		m.waitEmblems(emblemCounts{api.FileSynced: 4, api.FileAttention: 1})
		m.screenshot(m.program + "-emblems")
		must(t, os.Remove(treePath(node, "Letters/2026/pipe")))
		m.waitEmblems(allSynced)

		lockstep(t, m.ctx, node, 0, "folder", "pause", folderName)
		m.waitEmblems(emblemCounts{api.FileWaiting: 6})
		m.screenshot(m.program + "-paused")
		lockstep(t, m.ctx, node, 0, "folder", "resume", folderName)
		m.waitEmblems(allSynced)

		must(t, node.Kill())
		m.waitEmblems(nil)
		m.choose("Copy link")
		m.answer("is not running", "Close")
		must(t, node.Start(m.ctx))
		m.waitEmblems(allSynced)

		must(t, syscall.Kill(node.PID(), syscall.SIGSTOP))
		defer syscall.Kill(node.PID(), syscall.SIGCONT)
		m.choose("Undo last change")
		m.answer("does not answer", "Close")
		m.waitEmblems(nil)
		must(t, syscall.Kill(node.PID(), syscall.SIGCONT))
		m.waitEmblems(allSynced)
	})
}

func TestDesktopFileMenu(t *testing.T) {
	eachFileManager(t, func(t *testing.T, m *fileManager) {
		c := startCluster(t, m.ctx, 2)
		node, other := c.Nodes[0], c.Nodes[1]
		must(t, node.Stop(m.ctx))
		settings := fmt.Appendf(nil, "mdns = false\nwebdav_listen = %q\nui_listen = %q\n", freeAddress(t), freeAddress(t))
		must(t, os.WriteFile(filepath.Join(node.Home, "config.toml"), settings, 0o600))
		must(t, node.Start(m.ctx))
		const name = "-<b>plan\n\xff@1"
		path := treePath(node, name)
		writeFile(t, node, name, []byte("good"))
		waitSynced(t, m.ctx, c, node)
		m.open(node, treePath(node, ""))
		m.waitEmblems(emblemCounts{api.FileSynced: 1})

		m.choose("Versions")
		m.waitOpened("http://127.0.0.1")

		m.choose("Undo last change")
		m.answer("deletes 1 item", "Cancel")
		waitContent(t, m.ctx, path, "good")
		must(t, os.WriteFile(path, []byte("bad"), 0o644))
		waitSynced(t, m.ctx, c, node)
		m.choose("Undo last change")
		m.answer("was undone", "Close")
		waitContent(t, m.ctx, treePath(other, name), "good")

		m.choose("Copy link")
		m.answer("on your clipboard", "Close")
		if link := m.run("xclip", "-out", "-selection", "clipboard"); !strings.Contains(link, "/link/") {
			t.Errorf("the clipboard has %q", link)
		}

		must(t, os.Remove(path))
		m.waitEmblems(nil)
		writeFile(t, node, "Videos/film", []byte("film"))
		lockstep(t, m.ctx, node, 0, "wait", "--all", "--copies", "2")
		m.waitEmblems(emblemCounts{api.FileSynced: 1})
		m.choose("Free up space")
		m.answer("1 of 2 copies", "Cancel")
		waitContent(t, m.ctx, treePath(node, "Videos/film"), "film")
		m.choose("Free up space")
		m.answer("1 of 2 copies", "Free up space")
		m.answer("Removed 1 file", "Close")
		m.waitEmblems(nil)
		waitContent(t, m.ctx, treePath(other, "Videos/film"), "film")
	})
}

func TestDesktopHugeDirectory(t *testing.T) {
	eachFileManager(t, func(t *testing.T, m *fileManager) {
		node := startCluster(t, m.ctx, 1, withoutProxies).Nodes[0]
		for i := range 20_000 {
			must(t, os.WriteFile(treePath(node, fmt.Sprintf("%05d.txt", i)), nil, 0o644))
		}
		lockstep(t, m.ctx, node, 0, "wait", "--timeout", "4m")

		// The helper reads nothing at first, so its pipe fills. The window must answer all the same.
		must(t, os.Remove(m.path("bin/lockstep")))
		const held = "#!/bin/sh\nuntil [ -e '%s' ]; do sleep 1; done\nexec '%s' \"$@\"\n"
		m.write("bin/lockstep", fmt.Sprintf(held, m.path("released"), binary))
		m.open(node, treePath(node, ""))
		m.until("all files to be selected", func() error {
			if m.program == "nautilus" { // Its files have no focus at first. The pause avoids a double click.
				m.run("xdotool", "mousemove", "340", "120", "click", "1", "sleep", "1")
			}
			m.run("xdotool", "key", "ctrl+a")
			// Nemo works on that for seconds. Wait until it shows any label, or further keys could keep it busy.
			m.onScreen("find", "")
			return m.access("find", "20000 items")
		})
		m.run("xdotool", "key", "ctrl+shift+i")
		m.write("released", "")
		m.waitEmblemsThat("a window full of emblems", func(got emblemCounts) bool { return got[api.FileSynced] >= 12 })
		m.screenshot(m.program + "-huge")
		must(t, node.Stop(m.ctx))
		m.waitEmblems(nil)
	})
}
