//go:build !linux

package vfs

// DropFileCache does nothing on this platform.
func DropFileCache(interface{ Fd() uintptr }) {}

func lowerIOPriority() {}
