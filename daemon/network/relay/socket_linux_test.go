package relay

import (
	"crypto/rand"
	"io"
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

func TestStalledVisitorIsEndedAtTheLimit(t *testing.T) {
	t.Parallel()
	l := defaultLimits
	l.webBacklog = 2 * smallBacklog
	f := startRelay(t, l)
	n := f.node()
	f.setWeb(n)
	syncing := f.connect(n, n.name(), member)
	idle := f.connect(n, "files.example", browser)
	stalled := f.connect(n, "files.example", browser)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(stalled.node, rand.Reader)
	}()
	next(t, ended)
	syncing.exchange(t)
	idle.exchange(t)
}
