package e2e

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/home"
	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// Run these tests with -v to see how long syncing takes to resume.

func TestNetworkNAT(t *testing.T) {
	w := newTestNetwork(t)
	server, a, b := w.host("server"), w.hostBehindNAT("laptop1"), w.hostBehindNAT("laptop2")
	w.start(server, a, b)
	w.checkSync("behind two NATs", a, b)
	must(t, server.Stop(w.ctx))
	must(t, server.Start(w.ctx))
	w.checkSync("after the server restarted", a, b)
}

// The server has no folders, so all content must be relayed until the laptops share a network.
func TestNetworkRelay(t *testing.T) {
	w := newTestNetwork(t)
	server, a, b := w.host("server"), w.hostBehindNAT("laptop1"), w.hostBehindNAT("laptop2")
	w.create(server, "init")
	w.join(a, server)
	w.join(b, a) // b cannot reach its inviter
	w.checkSync("through the relay", a, b)

	lockstep(t, w.ctx, server.Node, 0, "machine", "set", server.Name, "vote=never")
	eventually(t, w.ctx, "a laptop to lead", func() bool { return waitLeader(t, w.ctx, w.cluster) != server.Node })
	w.checkSync("with the leader behind NAT", a, b)

	w.cable(a.namespace, "wlan0", b.namespace, "wlan0")
	w.ip(a.namespace, "addr add 10.88.0.1/24 dev wlan0")
	w.ip(b.namespace, "addr add 10.88.0.2/24 dev wlan0")
	eventually(t, w.ctx, "content to take the direct route", func() bool {
		w.checkSync("on the same network", a, b)
		return min(w.received(a, "wlan0"), w.received(b, "wlan0")) > syncSize
	})
	w.ip(a.namespace, "link del wlan0")
	w.checkSync("apart again", a, b)
}

// move gives the hosts new addresses, with host numbers starting at first.
func (w *testNetwork) move(first int, stopped bool, hosts ...netHost) {
	w.t.Helper()
	for _, h := range hosts {
		if stopped {
			must(w.t, h.Stop(w.ctx))
		}
		w.ip(h.namespace, "addr flush dev eth0 scope global") // so that no host can reach another's old address
	}
	for i, h := range hosts {
		w.setAddress(h.namespace, first+i)
		if stopped {
			must(w.t, h.Start(w.ctx))
		}
	}
}

// Without mDNS, a node that moves tells the others. If all move, the user has to give one address.
func TestNetworkWithoutMDNS(t *testing.T) {
	w := newTestNetwork(t)
	w.settings = "mdns = false"
	a, b, stranger := w.host("desktop"), w.host("laptop"), w.stranger()
	w.start(a, b)
	for i, stopped := range []bool{false, true} {
		for j, h := range []netHost{b, a} {
			w.move(50+2*i+j, stopped, h)
			w.checkSync(fmt.Sprintf("%s moved (stopped: %v)", h.Name, stopped), a, b)
		}
	}
	w.move(60, true, a, b)
	lockstep(t, w.ctx, b.Node, 0, "machine", "set", a.Name, "address=10.77.0.60:7417")
	w.checkSync("both moved, and the address was set", a, b)

	must(t, stranger.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
	if _, from, err := stranger.ReadFrom(make([]byte, 1500)); err == nil {
		t.Errorf("%s sent an mDNS packet", from)
	}
}

func TestNetworkAllAddressesChange(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"three voters", "IPv6 only", "firewall and no router"} {
		t.Run(kind, func(t *testing.T) {
			w := newTestNetwork(t)
			w.ipv6, w.noRouter = kind == "IPv6 only", kind == "firewall and no router"
			if _, err := os.Stat("/proc/net/if_inet6"); w.ipv6 && err != nil {
				t.Skip("the kernel does not support IPv6")
			}
			hosts := []netHost{w.host("desktop"), w.host("laptop")}
			if kind == "three voters" {
				hosts = append(hosts, w.host("nas"))
			}
			if w.noRouter {
				w.firewall(hosts[1].namespace)
			}
			w.start(hosts[0], hosts[1:]...)
			w.move(50, false, hosts...)
			w.checkSync("all moved while running", hosts[0], hosts[1])
			w.move(60, true, hosts...)
			w.checkSync("all moved while stopped", hosts[0], hosts[1])
		})
	}
}

// The laptop that wakes is behind and cannot be elected, and there is no leader to learn its address.
func TestNetworkWakeWithoutQuorum(t *testing.T) {
	w := newTestNetwork(t)
	desktop, a, b := w.host("desktop"), w.host("laptop1"), w.host("laptop2")
	w.start(desktop, a, b)
	w.sleep(a)
	w.checkSync("one laptop sleeps", desktop, b)
	w.sleep(b)
	w.waitOffline(desktop, b)
	w.setAddress(a.namespace, 50)
	w.wake(a)
	w.checkSync("awake at a new address", desktop, a)
	w.wake(b)
	w.checkSync("awake at the same address", desktop, b)
}

