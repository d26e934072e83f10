// Package rejoin detects and repairs unusable cluster state.
//
// Raft assumes that a node never forgets what it has acknowledged. Restoring a home
// directory from an old copy breaks that assumption. [Detector] notices this from
// heartbeats, keeps such a node out of Raft, and stops it with a
// [cluster.FatalError].
//
// [Run] then applies one of these remedies:
//
//   - GiveWay is for an only voter that went back in time, which keeps its key. [Witnesses]
//     fetches the history that it has forgotten, and its own branch is merged into that.
//     meta/absorb.go has a diagram, and explains the terms.
//   - Rejoin gives the node a new key, archives its metadata as a branch and drops
//     its Raft state. Files, folders, chunks and queued changes are preserved.
//   - Recover makes the node the only member. It keeps its key, so that former
//     members can find it and rejoin.
//   - Halt stops a copy of a running node, even across restarts. The user then has it
//     join as a new member, or take the place of its original.
//
// A rejoin or recovery is recorded in the home directory before it starts, and each
// step is idempotent. After a crash, [Pending] returns the unfinished work.
//
// A [Joiner] applies an invite to an existing node. If that makes it a new member, the new node is
// staged next to the old one, and [FinishSwitch] exchanges them.
package rejoin
