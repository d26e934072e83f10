//go:build !windows

package ui

import "io/fs"

// drives is empty, because only Windows has more than one root.
func drives() []directory { return nil }

// hasHiddenAttribute is false, because here a name hides an entry.
func hasHiddenAttribute(fs.DirEntry) bool { return false }

// expandShorthand returns path, because only Windows has shorthand other than ~.
func expandShorthand(path string) string { return path }

// windowsProfile is empty, which tells the page that this is not Windows.
func windowsProfile() string { return "" }
