package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestBrowserSuggestsLocalPermissions(t *testing.T) {
	u := newUITest(t)
	addFolder(t, u.ctx, u.laptop)
	writeFile(t, u.laptop, "letter", []byte("1"))
	must(t, os.Chmod(treePath(u.laptop, "letter"), 0o600))
	lockstep(t, u.ctx, u.laptop, 0, "wait")
	writeFile(t, u.desktop, "letter", []byte("1"))
	must(t, os.Chmod(treePath(u.desktop, "letter"), 0o664))
	must(t, os.Chmod(u.desktop.Tree, 0o775|os.ModeSetgid))

	preview, err := u.desktop.Run(u.ctx, "folder", "add", u.desktop.Tree, "--name", folderName, "--dry-run")
	must(t, err)
	if !strings.Contains(preview.Stdout, "--permissions local") {
		t.Errorf("folder add does not suggest the setting: %s%s", preview.Stdout, preview.Stderr)
	}

	u.signIn(u.desktop)
	u.click("Sync here")
	u.fill("Directory", u.desktop.Tree)
	u.click("Add")
	u.see("This directory is set up for several people")
	u.audit("add-permissions")
	u.click("Merge")
	u.seeNoDialog()

	writeFile(t, u.desktop, "letter", []byte("2"))
	lockstep(t, u.ctx, u.desktop, 0, "wait", "--all")
	for path, want := range map[string]os.FileMode{treePath(u.desktop, "letter"): 0o664, treePath(u.laptop, "letter"): 0o600} {
		info, err := os.Stat(path)
		must(t, err)
		if info.Mode() != want {
			t.Errorf("%s has mode %v, want %v", path, info.Mode(), want)
		}
	}
}

func TestBrowserAddsDirectoryOfNAS(t *testing.T) {
	u := newUITest(t)
	share := t.TempDir()
	must(t, os.Mkdir(filepath.Join(share, "@eaDir"), 0o755))
	must(t, os.Mkdir(filepath.Join(share, "letters"), 0o755))
	must(t, os.Chmod(share, 0o775|os.ModeSetgid))

	u.signIn(u.desktop)
	u.do(chromedp.EmulateViewport(1100, 600))
	u.click("Add folder")
	u.fill("Directory", share)
	u.click("Browse")
	u.see("letters")
	u.seeNo("@eaDir")

	u.click("Add")
	u.see("This directory is set up for several people")
	u.until("the question and its button to be in view", `() => {
		const dialog = document.querySelector("dialog[open]");
		return dialog.querySelector("button.primary").getBoundingClientRect().bottom <= dialog.getBoundingClientRect().bottom;
	}`)
	u.click("Add")
	u.seeNoDialog()
}
