package sysmem

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"strings"
	"sync"
)

// Total returns the bytes of memory of a Linux machine, or the lowest limit of this process's cgroup and its
// ancestors. It is read once. It is math.MaxInt64 on other systems.
func Total() int64 { return cachedTotal() }

var cachedTotal = sync.OnceValue(func() int64 { return totalOf(os.DirFS("/")) })

func totalOf(root fs.FS) int64 {
	most := int64(math.MaxInt64)
	if kibibytes, ok := readNumber(root, "proc/meminfo", "MemTotal: %d"); ok {
		most = min(most, kibibytes*1024)
	}
	for _, name := range limitFiles(root) {
		if bytes, ok := readNumber(root, name, "%d"); ok {
			most = min(most, bytes)
		}
	}
	return most
}

var cachedAssured = sync.OnceValue(func() int64 { return assuredOf(os.DirFS("/")) })

// assuredOf is like totalOf, but cautious where a limit may apply that cannot be read, as in a chroot or under
// "ip netns exec". It then assumes what one node is designed for. Too little costs time, but too much is fatal.
func assuredOf(root fs.FS) int64 {
	const assumed = 256 << 20
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // Other systems have none.
	visible, _ := fs.ReadDir(root, "sys/fs/cgroup")    // An error hides them too.
	if len(groups) > 0 && len(visible) == 0 {
		return min(totalOf(root), assumed)
	}
	return totalOf(root)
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
