package e2e

import (
	"strings"
	"testing"
)

// A machine joins with part of a folder, and the user saves work in the other part.
func TestBrowserJoinPartAndSaveOutsideIt(t *testing.T) {
	u := newUITest(t)
	lockstep(t, u.ctx, u.desktop, 0, "folder", "add", u.desktop.Tree, "--name", folderName)
	writeFile(t, u.desktop, "letters/bank", []byte("letter"))
	writeFile(t, u.desktop, "videos/film", []byte("film"))
	lockstep(t, u.ctx, u.desktop, 0, "wait")
	u.signIn(u.laptop)
	u.click("Sync here")
	u.fill("Directory", u.laptop.Tree)
	u.fill("Paths to sync", "*,!/videos")
	u.audit("join-part")
	u.click("Add")
	u.expect("letters/bank", "letter")
	lockstep(t, u.ctx, u.laptop, 0, "wait")
	checkOnDisk(t, u.laptop, false, "videos")

	writeFile(t, u.laptop, "videos/script", []byte("work"))
	u.see("1 file on this machine does not sync")
	u.see("Out of sync")
	u.audit("stranded")
	file := folderName + ":videos/script"
	for _, command := range [][]string{{"status"}, {"why", file}} {
		out := lockstep(t, u.ctx, u.laptop, 0, command...).Stdout
		t.Log(out)
		if !strings.Contains(out, "lockstep folder keep "+folderName+":") {
			t.Errorf("%s does not say how to sync the file", command[0])
		}
	}
	lockstep(t, u.ctx, u.laptop, 0, "folder", "keep", file)
	u.expect("videos/script", "work")
	u.seeNo("does not sync")
	u.see("In sync")
}
