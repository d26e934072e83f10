//go:build !linux

package vfs

import "time"

// BootID identifies the current boot and mount on Linux. On this platform it always returns "",
// meaning unknown.
func BootID(dir string) string { return "" }

// BootTime returns when the system started on Linux. On this platform it returns zero, meaning unknown.
func BootTime() time.Time { return time.Time{} }
