package e2e

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

// Every process in these tests runs in a namespace of a testNetwork, so no request reaches a real router.

// homeRouter is miniupnpd on the router of a host behind NAT.
type homeRouter struct {
	w         *testNetwork
	namespace string
	protocol  string // the only one that it speaks
	settings  string // more lines for miniupnpd.conf
	process   *exec.Cmd
}

// newInternet returns a network whose switch has public addresses.
func newInternet(t *testing.T) *testNetwork {
	t.Helper()
	w := newTestNetwork(t)
	requirePrograms(t, "miniupnpd")
	w.public = true
	return w
}

// hostAtHome adds a machine with port_mapping, behind a router that has not started miniupnpd yet.
func (w *testNetwork) hostAtHome(name, protocol string) (netHost, *homeRouter) {
	w.settings = "port_mapping = true"
	h := w.hostBehindNAT(name)
	w.settings = ""
	r := &homeRouter{w: w, namespace: w.prefix + "r-" + name, protocol: protocol}
	w.t.Cleanup(r.stop)
	return h, r
}

// start runs miniupnpd without any mappings, and waits until it listens.
func (r *homeRouter) start() {
	t := r.w.t
	r.w.run(r.namespace, "nft", `table inet filter {
		chain miniupnpd {}
		chain prerouting_miniupnpd {}
		chain postrouting_miniupnpd {}
		chain prerouting { type nat hook prerouting priority -100; jump prerouting_miniupnpd; }
	}`)
	enabled, port := "enable_upnp=yes\nenable_natpmp=no", ":076C " // 1900
	if r.protocol == api.ProtocolNATPMP {
		enabled, port = "enable_upnp=no\nenable_natpmp=yes", ":14E7 " // 5351
	}
	dir := t.TempDir()
	config := filepath.Join(dir, "miniupnpd.conf")
	must(t, os.WriteFile(config, fmt.Appendf(nil, `ext_ifname=eth0
listening_ip=lan
ipv6_disable=yes
secure_mode=yes
uuid=3d3cec3a-8cf0-11e0-98ee-001a6bd2d07b
minissdpdsocket=%s/none
%s
%s
`, dir, enabled, r.settings), 0o600))
	args := append(inNamespace(r.namespace), "miniupnpd", "-d", "-f", config, "-P", filepath.Join(dir, "pid"))
	r.process = exec.CommandContext(r.w.ctx, args[0], args[1:]...)
	r.process.Stderr = t.Output()
	must(t, r.process.Start())
	eventually(t, r.w.ctx, "miniupnpd to listen", func() bool { return strings.Contains(r.output("cat", "/proc/net/udp"), port) })
}

// stop kills miniupnpd and drops its mappings, as a power cut would.
func (r *homeRouter) stop() {
	if r.process == nil {
		return
	}
	_ = r.process.Process.Kill()
	_ = r.process.Wait()
	r.process = nil
	r.w.run(r.namespace, "nft", "delete table inet filter")
}

func (r *homeRouter) output(command ...string) string {
	command = append(inNamespace(r.namespace), command...)
	out, err := exec.Command(command[0], command[1:]...).Output()
	must(r.w.t, err)
	return string(out)
}

// forwards reports whether the router's kernel forwards a port to a local IP address.
func (r *homeRouter) forwards(ip string) bool {
	return strings.Contains(r.output("nft", "list chain inet filter prerouting_miniupnpd"), ip+":7417")
}

// waitMapping waits until the port mapping of h has one of the given causes.
func (w *testNetwork) waitMapping(h netHost, causes ...reason.Code) (mapping *api.PortMapping) {
	w.t.Helper()
	must(w.t, harness.Until(w.ctx, fmt.Sprint(causes), func() error {
		st, err := api.OpStatus.Call(w.ctx, h.Client(), api.StatusRequest{})
		must(w.t, err)
		mapping = st.Node.PortMapping
		if !slices.Contains(causes, mapping.Cause.Code) {
			return fmt.Errorf("the mapping is %+v", mapping)
		}
		return nil
	}))
	return mapping
}

// knows reports whether the observer has an address for any member.
func (w *testNetwork) knows(observer netHost, address string) bool {
	st, err := api.OpStatus.Call(w.ctx, observer.Client(), api.StatusRequest{})
	must(w.t, err)
	for _, m := range st.Cluster.Nodes {
		if slices.Contains(m.Addresses, address) {
			return true
		}
	}
	return false
}

// checkSays runs a command that must succeed and print text, however it is wrapped.
func (w *testNetwork) checkSays(h netHost, command, text string) {
	w.t.Helper()
	r := lockstep(w.t, w.ctx, h.Node, 0, command)
	if !strings.Contains(strings.Join(strings.Fields(r.Stdout+r.Stderr), " "), text) {
		w.t.Errorf("%s does not say %q:\n%s%s", command, text, r.Stdout, r.Stderr)
	}
}

func forEachProtocol(t *testing.T, test func(t *testing.T, protocol string)) {
	t.Parallel()
	for _, protocol := range []string{api.ProtocolUPnP, api.ProtocolNATPMP} {
		t.Run(protocol, func(t *testing.T) { test(t, protocol) })
	}
}

