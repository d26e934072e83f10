package e2e

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// nginxDefaultLimit is the size of the largest request that nginx passes on by default.
const nginxDefaultLimit = 1 << 20

// startNginx returns the address of a proxy for target, whose server block also has settings.
func startNginx(t *testing.T, ctx context.Context, target, settings string) string {
	t.Helper()
	requirePrograms(t, "nginx")
	dir := t.TempDir()
	address := freeAddress(t)
	config := filepath.Join(dir, "nginx.conf")
	must(t, os.WriteFile(config, fmt.Appendf(nil, `daemon off; master_process off; pid nginx.pid; events {}
		http {
			access_log off;
			client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp;
			uwsgi_temp_path tmp; scgi_temp_path tmp;
			server {
				listen %s; %s
				location / { proxy_pass http://%s; proxy_set_header Host $http_host; proxy_buffering off; }
			}
		}`, address, settings, target), 0o644))
	cmd := exec.CommandContext(ctx, "nginx", "-e", "stderr", "-p", dir, "-c", config)
	cmd.Stderr = t.Output()
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	must(t, harness.Until(ctx, "nginx to listen", func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}))
	return address
}

// uploadTwice sends two files that are too large for one request. The second must not try a large request again.
func (b *browser) uploadTwice(owner linkOwner, directory string) {
	b.t.Helper()
	upload := func(name string, seed byte) {
		content := randomBytes(seed, 3<<20)
		source := filepath.Join(b.t.TempDir(), name)
		must(b.t, os.WriteFile(source, content, 0o644))
		b.pickFromDisk("input[type=file]", source)
		waitContent(b.t, b.ctx, treePath(owner.node, directory+name), string(content))
	}
	upload("first.bin", 1)
	b.call(`() => {
		const send = XMLHttpRequest.prototype.send;
		window.largestRequest = 0;
		XMLHttpRequest.prototype.send = function (body) {
			window.largestRequest = Math.max(window.largestRequest, body?.size ?? 0);
			send.call(this, body);
		};
	}`)
	upload("second.bin", 2)
	largest, err := strconv.Atoi(b.call(`() => window.largestRequest`))
	must(b.t, err)
	if largest > nginxDefaultLimit || largest < nginxDefaultLimit/2 {
		b.t.Errorf("the second upload's largest request has %d bytes, but the limit is %d", largest, nginxDefaultLimit)
	}
	b.seeNo("failed")
}

func TestBrowserUploadsThroughProxyWithLimit(t *testing.T) {
	ctx := testContext(t, 10*time.Minute)
	b := newBrowser(t, ctx)
	owner := newLinkOwner(t, ctx, map[string]string{"inbox/mine.txt": "mine"})
	login, site := owner.uploader()

	b.openFolderAs(login, startNginx(t, ctx, site, ""))
	b.uploadTwice(owner, "")

	// With its status 444, nginx closes the connection without a response.
	const closeInstead = "error_page 413 = @close; location @close { return 444; }"
	link, err := url.Parse(owner.link("inbox", "--upload-only").URL)
	must(t, err)
	link.Host = startNginx(t, ctx, site, closeInstead)
	b.do(chromedp.Navigate(link.String()))
	b.see("Send a folder")
	b.uploadTwice(owner, "inbox/")

	link.Host = startNginx(t, ctx, site, "client_max_body_size 10k;")
	b.do(chromedp.Navigate(link.String()))
	b.see("Send a folder")
	b.pickFromDisk("input[type=file]", noiseFile(t, 3<<20))
	b.see("does not allow uploads of this size")
}
