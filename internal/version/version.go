// Package version holds the Lockstep release number.
package version

// Version is the release number of this build.
const Version = "0.1.0"
