// Package e2e tests clusters of real processes from the outside. It has no code
// of its own; the harness is internal/testutil/harness.
//
//	go test ./daemon/e2e                              the short set, no root
//	LOCKSTEP_LONG=1 go test -timeout 2h ./daemon/e2e  kill loops and measurements
//
// Variables: LOCKSTEP_BINARY (a program to test instead of building one),
// LOCKSTEP_KILLS (how many kills the loop makes; 5, or 50 in a long run; in upkeep
// 6, or 100),
// LOCKSTEP_STORM (how long the storm takes: a duration; one short round, or 30m in
// a long run), LOCKSTEP_SEED (what a storm does: it prints its own),
// LOCKSTEP_STORM_LOG (a file for what a storm has committed, which meta/replay reads),
// LOCKSTEP_LOG (the daemons' log level), LOCKSTEP_KEEP (a directory to which
// the directory of a failed test is moved), LOCKSTEP_FAULTS and others that begin so
// (see TestFaults and docs/faults.md).
package e2e
