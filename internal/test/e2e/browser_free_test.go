package e2e

import "testing"

func TestBrowserFreeDirectory(t *testing.T) {
	u := newUITest(t)
	u.share()
	writeFile(t, u.laptop, "letters/bank.txt", []byte("Dear bank"))
	writeFile(t, u.laptop, "videos/2025/lisbon.mp4", randomBytes(1, videoSize))
	u.save(u.laptop, "videos/2026/clip.mp4", "clip")
	lockstep(t, u.ctx, u.laptop, 0, "wait", "--all", "--copies", "2")
	writeFile(t, u.desktop, ".lockstepignore", []byte("*.private\n"))
	lockstep(t, u.ctx, u.desktop, 0, "wait", "--all")
	writeFile(t, u.desktop, "videos/notes.private", []byte("ignored"))

	u.click(folderName, "Space", "videos")
	u.see("That leaves 1 of 2 copies")
	u.see("videos/notes.private")
	u.audit("free-dialog")
	u.click("Free the space")
	u.see("Freed ")
	u.see(", not here")
	checkOnDisk(t, u.desktop, false, "videos/2025", "videos/2026")
	checkOnDisk(t, u.laptop, true, "videos/2025/lisbon.mp4")

	u.click("Folders in videos", "2026")
	u.expect("videos/2026/clip.mp4", "clip")
	u.see("4 B of ")
	u.audit("free-tree")

	u.click("Files", "videos")
	u.see("Not on this machine")
	u.audit("free-files")
	u.click("2025")
	u.see("This folder is not on this machine")
	u.audit("free-directory")
	u.click("Keep on this machine")
	u.expect("videos/2025/lisbon.mp4", string(randomBytes(1, videoSize)))
	u.seeNo("This folder is not on this machine")

	u.click("Settings")
	u.fill("Paths to sync", "/Letters")
	u.until("the settings to be saved", `() => {
		document.querySelector("form button.primary").click();
		return document.body.innerText.includes("matches nothing");
	}`)
	u.audit("free-unmatched")
}
