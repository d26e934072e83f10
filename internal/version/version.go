// Package version holds the version of this program.
//
// The version is for people. Machines decide what they can do together by their levels, and only test versions for equality.
package version

import (
	"runtime/debug"
	"strings"
)

const (
	// unreleased is the version of a build that knows nothing about its source. It sorts between the last release and the
	// next, so raise it after each release. packaging/build reads this line.
	unreleased = "0.6.0-dev"
	// maxLength is the most bytes that other machines accept as the version in a heartbeat.
	maxLength = 64
)

// stamped is set by packaging/build at link time.
var stamped string

// Version is the version of this build, without a leading "v".
var Version = choose(stamped, moduleVersion())

// moduleVersion returns the version that the go command has recorded: the one that `go install` has downloaded, or in a
// clone the commit's tag or pseudo-version.
func moduleVersion() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	return info.Main.Version
}

// choose returns the most specific version that is known.
func choose(stamped, module string) string {
	version := unreleased
	switch {
	case stamped != "":
		version = stamped
	case strings.HasPrefix(module, "v"): // It is "(devel)" or empty if the go command knows none.
		version = strings.TrimPrefix(module, "v")
	}
	return version[:min(len(version), maxLength)]
}
