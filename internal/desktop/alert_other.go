//go:build !windows

package desktop

// Alert returns false, because only Windows has a message box that needs no graphical library.
func Alert(string, ...string) (wasShown bool) { return false }
