// Package raftnode replicates the metadata state machine with hashicorp/raft, called "the library"
// in this package. It provides the log, snapshots, proposals and membership changes. A node's ID in
// hex is both its Raft server ID and its address. See docs/design/consensus.md for an overview.
//
// [Node] starts and stops parts that each own their state:
//
//	storage            the log, snapshots and state machine, until Raft starts (see raftlog and snapshots)
//	proposer, nudger   appending proposals, and telling followers of their commit
//	snapshotter        when to take a snapshot; rulesUpgrade adds one after an upgrade
//	membership         the leader's changes to the configuration (see voters); transfers moves leadership
//	quietTransport     the leader's silence while idle; timeoutSuspender is the follower's side
//	rescuer            an election that the library would not start
//	requestFilter      incoming requests (see raftnet)
//	lifetime           failing and stopping
//
// The Raft directory contains:
//
//	log          a bbolt file with the checksummed entries, term and vote
//	snapshots/   store checkpoints, each with a manifest of BLAKE3 hashes
//
// # Durability
//
// The metadata store has no write-ahead log, so every applied entry that it has not flushed must
// remain in the Raft log. The log is compacted only up to a snapshot, and taking or restoring a
// snapshot makes the store durable first. [raftlog.Store.DeleteRange] asserts this. At startup the
// library replays the log from the last snapshot, and entries that the store already has are skipped.
//
// Barriers are empty commands. The library's own barrier entries would not advance the state
// machine's applied index.
//
// # Failures
//
// [Node.Run] returns an error if an entry cannot be applied or a log write fails or hangs. A corrupt
// or failed snapshot is replaced automatically. [Open] fails if the Raft state is corrupt or older
// than the store, because a node that has forgotten a vote or an entry is not safe as a voter. Such
// a node must rejoin with a new identity, or continue alone through [Recover]. An only voter has no
// votes to forget, and can keep its identity and its members through [Resume].
//
// # Membership
//
// The member records in the metadata are authoritative. The leader adjusts the Raft configuration to
// match, one change at a time. New members start as learners, and package voters decides which of
// them vote. [Node.Shutdown] transfers leadership and leaves the configuration unchanged.
//
// # Incoming requests
//
// The library trusts its peers. Package raftnet keeps a faulty member from crashing the others. Some
// requests are also rewritten to avoid liveness problems in the library; see skipCompacted and asVoter.
//
// # Catching up
//
// Without a leader, [Node.CatchUp] gets committed entries or a snapshot from another member's
// [Node.ServeLog], and hands them to the library in requests that name no leader. See package catchup.
//
// # Upgrades
//
// After an upgrade from before 0.3.1, the node takes a snapshot and compacts the older entries, so that
// new members do not apply them under the new rules. A node that crashed just before the upgrade
// still replays its unflushed entries under the new rules, and a node that was behind may receive old
// entries before the leader has compacted them. If that makes it diverge, it rejoins.
package raftnode
