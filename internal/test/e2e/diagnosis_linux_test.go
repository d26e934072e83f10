package e2e

import (
	"crypto/tls"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

const (
	homeSiteName  = "home.example.org"
	forwardAdvice = "forward external TCP port 443 to 192.168.1.2, port 7417"
)

// homeSite is a machine at home whose name is right, behind a router that has not started miniupnpd yet.
type homeSite struct {
	*internet
	ca     *authority
	home   *household
	router *homeRouter
	nas    netHost
}

func newHomeSite(t *testing.T, protocol, settings string) *homeSite {
	w := newInternetWithDNS(t)
	requirePrograms(t, "miniupnpd")
	w.settings = settings
	s := &homeSite{internet: w, ca: w.startAuthority(time.Hour), home: w.household("home")}
	s.nas = s.home.add("nas")
	s.router = &homeRouter{w: w.testNetwork, namespace: s.home.router, protocol: protocol}
	t.Cleanup(s.router.stop)
	w.setName(homeSiteName, s.home.address)
	w.create(s.nas, "init")
	return s
}

// fails checks that `public on` fails with all of the phrases.
func (s *homeSite) fails(phrases ...string) {
	s.t.Helper()
	r := lockstep(s.t, s.ctx, s.nas.Node, 1, s.ca.publicOn(homeSiteName)...)
	s.t.Log(r.Stderr)
	for _, phrase := range phrases {
		if !strings.Contains(strings.Join(strings.Fields(r.Stderr), " "), phrase) {
			s.t.Errorf("public on does not say %q", phrase)
		}
	}
}

// warns checks that a command succeeds with the given warning, which may be empty.
func (s *homeSite) warns(want reason.Code, args ...string) {
	s.t.Helper()
	status := api.PublicStatus{Warning: &reason.Reason{}}
	must(s.t, json.Unmarshal([]byte(lockstep(s.t, s.ctx, s.nas.Node, 0, append(args, "--json")...).Stdout), &status))
	if status.Warning.Code != want {
		s.t.Errorf("%s warns of %v, want %q", args[:2], status.Warning, want)
	}
}

func (s *homeSite) succeeds(warning reason.Code, flags ...string) {
	s.t.Helper()
	s.warns(warning, s.ca.publicOn(homeSiteName, flags...)...)
}

func (s *homeSite) rules() string {
	return s.router.output("nft", "list chain inet filter prerouting_miniupnpd")
}

// checkMapped checks which external ports miniupnpd forwards to the machine.
func (s *homeSite) checkMapped(ports ...string) {
	s.t.Helper()
	rules := s.rules()
	ok := strings.Count(rules, "192.168.1.2:7417") == len(ports)
	for _, port := range ports {
		ok = ok && strings.Contains(rules, "dport "+port+" ")
	}
	if !ok {
		s.t.Errorf("want mappings of %v, got %s", ports, rules)
	}
}

func (s *homeSite) syncPort() string {
	_, port, _ := strings.Cut(s.waitMapping(s.nas, reason.PortMapped.Code()).Address, ":")
	return port
}

func (s *homeSite) removeForward() { s.run(s.home.router, "nft", "delete table ip forwarded") }

func TestWebPortIsMapped(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		s := newHomeSite(t, protocol, "port_mapping = true")
		s.router.start()
		usual := s.syncPort()
		s.setName(homeSiteName)
		s.fails("has no address")
		s.checkMapped(usual)

		s.setName(homeSiteName, s.home.address)
		s.succeeds(reason.NoHairpin.Code())
		s.checkMapped(usual, "443")

		s.router.stop()
		s.router.start()
		lockstep(t, s.ctx, s.nas.Node, 0, "invite") // makes the daemon renew now
		eventually(t, s.ctx, "the renewal", func() bool { return strings.Contains(s.rules(), "dport 443 ") })

		s.warns("", "public", "off")
		s.checkMapped(usual)
	})
}

func TestWebPortIsRefused(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		s := newHomeSite(t, protocol, "port_mapping = true")
		s.router.settings = "deny 443 0.0.0.0/0 0-65535" // With NAT-PMP, it grants 444.
		s.router.start()
		usual := s.syncPort()
		s.fails("is closed", "the router refuses", forwardAdvice)
		s.checkMapped(usual)

		s.home.forward(s.nas, true)
		s.succeeds("")
		s.checkMapped(usual)
	})
}

func TestWebPortIsMappedOnRequest(t *testing.T) {
	s := newHomeSite(t, api.ProtocolNATPMP, "")
	s.router.start()
	s.fails("is closed", forwardAdvice, "--map-port")
	s.checkMapped()
	s.succeeds(reason.NoHairpin.Code(), "--map-port")
	s.checkMapped("443")

	must(t, s.nas.Stop(s.ctx))
	s.checkMapped()
	must(t, s.nas.Start(s.ctx))
	eventually(t, s.ctx, "the mapping to return", func() bool { return s.router.forwards("192.168.1.2") })

	s.warns("", "public", "off")
	s.checkMapped()
	s.succeeds(reason.ClosedInside.Code()) // with the certificate from before
	s.checkMapped()
}

