// Package plain is a test oracle for the conflict rules of package meta. Only tests import it.
//
// A [Judge] is given each proposal in a log with the history before and after it. It computes the
// expected paths and conflict records and reports every difference. It shares no code with the
// state machine but follows the same rules, so it finds implementation bugs, not flaws in the rules.
//
// It does not check refused proposals, rollbacks, resolutions, pruned histories, folders with
// conflicts=history, members that rejoined with a new key, resource limits, or commits that edit or
// delete a path they have just moved.
//
// To reproduce a failure of a random history, or to trace some paths through a saved log, run:
//
//	LOCKSTEP_SEED=N LOCKSTEP_CASES=1 go test -run TestPlainRules/KIND ./meta
//	LOCKSTEP_LOGS=FILE LOCKSTEP_PATHS=REGEXP go test -v ./meta/plain
package plain
