// Package version holds the Lockstep release number.
package version

// Version is the release number of this build. packaging/build sets it at link time.
var Version = "0.5.0"
