package vfs

import (
	"time"

	"golang.org/x/sys/unix"
)

// born implements borner.
func (h *realHandle) born() int64 {
	var st unix.Statx_t
	err := h.on("statx", func(fd int) error { return unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &st) })
	if err != nil || st.Mask&unix.STATX_BTIME == 0 || st.Btime.Sec <= 0 { // tools that make disk images leave it 0
		return 0
	}
	return time.Unix(st.Btime.Sec, int64(st.Btime.Nsec)).UnixNano()
}
