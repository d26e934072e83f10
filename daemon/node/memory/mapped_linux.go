package memory

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// maxMapped is the resident size of all mapped files, including the executable, that is tolerated.
const maxMapped = 48 << 20

// releaseMappedFiles evicts the pages of shared read-only mappings if they have grown large. The Raft
// log is such a mapping, and a restart or a slow follower reads much of it once. Errors are ignored,
// because the kernel also evicts these pages when it needs them.
func releaseMappedFiles() {
	var total, resident, mapped int
	statm, _ := os.ReadFile("/proc/self/statm")
	if _, err := fmt.Sscan(string(statm), &total, &resident, &mapped); err != nil || mapped*os.Getpagesize() <= maxMapped {
		return
	}
	maps, _ := os.ReadFile("/proc/self/maps")
	for line := range strings.Lines(string(maps)) {
		var start, end uintptr
		var mode string
		if _, err := fmt.Sscanf(line, "%x-%x %s", &start, &end, &mode); err == nil && mode == "r--s" {
			// Unlike MADV_DONTNEED, this loses no data if the range has been reused in the meantime.
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, start, end-start, unix.MADV_PAGEOUT)
		}
	}
}
