package e2e

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// A folder is shown and offered under the name of its directory, and is merged with one that exists only on request.
func TestBrowserFolderTitles(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	desktop, laptop := newUser(t, "a"), newUser(t, "b")
	t.Cleanup(func() {
		_ = desktop.shell(context.Background(), "lockstep stop").Run()
		_ = laptop.shell(context.Background(), "lockstep stop").Run()
	})
	const up = "lockstep up --detach --listen 127.0.0.1:0 --node-name "
	desktop.write(t, "Meine Bücher/faust.txt", "Faust")
	desktop.run(t, ctx, 0, up+"desktop ~/'Meine Bücher'")
	token, _ := desktop.run(t, ctx, 0, "lockstep invite")
	laptop.write(t, "Meine Bücher/mine.txt", "mine")
	laptop.run(t, ctx, 0, up+"laptop --join "+strings.TrimSpace(token))

	url, _ := laptop.run(t, ctx, 0, "lockstep ui --print")
	b.do(chromedp.Navigate(strings.TrimSpace(url)))
	b.see("Meine Bücher")
	b.click("Sync here")
	b.see("Sync Meine Bücher here")
	b.click("Add")
	b.see("The folder Meine Bücher already exists, and this directory is not empty")
	b.audit("title-merge")
	b.click("Merge")
	waitContent(t, ctx, filepath.Join(laptop.dir, "Meine Bücher", "faust.txt"), "Faust")
	waitContent(t, ctx, filepath.Join(desktop.dir, "Meine Bücher", "mine.txt"), "mine")

	b.see("2 files")
	b.click("Machines", "Invite a machine", "It is mine", "Advanced ways to join")
	b.see(`--name meine-bucher ~/"Meine Bücher"`)
}
