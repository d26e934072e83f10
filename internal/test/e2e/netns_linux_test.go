package e2e

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// testNetworks numbers the test networks of this process.
var testNetworks atomic.Int32

// testNetwork is a switch with hosts and routers attached. Each is a network namespace with no link
// to the machine's own network, so nodes can use the default port and mDNS.
type testNetwork struct {
	t       *testing.T
	ctx     context.Context
	cluster *harness.Cluster
	prefix  string // of the namespace names
	bridge  string // namespace of the switch

	// Set these before adding hosts.
	ipv6     bool   // use IPv6 instead of IPv4
	public   bool   // use IPv4 addresses that miniupnpd takes for public ones
	noRouter bool   // add no default routes
	settings string // content of config.toml
}

// netHost is a machine on a testNetwork.
type netHost struct {
	*harness.Node
	namespace string
}

// newTestNetwork makes the test parallel and returns an empty network, or skips the test.
func newTestNetwork(t *testing.T) *testNetwork {
	t.Helper()
	testutil.SkipUnlessExtended(t)
	requirePrograms(t, "ip", "nft", "nsenter", "unshare")
	if err := exec.Command("unshare", "--net", "true").Run(); err != nil {
		t.Skipf("needs root to create network namespaces: %v", err)
	}
	t.Parallel()
	w := &testNetwork{
		t: t, ctx: testContext(t, 4*time.Minute), cluster: newCluster(t, func(o *harness.Options) { o.Direct = true }),
		prefix: fmt.Sprintf("lockstep-net%d-%d-", os.Getpid(), testNetworks.Add(1)),
	}
	w.bridge = w.addNamespace("switch")
	w.ip(w.bridge, "link add name br0 up type bridge")
	return w
}

func (w *testNetwork) addNamespace(name string) string {
	ns := w.prefix + name
	mustRun(w.t, "ip", "netns", "add", ns)
	w.t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", ns).Run() })
	w.ip(ns, "link set lo up")
	return ns
}

// run runs a command in a namespace.
func (w *testNetwork) run(ns string, command ...string) {
	w.t.Helper()
	command = append(inNamespace(ns), command...)
	mustRun(w.t, command[0], command[1:]...)
}

func (w *testNetwork) ip(ns, format string, args ...any) {
	w.t.Helper()
	w.run(ns, strings.Fields("ip "+fmt.Sprintf(format, args...))...)
}

// cable connects two namespaces with a new device in each.
func (w *testNetwork) cable(ns, device, peerNS, peerDevice string) {
	w.ip(ns, "link add name %s up type veth peer name %s netns %s", device, peerDevice, peerNS)
	w.ip(peerNS, "link set dev %s up", peerDevice)
}

// attach returns a new namespace with host number n, connected to the switch port called name.
func (w *testNetwork) attach(name string, n int) string {
	ns := w.addNamespace(name)
	w.cable(ns, "eth0", w.bridge, name)
	w.ip(w.bridge, "link set dev %s master br0", name)
	w.setAddress(ns, n)
	return ns
}

// setAddress gives a namespace on the switch the host number n, as a new DHCP lease would.
func (w *testNetwork) setAddress(ns string, n int) {
	subnet, bits := "10.77.0.", 24
	if w.public {
		subnet = "11.77.0."
	}
	if w.ipv6 {
		subnet, bits = "fd77::", 64
	}
	w.ip(ns, "addr flush dev eth0 scope global")
	w.ip(ns, "addr add %s%d/%d dev eth0", subnet, n, bits)
	if !w.noRouter {
		w.ip(ns, "route replace default via %s1", subnet)
	}
}

// firewall drops everything that arrives at eth0 except replies, forwarded ports and multicast DNS.
func (w *testNetwork) firewall(ns string) {
	w.run(ns, "nft", `table ip firewall { chain incoming {
		type filter hook prerouting priority filter
		ct status dnat accept
		iifname "eth0" ip daddr != 224.0.0.251 ct state new drop
	}; }`)
}

func (w *testNetwork) newHost(name, ns string) netHost {
	n, err := w.cluster.NewNode(name)
	must(w.t, err)
	n.Wrap = inNamespace(ns)
	must(w.t, os.Mkdir(n.Home, 0o700))
	must(w.t, os.WriteFile(filepath.Join(n.Home, "config.toml"), []byte(w.settings), 0o600))
	return netHost{n, ns}
}

// host adds a machine to the switch. Host numbers start at 10.
func (w *testNetwork) host(name string) netHost {
	ns := w.attach(name, 10+len(w.cluster.Nodes))
	must(w.t, harness.Until(w.ctx, "duplicate address detection", func() error {
		args := append(inNamespace(ns), "ip", "-6", "addr", "show", "scope", "global", "tentative")
		if out, err := exec.Command(args[0], args[1:]...).Output(); err != nil || len(out) > 0 {
			return fmt.Errorf("%s: %v", out, err)
		}
		return nil
	}))
	return w.newHost(name, ns)
}

