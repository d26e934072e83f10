package e2e

import (
	"testing"
)

func TestBrowserSpaceFigures(t *testing.T) {
	u := newUITest(t)
	addFolder(t, u.ctx, u.laptop)
	for seed := range byte(2) {
		writeFile(t, u.laptop, "photo.raw", randomBytes(seed, 3<<20))
		lockstep(t, u.ctx, u.laptop, 0, "wait")
	}
	u.signIn(u.desktop)
	u.click("Sync here")

	u.fill("Directory", u.desktop.Tree)
	u.click("Add")
	u.see("This machine needs up to")
	u.audit("add-estimate")
	u.click("Start syncing")
	u.expect("photo.raw", string(randomBytes(1, 3<<20)))
	lockstep(t, u.ctx, u.desktop, 0, "wait", "--copies", "2")

	u.click(folderName, "Space")
	u.see("Their stored copy")
	u.see("To keep fewer older versions")
	u.see("Losing laptop would lose nothing")
	u.audit("space-figures")
}
