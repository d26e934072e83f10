package harness

import (
	"net"
	"syscall"
	"testing"
)

// Connections that share a local port must be distinguished, or one of them could bypass a
// partition.
func TestSocketInodeWithSharedLocalPort(t *testing.T) {
	t.Parallel()
	reuse := func(_, _ string, c syscall.RawConn) error {
		var err error
		if cerr := c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) }); cerr != nil {
			return cerr
		}
		return err
	}
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, Control: reuse}
	seen := map[string]bool{}
	for range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		defer l.Close()
		c, err := d.Dial("tcp", l.Addr().String())
		must(t, err)
		defer c.Close()
		from, to := c.LocalAddr().(*net.TCPAddr), l.Addr().(*net.TCPAddr)
		d.LocalAddr = from
		inode, err := socketInode("/proc/net/tcp", from.Port, to.Port)
		must(t, err)
		if inode == "" || seen[inode] {
			t.Errorf("socket from port %d to %d has inode %q, want one that is not in %v", from.Port, to.Port, inode, seen)
		}
		seen[inode] = true
	}
}
