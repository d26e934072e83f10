//go:build !linux

package vfs

// DropFileCache does nothing on this platform.
func Fresh(interface{ Fd() uintptr }) {}

func lowerIOPriority() {}
