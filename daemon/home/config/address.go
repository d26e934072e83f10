package config

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/network/addrbook"
)

// parseAddress accepts HOST:PORT or nothing. example is for the error message.
func parseAddress(s, example string) (string, error) {
	if s != "" && !IsAddress(s) {
		return "", fmt.Errorf("invalid address %q: use HOST:PORT with a port from 1 to 65535, such as %q", s, example)
	}
	return s, nil
}

// IsAddress reports whether s is HOST:PORT with a printable host and a port other than 0.
func IsAddress(s string) bool {
	host, port, err := net.SplitHostPort(s)
	if err != nil || strings.ContainsFunc(host, unprintable) {
		return false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n != 0
}

func unprintable(r rune) bool { return r <= ' ' || r > '~' }

func unspecified(host string) bool {
	return host == "" || net.ParseIP(host).IsUnspecified()
}

func parseListen(s string) (string, error) { return parseAddress(s, "0.0.0.0:7417") }

func parseMetricsListen(s string) (string, error) { return parseAddress(s, "127.0.0.1:7421") }

func parseWebDAVListen(s string) (string, error) {
	if s == "off" {
		return "", nil
	}
	return parseAddress(s, "127.0.0.1:7420")
}

func parseUIListen(s string) (string, error) {
	if s != UIOff && s != UINetwork && s != "" && !IsAddress(s) {
		return "", fmt.Errorf(
			`invalid address %q: use "off", "network", or HOST:PORT with a port from 1 to 65535, such as "127.0.0.1:7418"`, s)
	}
	return s, nil
}

// ParseAdvertise splits a comma-separated list of HOST:PORT, which may be empty. It returns an
// error if there are too many, or if other nodes could not dial one of them.
func ParseAdvertise(list string) (addrs []string, err error) {
	if list == "" {
		return nil, nil
	}
	for a := range strings.SplitSeq(list, ",") {
		a = strings.TrimSpace(a)
		if host, _, err := net.SplitHostPort(a); err == nil && unspecified(host) {
			return nil, fmt.Errorf("other machines cannot connect to %q; use this machine's host name or IP address", a)
		}
		if addrbook.Check(a) != nil {
			return nil, fmt.Errorf(
				`invalid address %q: use HOST:PORT with a port from 1 to 65535, such as "example.org:7417"`, a)
		}
		addrs = append(addrs, a)
	}
	if len(addrs) > addrbook.MaxAddresses {
		return nil, fmt.Errorf("too many addresses: list at most %d", addrbook.MaxAddresses)
	}
	return addrs, nil
}

// parseAdvertised accepts a comma-separated string or an array.
func parseAdvertised(value any) (string, error) {
	list, ok := value.([]any)
	if !ok {
		list = []any{value}
	}
	var texts []string
	for _, v := range list {
		texts = append(texts, fmt.Sprint(v))
	}
	addrs, err := ParseAdvertise(strings.Join(texts, ","))
	return strings.Join(addrs, ","), err
}

// browserURL returns the HTTP URL s with a final slash, and with its origin as browsers spell it.
func browserURL(s string) (*url.URL, bool) {
	defaultPorts := map[string]string{"http": ":80", "https": ":443"}
	u, err := url.Parse(strings.TrimSuffix(s, "/") + "/")
	if err != nil || defaultPorts[u.Scheme] == "" || u.Hostname() == "" || strings.ContainsAny(s, "@?#*") {
		return nil, false
	}
	u.Host = strings.TrimSuffix(strings.ToLower(u.Host), defaultPorts[u.Scheme])
	return u, true
}

func parseUIURL(s string) (string, error) {
	if s == "" {
		return "", nil
	}
	u, ok := browserURL(s)
	if !ok {
		return "", fmt.Errorf(
			`invalid URL %q: use the address that you open in the browser, such as "https://sync.example.org/"`, s)
	}
	return u.String(), nil
}

func parseWebDAVURL(s string) (string, error) {
	if s == "" {
		return "", nil
	}
	u, ok := browserURL(s)
	if !ok || u.Path != "/" {
		return "", fmt.Errorf(`invalid URL %q: use an address without a path, such as "https://files.example.org/"`, s)
	}
	return u.String(), nil
}

// ParseProxy accepts an IP address, a network or nothing.
func ParseProxy(s string) (netip.Prefix, error) {
	if s == "" {
		return netip.Prefix{}, nil
	}
	if address, err := netip.ParseAddr(s); err == nil {
		return netip.PrefixFrom(address, address.BitLen()), nil
	}
	network, err := netip.ParsePrefix(s)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf(
			`invalid address %q: use the proxy's IP address or network, such as "192.168.1.5" or "172.18.0.0/16"`, s)
	}
	return network, nil
}

func formatProxy(network netip.Prefix) string {
	if !network.IsValid() {
		return "none"
	}
	return network.String()
}
