//go:build !windows

package offer

// Known is empty. Only on Windows does it locate Documents, Pictures and the like.
func Known() map[string]string { return nil }
