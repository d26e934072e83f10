package relay

import (
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// limitUnsent keeps the kernel from queuing megabytes for a receiver that takes nothing. Unlike a small send
// buffer, it does not limit the data in flight.
func limitUnsent(c net.Conn) {
	withDescriptor(c, func(fd uintptr) { // The connection also works without it.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bufferSize)
	})
}

// queuedBytes returns the kernel's memory for both queues of c, or 0 if that is unknown. Unlike SIOCINQ, it
// includes segments that wait behind a gap, which a sender can leave on purpose.
func queuedBytes(c net.Conn) int64 {
	var info [unix.SK_MEMINFO_VARS]uint32
	size := uint32(unsafe.Sizeof(info))
	withDescriptor(c, func(fd uintptr) {
		_, _, _ = unix.Syscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_MEMINFO,
			uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	})
	return int64(info[unix.SK_MEMINFO_RMEM_ALLOC]) + int64(info[unix.SK_MEMINFO_WMEM_QUEUED])
}

// withDescriptor calls use if c is an open socket.
func withDescriptor(c net.Conn, use func(fd uintptr)) {
	tcp, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(use)
	}
}
