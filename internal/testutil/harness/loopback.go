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
	// manyLoopbacks is whether this system takes all of 127.0.0.0/8 for itself, as Linux does.
	manyLoopbacks = sync.OnceValue(func() bool {
		l, err := net.Listen("tcp", "127.1.1.1:0")
		if err != nil {
			return false
		}
		l.Close()
		return true
	})
)

// loopback is where a node listens: at an address of its own where there are several, for on
// a shared one another program may take its port while it is down. So may one that listens on all
// addresses, at any port: the system gives that out of its higher ones.
func loopback() string {
	if !manyLoopbacks() {
		return "127.0.0.1:0"
	}
	pid, n := os.Getpid(), int(loopbacks.Add(1))
	ip := fmt.Sprintf("127.%d.%d.%d:", 1+pid>>8%254, pid%256, 1+n%254)
	for try := range 10 {
		at := ip + strconv.Itoa(10_000+(pid*37+n*11+try*1009)%20_000)
		if l, err := net.Listen("tcp", at); err == nil {
			l.Close()
			return at
		}
	}
	return ip + "0"
}
