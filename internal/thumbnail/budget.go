package thumbnail

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"sync"
)

// budget returns the bytes that decoding one image may need on this machine.
var budget = sync.OnceValue(func() int64 { return budgetOf(os.DirFS("/")) })

// budgetOf grants at most a quarter of the memory of a Linux machine, container or service, because two images are
// decoded at a time. A tiny file could otherwise get the daemon of a small server killed.
func budgetOf(root fs.FS) int64 {
	most := int64(maxMemory)
	if kibibytes, ok := readNumber(root, "proc/meminfo", "MemTotal: %d"); ok {
		most = min(most, kibibytes*1024/4)
	}
	for _, name := range limitFiles(root) {
		if bytes, ok := readNumber(root, name, "%d"); ok {
			most = min(most, bytes/4)
		}
	}
	return most
}

// limitFiles returns the files that may hold a memory limit for this process, in either version of cgroups.
func limitFiles(root fs.FS) []string {
	unified, legacy := "/", "/"
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // Other systems have none.
	for line := range strings.SplitSeq(string(groups), "\n") {
		if group, ok := strings.CutPrefix(line, "0::"); ok {
			unified = group
		} else if _, group, ok := strings.Cut(line, ":memory:"); ok {
			legacy = group
		}
	}
	files := inGroupAndParents("sys/fs/cgroup", unified, "memory.max")
	return append(files, inGroupAndParents("sys/fs/cgroup/memory", legacy, "memory.limit_in_bytes")...)
}

func inGroupAndParents(dir, group, name string) (files []string) {
	for element := range strings.SplitSeq(group, "/") { // The first is empty, and stands for the root.
		dir = path.Join(dir, element)
		files = append(files, path.Join(dir, name))
	}
	return files
}

func readNumber(root fs.FS, name, format string) (number int64, ok bool) {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return 0, false
	}
	_, err = fmt.Sscanf(string(text), format, &number)
	return number, err == nil
}
