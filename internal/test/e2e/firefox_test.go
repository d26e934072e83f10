package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// marionette speaks Firefox's protocol for automation, in which each message is LENGTH:JSON.
// See https://firefox-source-docs.mozilla.org/testing/marionette/Protocol.html.
type marionette struct {
	conn   net.Conn
	reader *bufio.Reader
	lastID int
}

func (m *marionette) receive(into any) error {
	var length int
	if _, err := fmt.Fscanf(m.reader, "%d:", &length); err != nil {
		return fmt.Errorf("read from Firefox: %w", err)
	}
	message := make([]byte, length)
	if _, err := io.ReadFull(m.reader, message); err != nil {
		return fmt.Errorf("read from Firefox: %w", err)
	}
	return json.Unmarshal(message, into)
}

// send runs a WebDriver command, and returns its value as a string.
func (m *marionette) send(command string, parameters map[string]any) (string, error) {
	m.lastID++
	request, err := json.Marshal([]any{0, m.lastID, "WebDriver:" + command, parameters})
	if err != nil {
		return "", err
	}
	if _, err := fmt.Fprintf(m.conn, "%d:%s", len(request), request); err != nil {
		return "", err
	}
	var failure struct{ Error, Message string }
	var result struct{ Value any }
	if err := m.receive(&[]any{nil, nil, &failure, &result}); err != nil {
		return "", err
	}
	if failure.Error != "" {
		return "", fmt.Errorf("%s: %s: %s", command, failure.Error, failure.Message)
	}
	return fmt.Sprint(result.Value), nil
}

func (b *browser) tellFirefox(command string, parameters map[string]any) {
	b.t.Helper()
	_, err := b.firefox.send(command, parameters)
	must(b.t, err)
}

// runInFirefox runs a top-level test with a browser that lacks the methods that need chromedp. Firefox contacts
// Mozilla by itself, so the test runs again in a network namespace that has only loopback.
func runInFirefox(t *testing.T, test func(*browser)) {
	const isolated = "LOCKSTEP_TEST_ISOLATED"
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "firefox-esr", "ip", "unshare")
	if os.Getenv(isolated) != "" {
		test(startFirefox(t, testContext(t, 10*time.Minute)))
		return
	}
	if err := exec.Command("unshare", "--net", "true").Run(); err != nil {
		t.Skipf("needs root to create a network namespace: %v", err)
	}
	again := exec.CommandContext(t.Context(), "unshare", "--net", "sh", "-c", `ip link set lo up && exec "$@"`, "sh",
		os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), isolated+"=1", "LOCKSTEP_BINARY="+binary)
	output, err := again.CombinedOutput()
	t.Logf("%s", output)
	must(t, err)
}

func startFirefox(t *testing.T, ctx context.Context) *browser {
	t.Helper()
	profile := t.TempDir()
	// A resolver can be reached through a Unix socket, which the namespace does not cut off.
	must(t, os.WriteFile(filepath.Join(profile, "user.js"), []byte(`user_pref("network.dns.disabled", true);`), 0o600))
	process := exec.CommandContext(ctx, "firefox-esr", "--headless", "--marionette", "--profile", profile)
	process.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + profile, "MOZ_CRASHREPORTER_DISABLE=1"}
	must(t, process.Start())
	t.Cleanup(func() { _ = process.Wait() }) // The end of ctx has killed it.

	var conn net.Conn
	must(t, harness.Until(ctx, "Firefox to start", func() (err error) {
		conn, err = net.Dial("tcp", "127.0.0.1:2828")
		return err
	}))
	t.Cleanup(func() { _ = conn.Close() })
	b := &browser{t: t, ctx: ctx, firefox: &marionette{conn: conn, reader: bufio.NewReader(conn)}}
	var greeting any
	must(t, b.firefox.receive(&greeting))
	b.tellFirefox("NewSession", map[string]any{})
	return b
}

func TestFirefoxMainPath(t *testing.T) {
	runInFirefox(t, func(b *browser) {
		owner := newLinkOwner(t, b.ctx, map[string]string{
			"papers/Tax return 2025.pdf": numberedPDF("Tax return", 3), "papers/scan.pdf": previewSample(t, "scan.pdf"),
			"sunset.png": gradient(t, 90), "budget.csv": "train,120\n", "film.webm": previewSample(t, "film.webm"),
		})
		expect := func(path, want string) { waitContent(t, b.ctx, treePath(owner.node, path), want) }
		site := b.pairWith(owner)

		b.fill("Search all files", "2025 tax")
		b.call(`() => document.querySelector("[role=search]").requestSubmit()`)
		b.until("the page of results", `() => location.hash.startsWith("#/search")`)
		b.seeNo("budget.csv")
		b.click("Tax return 2025.pdf")
		b.inFrame(func(frame *browser) { frame.see("Tax return, page 1") })
		b.click("papers", "scan.pdf")
		b.inFrame((*browser).seeScan)
		b.click(folderName, "film.webm")
		b.seek(8)
		b.seeColor("video", 0.5, "#00f")
		b.click(folderName, "sunset.png")
		b.seePicture("sunset.png")

		b.load(site)
		b.click(folderName, "Actions for budget.csv", "Move", "papers", "Move here")
		expect("papers/budget.csv", "train,120\n")
		b.click("Undo")
		b.see("The change was undone")
		expect("budget.csv", "train,120\n")

		b.chooseFiles(map[string]string{"note.txt": "from Firefox"})
		expect("note.txt", "from Firefox")
		b.see("Uploaded")
	})
}

func TestFirefoxHostilePreviews(t *testing.T) {
	runInFirefox(t, func(b *browser) {
		h := newHostileTest(b)
		for _, place := range h.places() {
			t.Log(place.name)
			h.preview(place)
			h.loadAsScripts(place)
			h.takeOverFrame(place)
		}
	})
}
