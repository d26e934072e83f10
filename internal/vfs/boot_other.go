//go:build !linux

package vfs

// BootID identifies the current boot and mount on Linux. On this platform it always returns "",
// meaning unknown.
func BootID(dir string) string { return "" }
