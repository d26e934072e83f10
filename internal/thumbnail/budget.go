package thumbnail

import (
	"fmt"
	"io/fs"
	"os"
	"sync"
)

// budget returns the bytes that decoding one image may need on this machine.
var budget = sync.OnceValue(func() int64 { return budgetOf(os.DirFS("/")) })

// budgetOf grants at most a quarter of the memory of a Linux machine or container, because two images are decoded
// at a time. A tiny file could otherwise get the daemon of a small server killed.
func budgetOf(root fs.FS) int64 {
	most := int64(maxMemory)
	if kibibytes, ok := readNumber(root, "proc/meminfo", "MemTotal: %d"); ok {
		most = min(most, kibibytes*1024/4)
	}
	if bytes, ok := readNumber(root, "sys/fs/cgroup/memory.max", "%d"); ok {
		most = min(most, bytes/4)
	}
	return most
}

func readNumber(root fs.FS, name, format string) (number int64, ok bool) {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return 0, false
	}
	_, err = fmt.Sscanf(string(text), format, &number)
	return number, err == nil
}
