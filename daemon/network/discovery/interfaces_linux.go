package discovery

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// netlinkWatcher is a socket that receives link, address and route events. See rtnetlink(7).
type netlinkWatcher int

func newWatcher() watcher {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return &routeWatcher{}
	}
	const groups = unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR | unix.RTMGRP_IPV4_ROUTE | unix.RTMGRP_IPV6_ROUTE
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		_ = unix.Close(fd)
		return &routeWatcher{}
	}
	return netlinkWatcher(fd)
}

func (w netlinkWatcher) changed() bool {
	var discard [1]byte
	for events := 0; ; events++ {
		if _, err := unix.Read(int(w), discard[:]); err != nil {
			return events > 0 || !errors.Is(err, unix.EAGAIN) // other errors mean lost events
		}
	}
}

func (w netlinkWatcher) close() { _ = unix.Close(int(w)) }

// unstableAddresses returns the IPv6 addresses that are temporary, about to expire or not yet usable.
func unstableAddresses() (addrs []netip.Addr) {
	const unstable = unix.IFA_F_TEMPORARY | unix.IFA_F_DEPRECATED | unix.IFA_F_TENTATIVE | unix.IFA_F_DADFAILED
	table, _ := os.ReadFile("/proc/net/if_inet6") // missing if IPv6 is disabled
	for line := range strings.Lines(string(table)) {
		var ip []byte
		var index, length, scope, flags uint32
		_, err := fmt.Sscanf(line, "%x %x %x %x %x", &ip, &index, &length, &scope, &flags)
		if a, ok := netip.AddrFromSlice(ip); err == nil && ok && flags&unstable != 0 {
			addrs = append(addrs, a)
		}
	}
	return addrs
}
