// Package sim is test support and contains no product code. Its tests run whole
// clusters in one process, in virtual time, under random faults:
//
//	go test ./internal/test/sim
//
//	# Run one seed and print its trace. LOCKSTEP_TEST_LOG=1 adds the nodes' logs.
//	LOCKSTEP_SEED=7 LOCKSTEP_CASES=1 go test -v -run 'TestSimulation$' ./internal/test/sim
//
//	# Run a long campaign. The same command resumes it; use a new log for new code.
//	LOCKSTEP_SIM_LOG=sim.log LOCKSTEP_CASES=100000 go test -timeout 0 -v -run 'TestSimulation$' ./internal/test/sim
//
// # Model
//
// The folder engine, watcher, stores, state machine, Raft and the exchange of saves are
// real. Disks, file events, Raft's log storage, the network, heartbeats and time
// (testing/synctest) are simulated.
//
// A seed determines a scenario: user edits mixed with crashes, power losses, disk
// faults, partitions, clock jumps and membership changes. It does not determine
// goroutine scheduling or the fate of each message, so a failure may need several
// runs to reproduce. TLS, symlink attacks, pruning, unrepresentable file names and
// I/O errors in the metadata stores are not covered.
//
// # Invariants
//
// After each round of faults the cluster is healed, and the following must hold:
//
//   - All nodes have the same history, and it extends the one last checked.
//   - Every folder matches the head within five minutes of virtual time.
//   - History has all content that a node replaced or that stayed unchanged for five
//     seconds on a healthy node, and some node can read it.
//   - Nodes agree on the conflicts, and a single writer causes none.
//   - Files written together are committed in one revision, unless they race with
//     a move. A rollback is one revision.
//   - A crashed node restarts unaided and does not commit lost writes as changes.
//
// TestWithoutQuorum keeps five nodes on changing islands and chains, cuts their power and
// may lose an author for good. It checks these as well, most of them against a record of
// what each user saw and did:
//
//   - Connected nodes without a leader reach the same head and the same files, apart from
//     those that they report. Only concurrent changes may wait for a commit.
//   - No file on any disk goes back to an older version, except by a power loss.
//   - Each save enters history once, under its author and its time.
//   - Only concurrent changes conflict, and no version outlives its replacement.
//   - A save that another node has held for five seconds survives its author.
//
// The only exceptions are those that the documentation admits; see the fields of save in lineage_test.go.
//
//   - A version that arrived before a crash may conflict with a change that is made before the restart.
//   - A removal or rename between a power loss and the restart may be undone.
//   - A rename that races with another change may bring back the version that it moved.
//
// A failure prints the scenario, every disk change and the history.
package sim
