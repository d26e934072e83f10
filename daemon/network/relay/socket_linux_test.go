package relay

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestKernelQueuesLittleForAStalledReceiver(t *testing.T) {
	t.Parallel()
	c, err := net.Dial("tcp", startRelay(t, defaultLimits).relay.Address)
	must(t, err)
	defer newSocket(t.Context(), c).Close()
	raw, err := c.(*net.TCPConn).SyscallConn()
	must(t, err)
	must(t, raw.Control(func(fd uintptr) {
		if limit, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT); limit != bufferSize {
			t.Errorf("the limit is %d, %v", limit, err)
		}
	}))
}
