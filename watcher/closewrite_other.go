//go:build !linux

package watcher

import "github.com/fsnotify/fsnotify"

// watchCloses does nothing, because only inotify reports that a file was closed.
func watchCloses(*fsnotify.Watcher, string) {}
