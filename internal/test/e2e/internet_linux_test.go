package e2e

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

// servicesAddress is where an internet has its DNS server and its certificate authority.
const servicesAddress = "11.77.0.2"

// internet is a testNetwork with public addresses, a DNS server and homes. Every command of its machines runs in
// the machine's namespace and without root, so none can reach a real DNS server, router or certificate authority.
type internet struct {
	*testNetwork
	dir      string // readable by all machines
	services string // namespace at servicesAddress
	attached int    // the last host number in use

	mu    sync.Mutex
	names map[string][]string // addresses by fully qualified name
}

// newInternetWithDNS makes the test parallel and returns an internet without machines, or skips the test.
func newInternetWithDNS(t *testing.T) *internet {
	t.Helper()
	w := &internet{testNetwork: newTestNetwork(t), attached: 100, names: make(map[string][]string)}
	requirePrograms(t, "setpriv")
	w.public = true

	dir, err := os.MkdirTemp("", "lockstep-internet-")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	w.dir = dir
	w.letOthersEnter(dir)
	w.letOthersEnter(filepath.Dir(binary))

	w.services = w.attach("services", 2)
	w.serveDNS()
	return w
}

func (w *internet) letOthersEnter(dir string) {
	info, err := os.Stat(dir)
	must(w.t, err)
	must(w.t, os.Chmod(dir, info.Mode()|0o055))
}

// file writes a file that every machine can read, and returns its path.
func (w *internet) file(name, content string) string {
	path := filepath.Join(w.dir, name)
	must(w.t, os.WriteFile(path, []byte(content), 0o644))
	return path
}

// within calls f on a thread in a namespace. Sockets that f opens stay there.
func within(namespace string, f func() error) error {
	ns, err := os.Open("/run/netns/" + namespace)
	if err != nil {
		return err
	}
	defer ns.Close()
	onDisposableThread(func() {
		err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			err = f()
		}
	})
	return err
}

func (w *internet) listen(ns, address string) (listener net.Listener) {
	must(w.t, within(ns, func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	w.t.Cleanup(func() { listener.Close() })
	return listener
}

// dial connects from a namespace. It looks names up itself, because Go's resolver would leave the thread.
func (w *internet) dial(ctx context.Context, ns, address string) (c net.Conn, err error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if found := w.lookup(host); len(found) > 0 {
		host = found[0]
	}
	if net.ParseIP(host) == nil {
		return nil, fmt.Errorf("%s has no address", host)
	}
	err = within(ns, func() (err error) {
		c, err = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
		return err
	})
	return c, err
}

// setName replaces the A and AAAA records of a name.
func (w *internet) setName(name string, addresses ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.names[dns.CanonicalName(name)] = addresses
}

func (w *internet) lookup(name string) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.names[dns.CanonicalName(name)]
}

func (w *internet) serveDNS() {
	const address = servicesAddress + ":53"
	w.file("resolv.conf", "nameserver "+servicesAddress+"\n")
	var packets net.PacketConn
	must(w.t, within(w.services, func() (err error) {
		packets, err = net.ListenPacket("udp", address)
		return err
	}))
	w.t.Cleanup(func() { packets.Close() })
	go dns.ActivateAndServe(nil, packets, w)
	go dns.ActivateAndServe(w.listen(w.services, address), nil, w) // Pebble asks over TCP.
}

// ServeDNS implements dns.Handler.
func (w *internet) ServeDNS(client dns.ResponseWriter, query *dns.Msg) {
	question := query.Question[0]
	reply := new(dns.Msg).SetReply(query)
	reply.RecursionAvailable = true
	addresses := w.lookup(question.Name)
	if len(addresses) == 0 {
		reply.Rcode = dns.RcodeNameError
	}
	header := dns.RR_Header{Name: question.Name, Rrtype: question.Qtype, Class: dns.ClassINET}
	for _, address := range addresses {
		ip := netip.MustParseAddr(address)
		switch {
		case ip.Is4() && question.Qtype == dns.TypeA:
			reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: ip.AsSlice()})
		case ip.Is6() && question.Qtype == dns.TypeAAAA:
			reply.Answer = append(reply.Answer, &dns.AAAA{Hdr: header, AAAA: ip.AsSlice()})
		}
	}
	_ = client.WriteMsg(reply) // The client asks again.
}

