// Package sockowner finds out which user of this machine has opened a TCP connection.
package sockowner

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
)

// attempts allows for Linux skipping rows of a table that changes while it is read.
const attempts = 3

// reading has an element during a lookup. Any user can make the tables large, and ask for many lookups at once.
var reading = make(chan struct{}, 1)

// IsStranger reports whether conn, an accepted TCP connection, comes from a user of this machine who is neither this
// user nor root. It returns false for other machines and network namespaces, and on systems that cannot tell, which
// are all but Linux. It returns true if ctx ends while it waits.
func IsStranger(ctx context.Context, conn net.Conn) bool {
	if isElsewhere(conn) {
		return false
	}
	select {
	case reading <- struct{}{}:
		defer func() { <-reading }()
	case <-ctx.Done():
		return true
	}
	for range attempts {
		table, err := os.ReadFile("/proc/self/net/tcp")
		if errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) {
			return false
		}
		if err != nil {
			return true // A stranger may have caused the failure, by using up the file descriptors.
		}
		table6, _ := os.ReadFile("/proc/self/net/tcp6") // missing if IPv6 is disabled
		if uid := owner(string(table)+string(table6), conn.RemoteAddr(), conn.LocalAddr()); uid != "" {
			return uid != "0" && uid != strconv.Itoa(os.Geteuid())
		}
	}
	return !isWSL() // There, the other end can be a program of Windows.
}

func isWSL() bool {
	release, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	return strings.Contains(strings.ToLower(string(release)), "microsoft")
}

// isElsewhere reports whether conn is known to come from an address that this machine does not have. A socket's absence
// from the tables would not prove that, because a local user can close the socket after sending a request.
func isElsewhere(conn net.Conn) bool {
	peer := conn.RemoteAddr().(*net.TCPAddr).IP
	if peer.IsLoopback() || peer.Equal(conn.LocalAddr().(*net.TCPAddr).IP) {
		return false
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	return !slices.ContainsFunc(own, func(address net.Addr) bool {
		subnet, ok := address.(*net.IPNet)
		return ok && subnet.IP.Equal(peer)
	})
}

// owner returns the user ID of a socket in table, or "".
func owner(table string, local, remote net.Addr) string {
	const localColumn, remoteColumn, stateColumn, uidColumn = 1, 2, 3, 7
	const established = "01" // A socket that is closing can be listed as root's.
	locals := spellings(local)
	remotes := spellings(remote)
	for line := range strings.Lines(table) {
		row := strings.Fields(line)
		if len(row) <= uidColumn || row[stateColumn] != established {
			continue
		}
		if slices.Contains(locals, row[localColumn]) && slices.Contains(remotes, row[remoteColumn]) {
			return row[uidColumn]
		}
	}
	return ""
}

// spellings returns how the tables for IPv4 and IPv6 write a TCP address.
func spellings(address net.Addr) (out []string) {
	tcp := address.(*net.TCPAddr)
	for _, ip := range []net.IP{tcp.IP.To4(), tcp.IP.To16()} {
		var hex []byte
		for word := range slices.Chunk(ip, 4) {
			hex = fmt.Appendf(hex, "%08X", binary.NativeEndian.Uint32(word))
		}
		out = append(out, fmt.Sprintf("%s:%04X", hex, tcp.Port))
	}
	return out
}
