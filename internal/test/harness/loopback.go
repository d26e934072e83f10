package harness

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
)

var (
	loopbacks atomic.Uint32
	// manyLoopbacks reports whether all of 127.0.0.0/8 is usable, as it is on Linux.
	manyLoopbacks = sync.OnceValue(func() bool {
		l, err := net.Listen("tcp", "127.1.1.1:0")
		if err != nil {
			return false
		}
		l.Close()
		return true
	})
)

// loopback picks a listen address that other programs are unlikely to take while the node is
// down. Where possible it uses a separate loopback IP for each node, and a port below the
// ephemeral range to avoid wildcard listeners.
func loopback() string {
	if !manyLoopbacks() {
		return "127.0.0.1:0"
	}
	pid, n := os.Getpid(), int(loopbacks.Add(1))
	ip := fmt.Sprintf("127.%d.%d.%d:", 1+pid>>8%254, pid%256, 1+n%254)
	for try := range 10 {
		addr := ip + strconv.Itoa(10_000+(pid*37+n*11+try*1009)%20_000)
		if l, err := net.Listen("tcp", addr); err == nil {
			l.Close()
			return addr
		}
	}
	return ip + "0"
}