// launcher returns a script that runs a command in a namespace, with the internet's DNS server.
func (w *internet) launcher(name, ns, command string) string {
	script := fmt.Sprintf(`#!/bin/sh
unset HTTPS_PROXY https_proxy ALL_PROXY all_proxy
exec %s unshare --mount sh -c 'mount --bind "$0" /etc/resolv.conf && exec "$@"' %q %s "$@"
`, strings.Join(inNamespace(ns), " "), filepath.Join(w.dir, "resolv.conf"), command)
	// A child of a parallel test that inherited the open file would make it "text file busy".
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	path := w.file(name+".sh", script)
	must(w.t, os.Chmod(path, 0o755))
	return path
}

// machine adds a machine to a namespace. privileges are more arguments for setpriv.
func (w *internet) machine(name, ns string, privileges ...string) netHost {
	h := w.newHost(name, ns)
	dir := filepath.Dir(h.Home)
	w.letOthersEnter(filepath.Dir(dir))
	mustRun(w.t, "chown", "-R", fmt.Sprintf("%d:%d", nobody, nobody), dir)
	command := fmt.Sprintf("setpriv --reuid=%d --regid=%d --clear-groups %s env HOME=%q %q",
		nobody, nobody, strings.Join(privileges, " "), dir, binary)
	h.Binary = w.launcher(name, ns, command)
	return h
}

// attachPublic returns a new namespace and its public address.
func (w *internet) attachPublic(name string) (ns, address string) {
	w.attached++
	return w.attach(name, w.attached), fmt.Sprintf("11.77.0.%d", w.attached)
}

// background runs a program until the test ends or stop is called, and appends its output to a file.
func (w *internet) background(logPath string, command ...string) (stop func()) {
	log, err := os.OpenFile(logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(w.t, err)
	defer log.Close()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = w.dir
	cmd.Stdout = log
	cmd.Stderr = log
	must(w.t, cmd.Start())
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // It may have exited.
		_ = cmd.Wait()
	})
	w.t.Cleanup(stop)
	return stop
}

// household is a network behind a NAT router that lets nothing in. All use the same private addresses.
type household struct {
	w        *internet
	router   string            // namespace, with the devices eth0 and lan
	address  string            // the router's public one
	machines map[string]string // private addresses by namespace
}

func (w *internet) household(name string) *household {
	h := &household{w: w, machines: make(map[string]string)}
	h.router, h.address = w.attachPublic("r-" + name)
	w.ip(h.router, "link add name lan up type bridge")
	// If the kernel filters bridged packets, it does not route those that hairpin NAT turns around.
	w.run(h.router, "sh", "-c", `f=/proc/sys/net/bridge/bridge-nf-call-iptables; [ ! -e $f ] || echo 0 > $f`)
	w.masquerade(h.router)
	return h
}

// add adds a machine to the household.
func (h *household) add(name string) netHost {
	ns := h.w.addNamespace(name)
	h.connect(ns)
	return h.w.machine(name, ns)
}

// welcome moves a machine here from another network.
func (h *household) welcome(machine netHost) {
	h.w.ip(machine.namespace, "link del eth0")
	h.connect(machine.namespace)
}

func (h *household) connect(ns string) {
	if h.machines[ns] == "" {
		h.machines[ns] = fmt.Sprintf("192.168.1.%d", 2+len(h.machines))
	}
	port := "to-" + strings.TrimPrefix(ns, h.w.prefix)
	h.w.cable(ns, "eth0", h.router, port)
	h.w.ip(h.router, "link set dev %s master lan", port)
	h.w.ip(ns, "addr add %s/24 dev eth0", h.machines[ns])
	h.w.ip(ns, "route add default via 192.168.1.1")
}

// forward forwards port 443 to a machine's default sync port. With hairpin, that also works from inside.
func (h *household) forward(to netHost, hairpin bool) {
	from := `iifname "eth0"`
	if hairpin {
		from = ""
	}
	h.w.run(h.router, "nft", fmt.Sprintf(`table ip forwarded {
		chain incoming { type nat hook prerouting priority dstnat; %s ip daddr %s tcp dport 443 dnat to %s:7417; }
		chain hairpin { type nat hook postrouting priority srcnat; iifname "lan" ct status dnat masquerade; }
	}`, from, h.address, h.machines[to.namespace]))
}
