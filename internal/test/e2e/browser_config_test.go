package e2e

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/daemon/home/config"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
)

func TestBrowserMachineSettings(t *testing.T) {
	for _, width := range []int64{375, 1280} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			u := newUITest(t)
			u.signIn(u.desktop)
			u.do(chromedp.EmulateViewport(width, 800))
			if width == 375 {
				u.click("Menu")
			}
			u.click("Machine settings")
			shows := func(label, property string, want any) {
				t.Helper()
				u.until(label, `(label, property, want) => `+findControl+`(label)?.[property] === want`,
					label, property, want)
			}

			for typed, complaint := range map[string]string{"fast": "invalid rate", "5000": "Add a unit"} {
				u.fill("Upload limit", typed)
				u.click("Save limits")
				u.see(complaint)
			}
			u.fill("Upload limit", "2mb")
			u.click("Save limits")
			shows("Upload limit", "value", "2 MB/s")
			// A control shows a choice before it is saved, so ask the file.
			stored := func(key, want string) {
				t.Helper()
				for {
					settings, err := config.Load(u.desktop.Home)
					must(t, err)
					value, err := settings.Value(key)
					must(t, err)
					if value.Text == want {
						return
					}
					must(t, ctxutil.Sleep(u.ctx, 50*time.Millisecond))
				}
			}
			stored("limit_up", "2 MB/s")
			u.click("Show notifications")
			stored("notifications", "false")
			shows("Show notifications", "checked", false)
			u.fill("On a metered connection", "true")
			stored("pause_on_metered", "true")

			lockstep(t, u.ctx, u.desktop, 0, "config", "set", "limit_down", "3MiB/s")
			u.do(chromedp.Reload())
			shows("Download limit", "value", "3 MiB/s")
			shows("On a metered connection", "value", "true")
			u.audit("machine-settings")
		})
	}
}
