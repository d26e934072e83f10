package e2e

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// browser drives headless Chromium. It finds elements by their visible or accessible names, and
// its methods fail the test on error. An uncaught exception in a page also fails the test.
type browser struct {
	t         *testing.T
	ctx       context.Context
	downloads string
	firefox   *marionette // takes the place of Chromium, if it is set
}

func newBrowser(t *testing.T, ctx context.Context, options ...chromedp.ExecAllocatorOption) *browser {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "chromium")
	downloads := t.TempDir()
	defaults := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath("chromium"), chromedp.DisableGPU,
		chromedp.WSURLReadTimeout(2 * time.Minute),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP attacker.test 127.0.0.1"),
	}
	ctx, cancel := chromedp.NewContext(ctx,
		chromedp.WithAllocatorOptions(append(defaults, options...)...),
		chromedp.WithListener(func(event any) {
			if e, ok := event.(*runtime.EventExceptionThrown); ok {
				details, _ := json.Marshal(e.ExceptionDetails)
				t.Errorf("uncaught exception: %s", details)
			}
		}))
	t.Cleanup(cancel)
	b := &browser{t: t, ctx: ctx, downloads: downloads}
	b.do(chromedp.EmulateViewport(1280, 800))
	_, err := chromedp.CallBrowser(ctx, cdpbrowser.SetDownloadBehavior,
		cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: downloads})
	must(t, err)
	return b
}

// signIn opens the node's login URL. It returns the address of the UI without the token.
func (b *browser) signIn(n *harness.Node) string {
	b.t.Helper()
	url := strings.TrimSpace(lockstep(b.t, b.ctx, n, 0, "ui", "--print").Stdout)
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(url))
	b.until("the first page", `() => document.querySelector("h1")?.innerText === "Your files"`)
	b.see("Accept a share")
	address, _, _ := strings.Cut(url, "#")
	return address
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	must(b.t, chromedp.Do(b.ctx, steps...))
}

// evaluate calls a JavaScript function, awaits it, and returns its result as a string.
func (b *browser) evaluate(function string, args ...any) (string, error) {
	encoded, err := json.Marshal(append([]any{}, args...))
	if err != nil {
		return "", err
	}
	script := fmt.Sprintf("Promise.resolve((%s)(...%s)).then(String)", function, encoded)
	if b.firefox != nil {
		return b.firefox.send("ExecuteScript", map[string]any{"script": "return " + script})
	}
	return chromedp.Run(b.ctx, chromedp.Evaluate[string](script, chromedp.EvalAwaitPromise))
}

func (b *browser) call(function string, args ...any) string {
	b.t.Helper()
	result, err := b.evaluate(function, args...)
	must(b.t, err)
	return result
}

// until waits for a JavaScript function to return true.
func (b *browser) until(what, function string, args ...any) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, time.Minute)
	defer cancel()
	err := harness.Until(ctx, what, func() error {
		result, err := b.evaluate(function, args...)
		if err == nil && result != "true" {
			err = fmt.Errorf("got %s", result)
		}
		return err
	})
	if err != nil {
		b.t.Fatalf("%v\nthe page shows:\n%s", err, b.call(`() => document.body.innerText`))
	}
}

func (b *browser) see(text string) {
	b.t.Helper()
	b.until("the text "+text, `(text) => document.body.innerText.includes(text)`, text)
}

func (b *browser) seeNo(text string) {
	b.t.Helper()
	b.until("no text "+text, `(text) => !document.body.innerText.includes(text)`, text)
}

func (b *browser) seeImages(n int) {
	b.t.Helper()
	b.until("image previews", `(n) => [...document.querySelectorAll("figure img")].filter((img) => img.naturalWidth).length === n`, n)
}

// findControl is a JavaScript function that returns the last usable control with the given name.
const findControl = `((name) => [...(document.querySelector("dialog[open]") ?? document).querySelectorAll("a, button, input, select, textarea")]
	.findLast((e) => e.checkVisibility() && !e.disabled && e.ariaDisabled !== "true" &&
		(e.ariaLabel ?? (e.labels?.[0] ?? e).innerText).trim().split("\n")[0] === name))`

// click activates each of the named links or buttons, and lets the page react before the next.
func (b *browser) click(names ...string) {
	b.t.Helper()
	for _, name := range names {
		b.until("the control "+name, `async (name) => {
			const control = `+findControl+`(name);
			if (!control) return false;
			const navigated = control.href && control.href !== location.href && new Promise((done) => addEventListener("hashchange", done));
			control.focus();
			control.click();
			await navigated;
			return true;
		}`, name)
	}
}

func (b *browser) fill(label, value string) {
	b.t.Helper()
	b.until("the field "+label, `(label, value) => {
		const control = `+findControl+`(label);
		if (!control?.matches("input, select, textarea")) return false;
		control.value = value;
		for (const type of ["input", "change"]) control.dispatchEvent(new Event(type, {bubbles: true}));
		return true;
	}`, label, value)
}

// audit checks the current page with axe-core in both themes and at phone width, and checks that
// nothing overflows. It saves screenshots if LOCKSTEP_SCREENSHOTS names a directory.
func (b *browser) audit(name string) {
	b.t.Helper()
	b.seeNo("Loading…")
	b.loadAxe()
	for _, view := range []struct {
		name, theme string
		width       int64
	}{{"phone", "light", 375}, {"dark", "dark", 1280}, {"light", "light", 1280}} {
		b.do(chromedp.EmulateViewport(view.width, 800))
		problems := b.call(`async (theme) => {
			document.documentElement.dataset.theme = theme;
			const {violations} = await axe.run({resultTypes: ["violations"], preload: false});
			const overflowing = [...document.querySelectorAll("html, .card, dialog")].filter((e) => e.scrollWidth > e.clientWidth + 1);
			return [
				...violations.flatMap((v) => v.nodes.map((node) => v.id + ": " + node.html + ": " + node.failureSummary)),
				...overflowing.map((e) => "horizontal overflow: " + e.innerText.slice(0, 80)),
			].join("\n");
		}`, view.theme)
		if problems != "" {
			b.t.Errorf("%s (%s):\n%s", name, view.name, problems)
		}
		if dir := os.Getenv("LOCKSTEP_SCREENSHOTS"); dir != "" {
			image, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
			must(b.t, err)
			must(b.t, os.WriteFile(filepath.Join(dir, name+"-"+view.name+".png"), image, 0o644))
		}
	}
}

func (b *browser) loadAxe() {
	b.t.Helper()
	if b.call(`() => typeof axe`) != "undefined" {
		return
	}
	f, err := os.Open("testdata/axe-core/axe-4.14.1.min.js.gz")
	must(b.t, err)
	defer f.Close()
	r, err := gzip.NewReader(f)
	must(b.t, err)
	script, err := io.ReadAll(r)
	must(b.t, err)
	_, err = chromedp.Run(b.ctx, chromedp.Evaluate[bool](string(script)+"\n;true"))
	must(b.t, err)
}
