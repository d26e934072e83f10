package e2e

import "testing"

func TestBrowserMoveIn(t *testing.T) {
	u := newUITest(t)
	addFolder(t, u.ctx, u.laptop)
	writeFile(t, u.desktop, "photo.jpg.nextcloud", []byte(" "))
	writeFile(t, u.desktop, "rules.dropboxignore", []byte("*.log\n"))
	u.signIn(u.desktop)
	u.click("Sync here")
	u.fill("Directory", u.desktop.Tree)
	u.click("Add")
	u.see("is only a placeholder of another sync program")
	u.audit("add-placeholders")
	u.click("Add anyway")
	u.see("They will be merged")
	u.click("Merge")
	u.see("Translated the ignore rules of Dropbox")
}
