// Package e2e contains end-to-end tests that run clusters of real lockstep processes, using
// internal/test/harness.
//
// The tests decide whether data synced correctly by reading the nodes' files and comparing them
// with an independent record of what was written. They rely on a daemon's own reports only for
// waiting, and for state that files do not show, such as conflict records and the history hash.
//
// # Tiers
//
// The default tier covers common user scenarios. LOCKSTEP_EXTENDED adds crashes, corruption,
// membership changes and other edge cases. LOCKSTEP_LONG runs those at full size and adds the
// measurements and fault injection. It takes hours, so select tests with -run.
//
//	go test ./internal/test/e2e
//	LOCKSTEP_EXTENDED=1 go test -timeout 15m ./internal/test/e2e
//	LOCKSTEP_LONG=1 go test -timeout 1h -run '^TestChaos$' ./internal/test/e2e
//
// A test is skipped if it needs root or an external program that is not available.
//
// # Environment
//
//	LOCKSTEP_BINARY  executable to test, instead of building one
//	LOCKSTEP_LOG     log level of the daemons
//	LOCKSTEP_KEEP    directory in which to save the cluster of a failed test
//	LOCKSTEP_SEED    seed for the randomized tests
//
// Individual tests document further variables. See also docs/design/testing.md.
package e2e
