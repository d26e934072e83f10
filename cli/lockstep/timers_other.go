//go:build !linux

package main

// relaxTimers does nothing, because timer slack is specific to Linux.
func relaxTimers([]string) {}
