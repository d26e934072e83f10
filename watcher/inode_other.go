//go:build !unix

package watcher

// inodeOf always returns false, because watches are not keyed by inode on this platform.
func inodeOf(string) (inode, bool) { return inode{}, false }
