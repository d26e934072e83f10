package home

import (
	"net"
)

// here is the address at which a listener on host and port is reached, as far as
// this machine can tell: the host of was, else loopback, where it has no network now.
func DetectAddress(host, port, was string) string {
	if !unspecified(host) {
		return net.JoinHostPort(host, port)
	}
	if ip := outward(); ip != nil {
		return net.JoinHostPort(ip.String(), port)
	}
	if old, _, err := net.SplitHostPort(was); err == nil {
		return net.JoinHostPort(old, port)
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// outward is the machine's address that faces the network's way out: the first in
// the system's list may be a container bridge's. It is nil where there is none.
func outward() net.IP {
	for _, target := range []string{"192.0.2.1:9", "[2001:db8::1]:9"} { // of no one; nothing is sent
		c, err := net.Dial("udp", target)
		if err != nil {
			continue
		}
		a, ok := c.LocalAddr().(*net.UDPAddr)
		c.Close()
		if ok && a.IP.IsGlobalUnicast() {
			return a.IP
		}
	}
	if own := InterfaceAddresses(); len(own) > 0 {
		return own[0]
	}
	return nil
}

// ownAddresses are the machine's that others may dial, IPv4 first.
func InterfaceAddresses() (out []net.IP) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	var six []net.IP
	for _, a := range addrs {
		n, ok := a.(*net.IPNet)
		switch {
		case !ok || !n.IP.IsGlobalUnicast():
		case n.IP.To4() != nil:
			out = append(out, n.IP)
		default:
			six = append(six, n.IP)
		}
	}
	return append(out, six...)
}

func unspecified(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}