func TestNetworkSleepingVoters(t *testing.T) {
	testutil.SkipUnlessLong(t)
	w := newTestNetwork(t)
	desktop, a, b, nas := w.host("desktop"), w.host("laptop1"), w.host("laptop2"), w.host("nas")
	w.start(desktop, a, b, nas)
	w.sleep(a)
	w.checkSync("one laptop sleeps", desktop, nas)
	eventually(t, w.ctx, "the sleeping laptop to lose its vote", func() bool {
		st, err := api.OpStatus.Call(w.ctx, nas.Client(), api.StatusRequest{})
		must(t, err)
		for _, m := range st.Cluster.Nodes {
			if (m.Role == "voter") == (m.Name == a.Name) {
				return false
			}
		}
		return true
	})
	w.sleep(b)
	w.checkSync("both laptops sleep", desktop, nas)
	w.wake(a)
	w.wake(b)
	w.checkSync("both are awake", a, nas)
}

func TestNetworkShutdownInTurn(t *testing.T) {
	testutil.SkipUnlessLong(t)
	w := newTestNetwork(t)
	desktop, a, b := w.host("desktop"), w.host("laptop1"), w.host("laptop2")
	w.start(desktop, a, b)
	for _, h := range []netHost{a, b} {
		must(t, h.Stop(w.ctx))
		w.waitOffline(desktop, h)
	}
	must(t, desktop.Stop(w.ctx))
	must(t, a.Start(w.ctx))
	must(t, b.Start(w.ctx))
	w.checkSync("the first two started again", a, b)
}

// A stranger replays, corrupts and truncates the members' queries while they depend on mDNS.
func TestNetworkForgedDiscovery(t *testing.T) {
	w := newTestNetwork(t)
	a, b, stranger := w.host("desktop"), w.host("laptop"), w.stranger()
	w.start(a, b)
	w.move(50, true, a, b) // so that there is certainly a query to capture

	var wg sync.WaitGroup
	defer wg.Wait()
	defer stranger.Close()
	wg.Go(func() {
		for {
			packet := make([]byte, 1500)
			n, from, err := stranger.ReadFromUDP(packet)
			if err != nil {
				return
			}
			if bytes.Contains(packet, []byte(a.Name)) || bytes.Contains(packet, []byte(b.Name)) {
				t.Errorf("a packet reveals a name: %q", packet[:n])
			}
			if from.Port != mdnsGroup.Port { // a query rather than an answer
				wg.Go(func() { floodVariations(stranger, packet[:n], from) })
			}
		}
	})
	w.checkSync("during the flood", a, b)
	w.move(60, false, a, b)
	w.checkSync("both moved during the flood", a, b)
}

// floodVariations sends variations of a query to the mDNS group and to its sender until c is closed.
func floodVariations(c *net.UDPConn, query []byte, sender *net.UDPAddr) {
	for i := 0; ; i++ {
		corrupt := slices.Clone(query)
		corrupt[rand.IntN(len(corrupt))] = byte(rand.Uint32())
		for _, packet := range [][]byte{query, corrupt, query[:rand.IntN(len(query))]} {
			if _, err := c.WriteToUDP(packet, mdnsGroup); err != nil {
				return
			}
			if i < 10 { // more would fill the socket's buffer if the sender has moved
				c.WriteToUDP(packet, sender)
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func TestNetworkAnnouncedAddresses(t *testing.T) {
	w := newTestNetwork(t)
	h := w.host("laptop")
	w.create(h, "init")
	want := []string{"10.77.0.10:7417", "10.8.0.2:7417"}
	w.cable(h.namespace, "docker0", h.namespace, "vpn0")
	w.ip(h.namespace, "addr add 172.17.0.1/16 dev docker0")
	w.ip(h.namespace, "addr add 10.8.0.2/24 dev vpn0")
	if _, err := os.Stat("/proc/net/if_inet6"); err == nil {
		w.run(h.namespace, "sh", "-c", "cd /proc/sys/net/ipv6/conf/eth0 && echo 2 > use_tempaddr && echo 0 > accept_dad")
		w.ip(h.namespace, "addr add 2001:db8::5/64 dev eth0 mngtmpaddr")
		want = slices.Insert(want, 1, "[2001:db8::5]:7417")
	}
	identity, err := transport.LoadIdentity(home.Dir(h.Home).IdentityDir())
	must(t, err)
	must(t, harness.Until(w.ctx, fmt.Sprint(want), func() error {
		book, err := addrbook.Open(home.Dir(h.Home).AddressBookFile())
		if got := book.Lookup(identity.ID()); !slices.Equal(got, want) {
			return fmt.Errorf("announced %v, %v", got, err)
		}
		return nil
	}))
}

// Three nodes on one machine compete for the default port.
func TestNetworkDefaultPort(t *testing.T) {
	w := newTestNetwork(t)
	a := w.host("first")
	b, c := w.newHost("second", a.namespace), w.newHost("third", a.namespace)
	listen := func(h netHost, wantDefault bool) string {
		t.Helper()
		st, err := api.OpStatus.Call(w.ctx, h.Client(), api.StatusRequest{})
		must(t, err)
		if strings.HasSuffix(st.Node.Listen, ":7417") != wantDefault {
			t.Errorf("%s listens on %s", h.Name, st.Node.Listen)
		}
		return st.Node.Listen
	}
	w.start(a, b)
	listen(a, true)
	listen(b, false)

	must(t, a.Stop(w.ctx))
	w.create(c, "init")
	must(t, a.Start(w.ctx))
	moved := listen(a, false)
	w.checkSync("on another port", a, b)
	must(t, a.Stop(w.ctx))
	must(t, a.Start(w.ctx))
	if got := listen(a, false); got != moved {
		t.Errorf("moved from %s to %s at a restart", moved, got)
	}
}
