//go:build !windows

package watcher

func newSystemNotifier(string) (notifier, error) { return newFSNotify() }
