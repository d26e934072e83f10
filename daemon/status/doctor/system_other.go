//go:build !linux

package doctor

import "runtime"

// hasUnixModes is true if permission bits control access to a directory.
const hasUnixModes = runtime.GOOS != "windows"

// SystemLimits reports no limits on this platform.
func SystemLimits() Limits { return Limits{} }

func filesystemType(string) (name string, network bool) { return "", false }