func TestDiagnosisOfTheName(t *testing.T) {
	s := newHomeSite(t, api.ProtocolNATPMP, "")
	s.router.start()
	s.home.forward(s.nas, true)
	remedy := "A record to " + s.home.address
	s.setName(homeSiteName)
	s.fails("has no address", remedy)
	s.setName(homeSiteName, servicesAddress)
	s.fails("leads to "+servicesAddress, remedy)
	ordered := func() bool {
		log, err := os.ReadFile(filepath.Join(s.dir, "pebble.log"))
		must(t, err)
		return strings.Contains(string(log), "Added order")
	}
	if ordered() {
		t.Error("a validation was spent on a wrong name")
	}
	s.fails("leads to "+servicesAddress, remedy)
	if !ordered() {
		t.Error("the user cannot insist")
	}
	s.setName(homeSiteName, "192.168.1.2")
	s.fails("cannot be reached from the internet", remedy)
	s.setName(homeSiteName, s.home.address, "2001:db8::1")
	s.fails("IPv6 address 2001:db8::1", "delete the name's AAAA record")
	s.setName(homeSiteName, s.home.address)
	s.succeeds("")

	s.setAddress(s.home.router, 77)
	s.removeForward()
	s.warns(reason.NameElsewhere.Code(), "public", "status")
	s.home.address = "11.77.0.77"
	s.setName(homeSiteName, s.home.address)
	s.warns(reason.ClosedInside.Code(), "public", "status")
	s.home.forward(s.nas, true)
	s.warns("", "public", "status")
}

func TestDiagnosisBehindASilentRouter(t *testing.T) {
	s := newHomeSite(t, "", "")
	s.fails("a closed port, a wrong name or carrier-grade NAT", forwardAdvice)

	camera := s.home.add("camera")
	pair, err := tls.LoadX509KeyPair(s.selfSigned("192.168.1.3"))
	must(t, err)
	config := &tls.Config{Certificates: []tls.Certificate{pair}}
	go http.Serve(tls.NewListener(s.listen(camera.namespace, ":7417"), config), http.NotFoundHandler())
	s.home.forward(camera, false)
	s.fails("another device", forwardAdvice)

	s.removeForward()
	s.home.forward(s.nas, false)
	s.succeeds(reason.NoHairpin.Code())
	s.removeForward()
	s.home.forward(s.nas, true)
	s.warns("", "public", "status")
}

// Unlike miniupnpd, this router tells its address although that is not public.
func TestDiagnosisByTheRoutersAddress(t *testing.T) {
	t.Parallel()
	for address, phrases := range map[string][]string{
		"100.64.7.2":  {"carrier-grade NAT; the router has 100.64.7.2", "relay serve"},
		"192.168.0.2": {"double NAT", forwardAdvice, "to 192.168.0.2, port 443"},
	} {
		t.Run(address, func(t *testing.T) {
			s := newHomeSite(t, "", "")
			var c net.PacketConn
			must(t, within(s.home.router, func() (err error) {
				c, err = net.ListenPacket("udp4", "192.168.1.1:5351")
				return err
			}))
			defer c.Close()
			answer := append([]byte{0, 128, 0, 0, 0, 0, 0, 1}, net.ParseIP(address).To4()...) // RFC 6886, section 3.2
			go func() {
				for {
					_, from, err := c.ReadFrom(make([]byte, 16))
					if err != nil {
						return
					}
					c.WriteTo(answer, from)
				}
			}()
			s.fails(phrases...)
		})
	}
}

func TestDiagnosisBehindAnotherNAT(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		s := newHomeSite(t, protocol, "")
		outer, public := s.attachPublic("outer")
		s.setName(homeSiteName, public)
		s.ip(s.home.router, "link del eth0")
		s.cable(s.home.router, "eth0", outer, "inner")
		s.run(outer, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
		s.run(outer, "nft", `table ip nat { chain out { type nat hook postrouting priority srcnat; masquerade; }; }`)
		connect := func(subnet string) {
			s.router.stop()
			s.home.address = subnet + "2"
			s.ip(outer, "addr add %s1/24 dev inner", subnet)
			s.ip(s.home.router, "addr flush dev eth0 scope global")
			s.ip(s.home.router, "addr add %s/24 dev eth0", s.home.address)
			s.ip(s.home.router, "route replace default via %s1", subnet)
			s.router.start()
		}
		// Depending on the protocol and its version, miniupnpd reports such addresses or none.
		connect("100.64.7.")
		s.fails("carrier-grade NAT", "ask the provider", "relay serve")
		connect("192.168.0.")
		s.fails("behind another router", forwardAdvice)

		s.home.forward(s.nas, false)
		s.run(outer, "nft", `table ip nat { chain in {
			type nat hook prerouting priority dstnat; iifname "eth0" tcp dport 443 dnat to 192.168.0.2:443;
		}; }`)
		s.succeeds(reason.NoHairpin.Code())
	})
}