// hostBehindNAT adds a machine with its own home router. All such machines have the same private address.
func (w *testNetwork) hostBehindNAT(name string) netHost {
	router, ns := w.attach("r-"+name, 10+len(w.cluster.Nodes)), w.addNamespace(name)
	w.cable(ns, "eth0", router, "lan")
	w.ip(ns, "addr add 192.168.1.2/24 dev eth0")
	w.ip(ns, "route add default via 192.168.1.1")
	w.masquerade(router)
	return w.newHost(name, ns)
}

// masquerade makes a namespace on the switch the NAT router of its device lan.
func (w *testNetwork) masquerade(router string) {
	w.ip(router, "addr add 192.168.1.1/24 dev lan")
	w.run(router, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
	w.run(router, "nft", `table ip nat { chain outgoing { type nat hook postrouting priority srcnat; oifname "eth0" masquerade; }; }`)
	w.firewall(router)
}

// create runs `machine init` or `machine join TOKEN` with the default addresses, and starts the daemon.
func (w *testNetwork) create(h netHost, args ...string) {
	w.t.Helper()
	program := cmp.Or(h.Binary, binary)
	w.run(h.namespace, slices.Concat([]string{program, "--home", h.Home, "machine"}, args, []string{"--name", h.Name})...)
	must(w.t, h.Start(w.ctx))
}

// join adds h to the inviter's cluster and to the test folder.
func (w *testNetwork) join(h, inviter netHost) {
	w.t.Helper()
	invite, err := api.OpInvite.Call(w.ctx, inviter.Client(), api.InviteRequest{Role: "auto", TTL: time.Hour})
	must(w.t, err)
	w.create(h, "join", invite.Token)
	w.share(h)
}

func (w *testNetwork) share(h netHost) {
	w.t.Helper()
	lockstep(w.t, w.ctx, h.Node, 0, "folder", "add", h.Tree, "--name", folderName)
}

// start makes the hosts a cluster that syncs the test folder.
func (w *testNetwork) start(first netHost, others ...netHost) {
	w.t.Helper()
	w.create(first, "init")
	w.share(first)
	for i, h := range others {
		w.join(h, first)
		if i == 1 {
			must(w.t, w.cluster.WaitVoters(w.ctx, 3))
		}
		w.checkSync("after joining", first, h)
	}
}

// sleep and wake imitate a laptop's lid.
func (w *testNetwork) sleep(h netHost) {
	must(w.t, unix.Kill(h.PID(), unix.SIGSTOP))
	w.ip(w.bridge, "link set dev %s down", h.Name)
}

func (w *testNetwork) wake(h netHost) {
	w.ip(w.bridge, "link set dev %s up", h.Name)
	must(w.t, unix.Kill(h.PID(), unix.SIGCONT))
}

// waitOffline waits until the observer reports that h is offline.
func (w *testNetwork) waitOffline(observer, h netHost) {
	w.t.Helper()
	eventually(w.t, w.ctx, h.Name+" to be offline", func() bool {
		st, err := api.OpStatus.Call(w.ctx, observer.Client(), api.StatusRequest{})
		must(w.t, err)
		for _, m := range st.Cluster.Nodes {
			if m.Name == h.Name {
				return !m.Online
			}
		}
		return false
	})
}

// syncSize is the size in bytes of checkSync's files. It is large enough to need a bulk connection.
const syncSize = 600_000

// checkSync writes a file on each host, waits until both have both, and logs how long that took.
func (w *testNetwork) checkSync(when string, a, b netHost) {
	w.t.Helper()
	start, files := time.Now(), make(map[string][]byte)
	for from, to := range map[netHost]netHost{a: b, b: a} {
		name, content := rand.Text(), make([]byte, syncSize)
		rand.Read(content)
		writeFile(w.t, from.Node, name, content)
		files[treePath(to.Node, name)] = content
	}
	for path, want := range files {
		eventually(w.t, w.ctx, path+" "+when, func() bool {
			got, _ := os.ReadFile(path)
			return slices.Equal(got, want)
		})
	}
	w.t.Logf("%s: %s and %s synced in %.1f s", when, a.Name, b.Name, time.Since(start).Seconds())
}

// received returns the number of bytes that have arrived at a device of a running host.
func (w *testNetwork) received(h netHost, device string) (n int) {
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", h.PID()))
	must(w.t, err)
	_, counters, _ := strings.Cut(string(table), device+":")
	_, err = fmt.Sscan(counters, &n)
	must(w.t, err)
	return n
}

var mdnsGroup = &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353}

// stranger returns the mDNS socket of a new machine that is not a member.
func (w *testNetwork) stranger() (c *net.UDPConn) {
	must(w.t, within(w.attach("stranger", 200), func() (err error) {
		c, err = net.ListenMulticastUDP("udp4", nil, mdnsGroup)
		return err
	}))
	w.t.Cleanup(func() { c.Close() })
	return c
}

// onDisposableThread calls f on a thread that exits afterwards. It avoids the main thread, which
// cannot exit and determines what /proc/net shows to other tests.
func onDisposableThread(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		if unix.Gettid() != os.Getpid() {
			f()
			return
		}
		defer runtime.UnlockOSThread()
		onDisposableThread(f)
	}()
	<-done
}
