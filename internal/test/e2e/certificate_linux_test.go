package e2e

import (
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

const certifiedName = "nas.example.org"

// certifiedMachine is a machine at home that has run `public on`.
type certifiedMachine struct {
	*internet
	ca   *authority
	home *household
	nas  netHost
}

func newCertifiedMachine(t *testing.T, lifetime time.Duration) certifiedMachine {
	w := newInternetWithDNS(t)
	m := certifiedMachine{internet: w, ca: w.startAuthority(lifetime), home: w.household("home")}
	m.nas = m.home.add("nas")
	m.home.forward(m.nas, true)
	w.setName(certifiedName, m.home.address)
	w.create(m.nas, "init")
	args := m.ca.publicOn("https://NAS.example.org/")
	unagreed := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "--agree-tos" })
	if text := lockstep(t, w.ctx, m.nas.Node, 2, unagreed...).Stderr; !strings.Contains(text, "data:text/plain") {
		t.Errorf("the URL of the terms is missing: %s", text)
	}
	lockstep(t, w.ctx, m.nas.Node, 0, args...)
	return m
}

func (m certifiedMachine) site() api.PublicStatus {
	site, err := api.OpPublicStatus.Call(m.ctx, m.nas.Client(), api.PublicStatusRequest{})
	must(m.t, err)
	return site
}

// waitTrusted waits until a visitor from outside accepts the certificate for host.
func (m certifiedMachine) waitTrusted(host string) {
	client := m.webClient(m.services, m.ca.root)
	must(m.t, harness.Until(m.ctx, host, func() error {
		response, err := client.Head("https://" + host)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}))
}

func TestCertificateOutlastsFailuresAndRestarts(t *testing.T) {
	m := newCertifiedMachine(t, time.Hour)
	first := m.site()
	if !strings.Contains(first.CAA, "; accounturi=https://"+servicesAddress) {
		t.Errorf("the CAA record is %q", first.CAA)
	}
	m.setName("other.example.org", servicesAddress)
	lockstep(t, m.ctx, m.nas.Node, 1, m.ca.publicOn("other.example.org")...)
	m.waitTrusted(certifiedName)
	must(t, m.nas.Kill())
	must(t, m.nas.Start(m.ctx))
	m.waitTrusted(certifiedName)
	if text := lockstep(t, m.ctx, m.nas.Node, 0, "status", "--json").Stdout; !strings.Contains(text, ".org:443") {
		t.Errorf("the name is not among the machine's addresses: %s", text)
	}
	lockstep(t, m.ctx, m.nas.Node, 0, "public", "off")
	lockstep(t, m.ctx, m.nas.Node, 0, "public", "on", certifiedName)
	if m.site().Fingerprint != first.Fingerprint {
		t.Error("a certificate was wasted")
	}

	lockstep(t, m.ctx, m.nas.Node, 2, m.ca.publicOn(m.home.address)...)
	lockstep(t, m.ctx, m.nas.Node, 0, m.ca.publicOn(m.home.address, "--fixed-address")...)
	m.waitTrusted(m.home.address)
}

func TestCertificateIsValidatedDuringAFlood(t *testing.T) {
	m := newCertifiedMachine(t, time.Hour)
	strangers, _ := m.attachPublic("flood")
	var flood sync.WaitGroup
	var over atomic.Bool
	defer flood.Wait()
	defer over.Store(true)
	for range 400 { // more than an entrance holds
		flood.Go(func() {
			for ; !over.Load(); time.Sleep(200 * time.Millisecond) {
				if c, err := m.dial(m.ctx, strangers, certifiedName+":443"); err == nil {
					tls.Client(c, &tls.Config{ServerName: certifiedName}).HandshakeContext(m.ctx)
					c.Close()
				}
			}
		})
	}
	m.waitTrusted(certifiedName)
	m.setName("other.example.org", m.home.address)
	first := m.site()
	lockstep(t, m.ctx, m.nas.Node, 0, m.ca.publicOn("other.example.org")...)
	if caa := m.site().CAA; !strings.HasSuffix(caa, strings.TrimPrefix(first.CAA, certifiedName)) {
		t.Errorf("the account has changed from %q to %q", first.CAA, caa)
	}
}

func TestCertificateRenewalFailsAndRecovers(t *testing.T) {
	m := newCertifiedMachine(t, 20*time.Second)
	m.setName(certifiedName, servicesAddress)
	must(t, harness.Until(m.ctx, "a failed renewal", func() error {
		if site := m.site(); site.Problem == nil || strings.Contains(render.Message(site.Problem), "it is being renewed") {
			return errors.New(site.Message)
		}
		return nil
	}))
	t.Log(lockstep(t, m.ctx, m.nas.Node, 0, "public", "status").Stdout)
	m.setName(certifiedName, m.home.address)
	must(t, harness.Until(m.ctx, "a renewal", func() error {
		if site := m.site(); site.Problem != nil {
			return errors.New(site.Message)
		}
		return nil
	}))
	m.waitTrusted(certifiedName)
}
