package e2e

import (
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// These tests follow docs/how-to/anywhere.md.

const (
	siteName      = "files.example.org"
	usualLifetime = 90 * 24 * time.Hour // of a certificate
)

// rentedRelay is `lockstep relay serve` on a machine with a public address.
type rentedRelay struct {
	netHost
	w       *internet
	address string // without the port
	stop    func()
}

// rentRelay adds a relay that has not started. Like its systemd unit, it has only the privilege to bind port 443.
func (w *internet) rentRelay() *rentedRelay {
	ns, address := w.attachPublic("relay")
	h := w.machine("relay", ns, "--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service")
	return &rentedRelay{netHost: h, w: w, address: address}
}

var relayUseLine = regexp.MustCompile(`lockstep relay use (\S+)\n`)

// serve starts the relay, and returns the token that it prints.
func (r *rentedRelay) serve(flags ...string) (token string) {
	earlier, _ := os.ReadFile(r.LogPath()) // There is none at first.
	r.stop = r.w.background(r.LogPath(), append([]string{r.Binary, "--home", r.Home, "relay", "serve"}, flags...)...)
	eventually(r.w.t, r.w.ctx, "the relay's token", func() bool {
		output, err := os.ReadFile(r.LogPath())
		must(r.w.t, err)
		if match := relayUseLine.FindSubmatch(output[len(earlier):]); match != nil {
			token = string(match[1])
		}
		return token != ""
	})
	return token
}

// publish makes a machine serve siteName through the relay.
func (r *rentedRelay) publish(h netHost, ca *authority) {
	r.w.setName(siteName, r.address)
	r.w.command(r.netHost, "relay", "web", r.w.status(h).Node.ID)
	r.w.command(h, ca.publicOn(siteName)...)
}

// command runs a command that must succeed, and returns its standard output.
func (w *internet) command(h netHost, args ...string) string {
	w.t.Helper()
	return lockstep(w.t, w.ctx, h.Node, 0, args...).Stdout
}

func (w *internet) status(h netHost) api.Status {
	st, err := api.OpStatus.Call(w.ctx, h.Client(), api.StatusRequest{})
	must(w.t, err)
	return st
}

// addGuest makes a new machine a guest that may write to the test folder.
func (w *internet) addGuest(guest, inviter netHost) {
	w.t.Helper()
	token := strings.TrimSpace(w.command(inviter, "share", "add", folderName, guest.Name, "--write"))
	w.create(guest, "init")
	w.command(guest, "share", "accept", token, guest.Tree)
}

// linkTo writes a file, and returns the URL of a link to it.
func (w *internet) linkTo(h netHost, name, content string) string {
	w.t.Helper()
	writeFile(w.t, h.Node, name, []byte(content))
	w.command(h, "wait", folderName)
	return linkOwner{w.t, w.ctx, h.Node}.link(name).URL
}

// waitRoute waits until h reaches a peer directly, or through the relay if that is not nil.
func (w *internet) waitRoute(h, peer netHost, relay *rentedRelay) {
	w.t.Helper()
	route, via := api.RouteDirect, ""
	if relay != nil {
		route, via = api.RouteRelayed, relay.address+":443"
	}
	must(w.t, harness.Until(w.ctx, fmt.Sprintf("a %s route from %s to %s", route, h.Name, peer.Name), func() error {
		var got api.Connection
		for _, m := range w.status(h).Cluster.Nodes {
			if m.Name == peer.Name && m.Connection != nil {
				got = *m.Connection
			}
		}
		if got.Route != route || got.Via != via {
			return fmt.Errorf("got %+v", got)
		}
		return nil
	}))
}

// twoHomes is a machine in each of two households, which only a relay can connect.
type twoHomes struct {
	*internet
	relay       *rentedRelay
	home, away  *household
	nas, laptop netHost
}

func newTwoHomes(t *testing.T) *twoHomes {
	t.Helper()
	w := &twoHomes{internet: newInternetWithDNS(t)}
	w.relay = w.rentRelay()
	w.home = w.household("home")
	w.away = w.household("away")
	w.nas = w.home.add("nas")
	w.laptop = w.away.add("laptop")
	return w
}

// pair makes the two machines a cluster, through the relay with this token.
func (w *twoHomes) pair(token string) {
	w.t.Helper()
	w.start(w.nas)
	w.command(w.nas, "relay", "use", token)
	w.join(w.laptop, w.nas)
	w.checkSync("after joining through the relay", w.nas, w.laptop)
}

// download opens a link to a text file, and saves the file.
func (b *browser) download(url, name, content string) {
	b.t.Helper()
	b.do(chromedp.Navigate(url))
	b.see(content)
	b.call(`() => ` + findControl + `("Download").click()`)
	waitContent(b.t, b.ctx, filepath.Join(b.downloads, name), content)
}

func TestReachThroughRelay(t *testing.T) {
	w := newTwoHomes(t)
	ca := w.startAuthority(usualLifetime)
	w.pair(w.relay.serve())
	w.waitRoute(w.laptop, w.nas, w.relay)
	if listing := w.command(w.laptop, "machine", "ls"); !strings.Contains(listing, w.relay.address) {
		t.Errorf("node ls does not name the relay:\n%s", listing)
	}

	friend := w.household("friend").add("friend")
	w.addGuest(friend, w.nas)
	w.checkSync("as a guest", w.nas, friend)

	w.relay.publish(w.nas, ca)
	url := w.linkTo(w.laptop, "plan.txt", "We leave on Monday.")
	if !strings.HasPrefix(url, "https://"+siteName+"/") {
		t.Fatalf("the laptop made the link %s", url)
	}
	w.browser(friend.namespace, ca.root).download(url, "plan.txt", "We leave on Monday.")
}

func TestReachThroughForwardedPort(t *testing.T) {
	t.Parallel()
	for _, hairpin := range []bool{true, false} {
		t.Run(fmt.Sprint("hairpin=", hairpin), func(t *testing.T) {
			w := newTwoHomes(t)
			ca := w.startAuthority(usualLifetime)
			w.setName(siteName, w.home.address)
			w.home.forward(w.nas, hairpin)
			w.start(w.nas)
			w.command(w.nas, ca.publicOn(siteName)...)

			w.join(w.laptop, w.nas)
			w.checkSync("as a member", w.nas, w.laptop)
			friend := w.household("friend").add("friend")
			w.addGuest(friend, w.laptop)
			w.checkSync("as the laptop's guest", w.laptop, friend)

			url := w.linkTo(w.nas, "plan.txt", "We leave on Monday.")
			w.browser(friend.namespace, ca.root).download(url, "plan.txt", "We leave on Monday.")
			if !hairpin {
				return
			}
			w.waitPage(w.webClient(w.nas.namespace, ca.root), url)
			// This shows that the browser opened the link because it trusted the certificate.
			err := chromedp.Do(w.browser(friend.namespace).ctx, chromedp.Navigate(url))
			if !strings.Contains(fmt.Sprint(err), "ERR_CERT_AUTHORITY_INVALID") {
				t.Errorf("a browser without Pebble's root: got %v", err)
			}
		})
	}
}

// Pebble reuses no authorization, so each renewal is validated through the relay.
func TestReachRenewsCertificate(t *testing.T) {
	w := newTwoHomes(t)
	ca := w.startAuthority(45 * time.Second)
	w.pair(w.relay.serve())
	w.relay.publish(w.nas, ca)
	url := w.linkTo(w.nas, "plan.txt", "Monday")
	client := w.webClient(w.laptop.namespace, ca.root)

	var latest *x509.Certificate
	for _, what := range []string{"a certificate", "its renewal", "another renewal"} {
		must(t, harness.Until(w.ctx, what, func() error {
			response, err := client.Get(url)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			served := response.TLS.PeerCertificates[0]
			if response.StatusCode != http.StatusOK || served.Equal(latest) {
				return fmt.Errorf("%s with the certificate that ends at %s", response.Status, served.NotAfter)
			}
			latest = served
			return nil
		}))
	}
}

func TestReachAfterInterruptions(t *testing.T) {
	w := newTwoHomes(t)
	ca := w.startAuthority(usualLifetime)
	w.pair(w.relay.serve())
	w.relay.publish(w.nas, ca)
	friend := w.household("friend").add("friend")
	w.addGuest(friend, w.nas)
	url := w.linkTo(w.nas, "plan.txt", "Monday")
	check := func(when string) {
		t.Helper()
		start := time.Now()
		w.checkSync(when, w.nas, w.laptop)
		w.checkSync(when, w.nas, friend)
		w.waitPage(w.webClient(friend.namespace, ca.root), url)
		t.Logf("%s: the link opened after %.1f s", when, time.Since(start).Seconds())
	}

	w.relay.stop()
	w.relay.serve()
	check("after the relay restarted")

	must(t, w.nas.Stop(w.ctx))
	must(t, w.nas.Start(w.ctx))
	check("after the machine restarted")

	// The machine cannot see this change. Its connections just stop working.
	w.setAddress(w.home.router, 50)
	check("after the router got a new address")

	w.setName(siteName)
	if report := lockstep(t, w.ctx, w.nas.Node, 5, "doctor").Stdout; !strings.Contains(report, "has no address") {
		t.Errorf("doctor misses that the name is gone:\n%s", report)
	}

	// Both machines have the same private address, so the laptop also reaches itself.
	must(t, w.nas.Stop(w.ctx))
	waitCause := func(want string) {
		eventually(t, w.ctx, want, func() bool {
			for _, m := range w.status(w.laptop).Cluster.Nodes {
				if m.Name == w.nas.Name {
					return strings.Contains(render.Message(m.Connection.Cause), want)
				}
			}
			return false
		})
	}
	waitCause("neither directly nor through the relay")
	w.relay.stop()
	waitCause("its address is this machine's own")
}

func TestReachWarnsOfLinksThatAreCutOff(t *testing.T) {
	w := newTwoHomes(t)
	ca := w.startAuthority(usualLifetime)
	w.pair(w.relay.serve())
	w.relay.publish(w.nas, ca)
	w.linkTo(w.nas, "plan.txt", "Monday")
	check := func(want bool) {
		t.Helper()
		for _, h := range []netHost{w.nas, w.laptop} {
			out := w.command(h, "share", "link", w.status(h).Folders[0].Name, "--json")
			if strings.Contains(out, string(reason.SiteCutOff.Code())) != want {
				t.Errorf("cut off is %v, but %s prints %s", want, h.Name, out)
			}
		}
	}
	check(false)
	w.command(w.relay.netHost, "relay", "web", "off")
	eventually(t, w.ctx, "the site to notice", func() bool { return !w.status(w.nas).Node.Relay.Web })
	check(true)
}

func TestReachDirectlyAtHome(t *testing.T) {
	w := newTwoHomes(t)
	w.pair(w.relay.serve())

	w.home.welcome(w.laptop)
	w.waitRoute(w.laptop, w.nas, nil)
	w.waitRoute(w.nas, w.laptop, nil)
	w.run(w.home.router, "nft", `table ip offline { chain forwarded {
		type filter hook forward priority filter; policy drop
	}; }`)
	w.checkSync("at home, without the internet", w.nas, w.laptop)
	w.run(w.home.router, "nft", "delete table ip offline")

	w.away.welcome(w.laptop)
	w.checkSync("away again", w.nas, w.laptop)
	w.waitRoute(w.laptop, w.nas, w.relay)

	// Here the relayed connection stays alive, so the direct one has to replace it.
	w.cable(w.nas.namespace, "wlan0", w.laptop.namespace, "wlan0")
	w.ip(w.nas.namespace, "addr add 10.88.0.1/24 dev wlan0")
	w.ip(w.laptop.namespace, "addr add 10.88.0.2/24 dev wlan0")
	eventually(t, w.ctx, "content to take the direct route", func() bool {
		w.checkSync("with both routes", w.nas, w.laptop)
		return min(w.received(w.nas, "wlan0"), w.received(w.laptop, "wlan0")) > syncSize
	})
}

// The new secret can reach the other machine only through the relay, which no longer registers either of them.
func TestReachAfterRotation(t *testing.T) {
	w := newTwoHomes(t)
	token := w.relay.serve()
	w.pair(token)
	thief := w.household("thief").add("thief")
	w.create(thief, "init")

	// The laptop cannot change the cluster's settings without the other machine.
	for _, told := range []netHost{w.nas, w.laptop} {
		old := token
		match := relayUseLine.FindStringSubmatch(w.command(w.relay.netHost, "relay", "rotate"))
		if match == nil {
			t.Fatal("relay rotate printed no token")
		}
		token = match[1]
		w.relay.stop() // so that no earlier connection carries the secret
		w.relay.serve()
		w.command(told, "relay", "use", token)
		w.checkSync("after "+told.Name+" got the new token", w.nas, w.laptop)
		eventually(t, w.ctx, "both machines to register", func() bool {
			return w.status(w.nas).Node.Relay.Registered && w.status(w.laptop).Node.Relay.Registered
		})

		result, err := thief.Run(w.ctx, "relay", "use", old)
		must(t, err)
		if result.Code == 0 {
			t.Errorf("the old token still works: %s", result.Stdout)
		}
	}
}

func TestReachThroughReverseProxy(t *testing.T) {
	w := newInternetWithDNS(t)
	requirePrograms(t, "nginx")
	ns, address := w.attachPublic("nas")
	nas := w.machine("nas", ns)
	w.start(nas)
	w.command(nas, "public", "on", address, "--proxy", "localhost")

	howTo, err := os.ReadFile("../../../docs/how-to/anywhere.md")
	must(t, err)
	location := regexp.MustCompile(`(?s)location / \{.*?\}`).Find(howTo)
	certificate, key := w.selfSigned(address)
	config := w.file("nginx.conf", fmt.Sprintf(`daemon off; master_process off; pid nginx.pid; events {}
		http {
			access_log off;
			client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp;
			uwsgi_temp_path tmp; scgi_temp_path tmp;
			server { listen 443 ssl; ssl_certificate %s; ssl_certificate_key %s; %s }
		}`, certificate, key, location))
	w.background(nas.LogPath(), append(inNamespace(ns), "nginx", "-e", "stderr", "-p", w.dir, "-c", config)...)

	client := w.webClient(w.services, certificate)
	if page := w.waitPage(client, w.linkTo(nas, "plan.txt", "Monday")); !strings.Contains(page, "Monday") {
		t.Errorf("the link shows %s", page)
	}

	login, err := api.OpShareAdd.Call(w.ctx, nas.Client(), api.ShareAddRequest{
		Folder: folderName, Name: "phone", WebDAV: true, Write: true,
	})
	must(t, err)
	photo := string(randomBytes(1, 3<<20)) // more than nginx accepts by default
	send := func(method, body string) {
		request, err := http.NewRequestWithContext(w.ctx, method, login.URL+"new.jpg", strings.NewReader(body))
		must(t, err)
		request.SetBasicAuth("phone", login.Password)
		request.Header.Set("Destination", login.URL+"moved.jpg")
		response, err := client.Do(request)
		must(t, err)
		defer response.Body.Close()
		if response.StatusCode != http.StatusCreated {
			t.Fatalf("%s: got %s", method, response.Status)
		}
	}
	send(http.MethodPut, photo)
	send("MOVE", "")
	waitContent(t, w.ctx, treePath(nas.Node, "moved.jpg"), photo)
}
