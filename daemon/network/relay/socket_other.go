//go:build !linux

package relay

import "net"

// limitUnsent leaves the queues to the system's own limits.
func limitUnsent(net.Conn) {}
