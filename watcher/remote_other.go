//go:build !linux

package watcher

// pollingReason explains why the filesystem at root can change without events. It returns "" if
// no reason is known.
func pollingReason(string) string { return "" }
