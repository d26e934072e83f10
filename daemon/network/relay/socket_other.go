//go:build !linux

package relay

import "net"

// limitUnsent leaves the queues to the system's own limits.
func limitUnsent(net.Conn) {}

// queuedBytes is known only on Linux.
func queuedBytes(net.Conn) int64 { return 0 }
