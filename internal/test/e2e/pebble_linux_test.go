package e2e

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

const acmeDirectory = "https://" + servicesAddress + ":14000/dir"

// authority is Pebble, Let's Encrypt's test server. Like the real one, it validates on port 443.
type authority struct {
	w             *internet
	directoryRoot string // path of the certificate of acmeDirectory
	root          string // path of the root of the certificates that it issues
}

// startAuthority starts an authority whose certificates have the given lifetime, or skips the test.
func (w *internet) startAuthority(lifetime time.Duration) *authority {
	t := w.t
	t.Helper()
	if _, err := exec.LookPath("pebble"); err != nil {
		const message = "pebble is not installed; see need_pebble in .ci/lib.sh"
		if os.Getenv("LOCKSTEP_REQUIRE_PEBBLE") != "" {
			t.Fatal(message)
		}
		t.Skip(message)
	}

	certificate, key := w.selfSigned(servicesAddress)
	// Pebble picks a profile at random for an order that names none, so both have the same lifetime.
	config := w.file("pebble.json", fmt.Sprintf(`{"pebble": {
		"listenAddress": ":14000", "managementListenAddress": ":15000", "certificate": %q, "privateKey": %q,
		"httpPort": 80, "tlsPort": 443, "keyAlgorithm": "ecdsa", "retryAfter": {"authz": 1, "order": 1},
		"profiles": {"default": {"validityPeriod": %[3]d}, "shortlived": {"validityPeriod": %[3]d}}
	}}`, certificate, key, int(lifetime.Seconds())))
	log := filepath.Join(w.dir, "pebble.log")
	w.background(log, append(inNamespace(w.services),
		"env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0",
		"pebble", "-config", config, "-dnsserver", servicesAddress+":53")...)
	t.Cleanup(func() {
		if t.Failed() {
			output, _ := os.ReadFile(log)
			t.Logf("log tail of Pebble:\n%s", output[max(0, len(output)-3000):])
		}
	})

	client := w.webClient(w.services, certificate)
	w.waitPage(client, acmeDirectory)
	root := w.waitPage(client, "https://"+servicesAddress+":15000/roots/0")
	return &authority{w: w, directoryRoot: certificate, root: w.file("root.pem", root)}
}

// selfSigned returns the paths of a new certificate for an IP address, and of its key.
func (w *internet) selfSigned(address string) (certificatePath, keyPath string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(w.t, err)
	template := &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(address)}, NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(w.t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(w.t, err)
	write := func(extension, kind string, der []byte) string {
		return w.file(address+extension, string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
	}
	return write(".pem", "CERTIFICATE", certificate), write(".key", "PRIVATE KEY", private)
}

// webClient returns a client in a namespace that trusts only one root, and connects anew for each request.
func (w *internet) webClient(ns, rootPath string) *http.Client {
	root, err := os.ReadFile(rootPath)
	must(w.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(root)
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return w.dial(ctx, ns, address)
		},
		TLSClientConfig:   &tls.Config{RootCAs: roots},
		DisableKeepAlives: true,
	}}
}

// waitPage waits until a URL can be fetched, and returns its content.
func (w *internet) waitPage(client *http.Client, url string) string {
	w.t.Helper()
	var body []byte
	must(w.t, harness.Until(w.ctx, url, func() error {
		response, err := client.Get(url)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("status %s", response.Status)
		}
		body, err = io.ReadAll(response.Body)
		return err
	}))
	return string(body)
}

// publicOn returns the arguments of a `public on` that uses this authority.
func (a *authority) publicOn(host string, flags ...string) []string {
	return append([]string{
		"public", "on", host, "--agree-tos", "--acme-directory", acmeDirectory, "--acme-root", a.directoryRoot,
	}, flags...)
}

// browser starts Chromium in a namespace. It checks certificates as usual, and trusts the given roots too.
func (w *internet) browser(ns string, rootPaths ...string) *browser {
	requirePrograms(w.t, "certutil")
	userHome, err := os.MkdirTemp(w.dir, "chromium-")
	must(w.t, err)
	store := filepath.Join(userHome, ".pki", "nssdb")
	must(w.t, os.MkdirAll(store, 0o700))
	for _, root := range rootPaths {
		mustRun(w.t, "certutil", "-d", "sql:"+store, "-A", "-t", "C,,", "-n", root, "-i", root)
	}
	w.awaitAddresses(ns)
	program := w.launcher(filepath.Base(userHome), ns, "chromium")
	return newBrowser(w.t, w.ctx, chromedp.ExecPath(program), chromedp.Env("HOME="+userHome))
}

// awaitAddresses waits until a new namespace's IPv6 addresses have passed duplicate detection. Chromium takes
// that moment for a change of networks, and fails the requests that a page is making.
func (w *internet) awaitAddresses(ns string) {
	must(w.t, harness.Until(w.ctx, "settled addresses", func() error {
		tentative, err := exec.CommandContext(w.ctx, "ip", "-n", ns, "-6", "address", "show", "tentative").Output()
		if len(tentative) > 0 {
			return fmt.Errorf("still tentative: %s", tentative)
		}
		return err
	}))
}
