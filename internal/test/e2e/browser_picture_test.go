package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// TestBrowserPhonePicture takes the README's pictures of a paired phone that undoes a deletion.
func TestBrowserPhonePicture(t *testing.T) {
	if os.Getenv("LOCKSTEP_SCREENSHOTS") == "" {
		t.Skip("LOCKSTEP_SCREENSHOTS is not set")
	}
	u := newUITest(t)
	run := func(n *harness.Node, args ...string) string { return lockstep(t, u.ctx, n, 0, args...).Stdout }
	run(u.desktop, "config", "set", "webdav_listen", freeAddress(t))
	must(t, u.desktop.Stop(u.ctx))
	must(t, u.desktop.Start(u.ctx))
	homes := map[*harness.Node]string{}
	for _, n := range u.cluster.Nodes {
		homes[n] = t.TempDir()
		for _, name := range []string{"Documents", "Photos"} {
			dir := filepath.Join(homes[n], name)
			must(t, os.Mkdir(dir, 0o755))
			run(n, "folder", "add", dir)
		}
	}
	save := func(n *harness.Node, name, content string) {
		path := filepath.Join(homes[n], name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, []byte(content), 0o644))
		run(n, "wait", "--all")
	}
	const budget = "Documents/House/Budget.csv"
	save(u.desktop, budget, "rent,940\n")
	save(u.desktop, "Documents/Trips/Rome.md", tripPlan("Monday"))
	save(u.desktop, "Documents/Recipes/Apple pie.md", "Six apples\n")
	save(u.laptop, "Photos/Summer/River.png", gradient(t, 200))
	save(u.desktop, "Documents/Trips/Rome.md", tripPlan("Friday"))
	must(t, os.Remove(filepath.Join(homes[u.laptop], budget)))
	run(u.laptop, "wait", "--all")

	phone := decode[api.Pairing](t, run(u.desktop, "device", "add", "phone", "--write", "documents,photos", "--json"))
	u.do(chromedp.Navigate(phone.URL))
	u.click("Pair this device")
	u.see("Deleted by laptop")
	u.audit("home")
	u.click("Undo the change to Budget.csv")
	u.see("This changes 1 file")
	u.audit("undo")
	u.click("Undo this change")
	waitContent(t, u.ctx, filepath.Join(homes[u.laptop], budget), "rent,940\n")
	u.see("Recovered by phone")
}
