// Package materialize installs committed versions in a folder that the user may be modifying at
// the same time. The caller decides what each path should become; see [Item].
//
// The package never overwrites or deletes content that is missing from the history, and never
// returns a stat that hides such content. An existing file is only ever displaced by an atomic
// rename. It is verified afterwards, and the rename is rolled back if the file has changed.
//
// # Life of a change
//
//  1. [Executor.Stage] plans the steps and durably writes the new files to .lockstep/tmp.
//  2. [Executor.Commit] runs the steps as one batch. It syncs a write-ahead log of
//     intents, runs the steps, syncs the directories, has the caller record the results, and
//     retires the log, strictly in that order.
//  3. [Executor.Sweep] deletes displaced files from .lockstep/kept after a grace period. A file
//     that was modified in the meantime is first reingested as a local change.
//
// After a crash, [Executor.Recover] uses the intent logs to complete or undo each step. A batch
// that only creates files has no log, so the caller must save [Staged.Stat] to learn which
// files were installed. A power loss may keep both names of a file that was renamed between
// directories, which Recover allows for; see [vfs.Stat.IsHardLinkOf].
//
// To replace a file, Commit takes a read lease on it, checks its stat, exchanges it with the
// staged file, and checks the stat and the lease again. Without exchange it uses two renames.
// Without leases, Sweep waits longer and compares content hashes.
//
// [Executor.Move] renames entries. It displaces nothing, so it needs no staging and no log.
//
// # Race windows
//
// Every window between checking a path and modifying it has a failpoint. The tests run user
// actions in all of them, and fail if a function modifies the disk without one.
//
// The following races can still lose a change:
//
//   - Without leases, a program writes through a descriptor that it kept open for longer than
//     the 60-second grace period.
//   - A program reopens a displaced file for writing through /proc/self/fd as it is unlinked.
//   - On tmpfs, a program maps and writes a displaced file between Sweep's hash and its lease.
//   - A write that preserves both size and mtime hits a new file between its rename and the
//     first stat. With leases and exchange, this only affects a path that did not exist.
//   - Without rename flags, the user creates a path between the check that it is vacant and the
//     rename. With hard links, this only affects the target of a move.
//   - The user changes a mode, or replaces one empty directory with another, in the microseconds
//     between the last stat and the chmod or rmdir.
package materialize
