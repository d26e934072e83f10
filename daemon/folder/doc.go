// Package folder is the sync engine for one folder. It proposes local changes and installs
// committed versions.
//
// Content that is not in history is always proposed before anything replaces it. Each decision
// is made under one lock from the current index, queue and disk, and is checked again just before
// a file is moved. Hashing and staging run without the lock.
//
// An Engine runs these goroutines:
//
//   - The watcher reports batches of settled paths that differ from the local index.
//   - The local loop detects renames, stores content, and queues a proposal in the same write
//     that updates the index.
//   - The follower lists paths that differ from the head, then pulls, stages and installs them.
//   - The sweeper checks replaced files for late writes, and proposes any that it finds.
//   - The mass-delete guard counts missing files while deletions are held.
//   - The packer copies large files into packs after they are committed.
//   - The merger merges text conflicts that this node lost.
//
// # Ordering
//
// A file is committed with or after the files that were written before it, so a git ref does not
// precede its objects. Within a commit, new directories come first, then moves, deletions
// (deepest first) and other changes. A rejected version stays in the queue and is proposed again.
//
// # Vocabulary
//
// The code in this package calls ingesting "take", pulling "bring", installing "land" or "place",
// a power loss "cut", fsynced "firm", corrupt "rotten", the mass-delete guard "brake" and the
// initial reconciliation "survey". "Seen" is the newest revision that the whole disk was compared
// with, and "sure" is the newest one that it matched.
package folder