// Both machines are behind NAT, so the mapped port is the only way between them.
func TestPortMapping(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		w := newInternet(t)
		nas, router := w.hostAtHome("nas", protocol)
		laptop := w.hostBehindNAT("laptop")
		router.start()
		w.start(nas)
		mapping := w.waitMapping(nas, reason.PortMapped.Code())
		w.join(laptop, nas)
		w.checkSync("after joining", nas, laptop)
		if mapping.Protocol != protocol || !strings.HasPrefix(mapping.Address, "11.77.0.10:") {
			t.Errorf("got %+v", mapping)
		}
		w.checkSays(nas, "status", "the router forwards "+mapping.Address)
		w.checkSays(nas, "doctor", "ok router: the router forwards "+mapping.Address)
		if r := lockstep(t, w.ctx, laptop.Node, 0, "invite"); strings.Contains(r.Stderr, "port_mapping") {
			t.Errorf("needless advice: %s", r.Stderr)
		}

		must(t, nas.Stop(w.ctx))
		if router.forwards("192.168.1.2") {
			t.Error("the mapping outlived a clean stop")
		}
		must(t, nas.Start(w.ctx))
		w.checkSync("after a restart", nas, laptop)

		router.stop()
		lockstep(t, w.ctx, nas.Node, 0, "doctor") // makes the daemon ask now
		if got := w.waitMapping(nas, reason.RouterSilent.Code()); got.Address != mapping.Address {
			t.Errorf("the address did not outlast the router's restart: %+v", got)
		}
		w.checkSays(nas, "doctor", "no router answers")
		router.start()
		w.waitMapping(nas, reason.PortMapped.Code())
		must(t, laptop.Stop(w.ctx)) // its connection may have survived
		must(t, laptop.Start(w.ctx))
		w.checkSync("after the router restarted", nas, laptop)
	})
}

// Nothing tells the daemon that the router has restarted. It takes two minutes to find out.
func TestPortMappingIsRenewed(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		w := newInternet(t)
		nas, router := w.hostAtHome("nas", protocol)
		router.start()
		w.create(nas, "init")
		w.waitMapping(nas, reason.PortMapped.Code())
		router.stop()
		router.start()
		for !router.forwards("192.168.1.2") {
			must(t, ctxutil.Sleep(w.ctx, time.Second))
		}
	})
}

func TestPortMappingFollowsTheNetwork(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		w := newInternet(t)
		nas, router := w.hostAtHome("nas", protocol)
		server := w.host("server")
		router.start()
		w.start(server, nas)
		first := w.waitMapping(nas, reason.PortMapped.Code()).Address
		eventually(t, w.ctx, "the address to be announced", func() bool { return w.knows(server, first) })

		w.ip(nas.namespace, "addr flush dev eth0 scope global")
		w.ip(nas.namespace, "addr add 192.168.1.3/24 dev eth0")
		w.ip(nas.namespace, "route replace default via 192.168.1.1")
		eventually(t, w.ctx, "a mapping to the new address", func() bool { return router.forwards("192.168.1.3") })
		var second string
		eventually(t, w.ctx, "the new address to be announced", func() bool {
			second = w.waitMapping(nas, reason.PortMapped.Code()).Address
			return w.knows(server, second)
		})

		router.stop()
		w.ip(router.namespace, "addr add 192.168.2.1/24 dev lan")
		w.ip(nas.namespace, "addr flush dev eth0 scope global")
		w.ip(nas.namespace, "addr add 192.168.2.2/24 dev eth0")
		w.ip(nas.namespace, "route replace default via 192.168.2.1")
		eventually(t, w.ctx, "the addresses to be withdrawn", func() bool { return !w.knows(server, first) && !w.knows(server, second) })
	})
}

func TestPortMappingAvoidsATakenPort(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		w := newInternet(t)
		nas, router := w.hostAtHome("nas", protocol)
		router.start()
		w.create(nas, "init")
		usual := netip.MustParseAddrPort(w.waitMapping(nas, reason.PortMapped.Code()).Address)
		must(t, nas.Stop(w.ctx))

		router.stop()
		leases := filepath.Join(t.TempDir(), "leases")
		must(t, os.WriteFile(leases, fmt.Appendf(nil, "TCP:%d:192.168.1.99:7417:0:console\n", usual.Port()), 0o600))
		router.settings = "lease_file=" + leases
		router.start()
		eventually(t, w.ctx, "the other device's mapping", func() bool { return router.forwards("192.168.1.99") })
		must(t, nas.Start(w.ctx))
		if got := w.waitMapping(nas, reason.PortMapped.Code()); got.Address == usual.String() {
			t.Errorf("mapped the taken port: %+v", got)
		}
		if !router.forwards("192.168.1.2") {
			t.Error("no port is forwarded")
		}
		must(t, nas.Stop(w.ctx))
		if !router.forwards("192.168.1.99") {
			t.Error("the other device lost its mapping")
		}
	})
}

func TestPortMappingBehindCarrierNAT(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		w := newInternet(t)
		nas, router := w.hostAtHome("nas", protocol)
		w.ip(router.namespace, "addr flush dev eth0 scope global")
		w.ip(router.namespace, "addr add 100.64.7.7/10 dev eth0")
		router.start()
		w.create(nas, "init")
		// Depending on the protocol and its version, miniupnpd reports such an address or none.
		if got := w.waitMapping(nas, reason.CarrierNAT.Code(), reason.RouterNotPublic.Code()); got.Address != "" || router.forwards("192.168.1.2") {
			t.Errorf("a useless port was mapped: %+v", got)
		}
		w.checkSays(nas, "doctor", "carrier-grade NAT")
		w.checkSays(nas, "invite", "carrier-grade NAT")
	})
}

func TestPortMappingIsOnlySuggested(t *testing.T) {
	w := newInternet(t)
	nas, router := w.hostAtHome("nas", api.ProtocolUPnP)
	must(t, os.WriteFile(filepath.Join(nas.Home, "config.toml"), nil, 0o600))
	router.start()
	w.create(nas, "init")
	w.checkSays(nas, "doctor", "port_mapping true")
	w.checkSays(nas, "invite", "port_mapping true")
	if router.forwards("192.168.1.2") {
		t.Error("a port was mapped by default")
	}
}
