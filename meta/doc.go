// Package meta implements Lockstep's replicated state machine. It stores the cluster's members and
// folders, and the version history and conflicts of each folder. File contents are stored elsewhere
// and referenced by hash.
//
// A node encodes a command with [command.Encode]. The leader turns it into Raft log entries with
// [LogEntries]. Every node applies those to its [StateMachine] and reads the result through a [View],
// which is divided into a [FolderView], [MemberView], [ShareView] and [KeeperView].
//
// # Invariants
//
//   - Applying is deterministic. It never depends on a clock, randomness, map order or local
//     configuration. Timestamps come from the log. Each folder's revisions form a BLAKE3 hash chain,
//     which nodes compare to detect divergence.
//   - The parent of every existing path is an existing directory.
//   - A change overwrites or deletes only versions that its author, the proposing node, had seen.
//
// # Proposals
//
// Each node has one lane, or ordered stream of proposals, per folder, and one for cluster commands.
// Proposals in a lane have consecutive sequence numbers. The [Outcome] of each is stored until the
// author acknowledges it, so a retry returns the stored outcome and has no further effect. A daemon
// starts a new [command.Session] on every run, which fences off the proposals of earlier runs.
//
// # Storage
//
// keys.go lists the key-value pairs, called rows, and package history stores the versions of entries.
// A folder's state row holds its head revision, and anything newer is invisible. A large rollback
// uses this to spill versions to the store before it completes. After a crash, [StateMachine.Reload]
// deletes them and replaying the log recreates them. Rows that are looked up by key (point rows),
// such as the state row, are written atomically with the applied index.
//
// Pruning deletes the versions that are visible only at pruned revisions. Commit headers remain, as
// does the newest version of every entry, even a tombstone, because a node that has been offline
// needs it to learn what happened to its file.
//
// # Conflicts
//
// Package rules decides what a [command.CommitCmd] does. Each conflict that it finds gets a [Conflict] record.
// An open conflict is closed by a [command.ResolveCmd], or when a user deletes or renames the conflict copy.
// A rollback or an undo that puts the copy back reopens it.
// Rollbacks and resolutions apply to the head and are refused if their preconditions no longer hold.
//
// # Shares
//
// A [Share] gives a guest, whose key is never a member's, one folder from one revision on. A member
// proposes the guest's saves as a [command.GuestCommitCmd], for which the rules see only what the guest can.
//
// # Compatibility
//
// An unknown format version or field stops the node with [wire.ErrNewer]. New commands, fields and format
// limits need a new level; see [command.Requires]. Members may run different releases, so the result of applying
// an existing command must never change. Put new behavior behind a new field whose zero value keeps the old
// behavior, as RollbackCmd.Reopen does. See docs/design/upgrades.md.
package meta
