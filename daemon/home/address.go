package home

import (
	"net"
)

// DetectAddress returns the address at which peers can probably reach a listener on host and
// port. Without a network, it falls back to the host of the previous address and then to
// loopback.
func DetectAddress(host, port, previous string) string {
	if !unspecified(host) {
		return net.JoinHostPort(host, port)
	}
	if ip := outboundIP(); ip != nil {
		return net.JoinHostPort(ip.String(), port)
	}
	if old, _, err := net.SplitHostPort(previous); err == nil {
		return net.JoinHostPort(old, port)
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// outboundIP returns the source address of the default route, or nil if there is no network.
// The first interface address is only a fallback, since it may belong to a container bridge.
func outboundIP() net.IP {
	for _, target := range []string{"192.0.2.1:9", "[2001:db8::1]:9"} { // reserved addresses; no packet is sent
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

// InterfaceAddresses returns the machine's global unicast addresses, IPv4 first.
func InterfaceAddresses() (out []net.IP) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	var ipv6 []net.IP
	for _, a := range addrs {
		n, ok := a.(*net.IPNet)
		switch {
		case !ok || !n.IP.IsGlobalUnicast():
		case n.IP.To4() != nil:
			out = append(out, n.IP)
		default:
			ipv6 = append(ipv6, n.IP)
		}
	}
	return append(out, ipv6...)
}

func unspecified(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}
