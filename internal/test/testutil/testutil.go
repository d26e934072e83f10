// Package testutil and the packages below it support tests, the benchmark and the demo.
// The daemon does not import them.
package testutil

import (
	"flag"
	"os"
	"testing"
)

// Extended reports whether the extended test suite is enabled. Setting LOCKSTEP_EXTENDED or
// LOCKSTEP_LONG to any non-empty value enables it. See docs/design/testing.md.
func Extended() bool {
	return os.Getenv("LOCKSTEP_EXTENDED") != "" || os.Getenv("LOCKSTEP_LONG") != ""
}

// SkipUnlessExtended skips a test that is too slow for the default suite.
func SkipUnlessExtended(t testing.TB) {
	t.Helper()
	if !Extended() {
		t.Skip("slow test; set LOCKSTEP_EXTENDED=1 to run it")
	}
}

// SkipUnlessLong skips a test that takes minutes, or that needs root or a large disk.
func SkipUnlessLong(t testing.TB) {
	t.Helper()
	if os.Getenv("LOCKSTEP_LONG") == "" {
		t.Skip("long or privileged test; set LOCKSTEP_LONG=1 to run it")
	}
}

// Scale returns quick in the default suite and extended in the extended suite. Use it for
// iteration counts and data sizes.
func Scale[T any](quick, extended T) T {
	if Extended() {
		return extended
	}
	return quick
}

// DefaultToSmokeTests limits a slow package to the tests that match pattern, unless -run names others or the
// extended suite is enabled. Call it from TestMain. It parses the command line.
func DefaultToSmokeTests(pattern string) {
	flag.Parse()
	selection := flag.Lookup("test.run")
	if selection.Value.String() != "" || Extended() {
		return
	}
	if err := flag.Set(selection.Name, pattern); err != nil {
		panic(err)
	}
}
