//go:build !windows

package desktop

// AskRetry returns NotAsked, because only Windows has a message box that needs no graphical library.
func AskRetry(string, ...string) Answer { return NotAsked }
