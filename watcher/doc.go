// Package watcher detects changes in a folder. It turns filesystem events and
// scans into batches of paths that differ from the local index.
//
// # Guarantees
//
//   - A file is reported only after its writers have finished, as far as the
//     system can tell. Package settle has time limits for files that stay open.
//   - A file that is reported while open or mapped for writing is polled until it
//     is closed, and is then reported again with Dirty.Reread.
//   - After any sequence of moves, each directory is watched or due to be scanned.
//     A path is examined again whenever its watch is removed, and the watches are
//     compared with fsnotify's own list after scans.
//   - A path is reported as deleted only if the folder's marker existed before
//     and after the check, so an unmounted disk is never a mass deletion.
//   - Every lasting difference from the index is eventually reported. Lost
//     events, exhausted watches and network filesystems fall back to scanning.
//
// # Structure
//
//	fsnotify -> inbox -> loop -> settle.Tracker -> builder -> Batches
//	              ^        |
//	              +- pool <+
//
// One goroutine, the loop, owns the dirty paths. Events, API calls and results
// from the pool of scan workers reach it through the inbox. An idle watcher has
// no per-file state and does not keep the folder open.
//
// # Ordering
//
// A directory is watched before it is listed, so no change falls between the
// two. The source of a rename waits a limited time for its target, so that the
// consumer can recognize the pair. On Linux, the loop touches the .lockstep
// directory before closing a batch and waits for that event, which proves that
// all earlier events have been read. This is the watcher's only write.
//
// # Directory moves
//
// A directory that appears with the inode of an indexed one is reported together
// with its old path, and without its contents. After that batch is acknowledged,
// it is watched and scanned in the background. Its former watches report edits
// under the new path in the meantime. Deletions wait for the scan for a limited
// time, because the missing entries may have moved into the directory.
//
// # Imports
//
// A new file that a scan finds long unchanged needs no settling.
// A scan that finds many of them is an import: its paths form batches
// of their own, which alternate with those of edits, and the scan pauses while
// the consumer is behind. These batches are small while the user is editing.
// The consumer checks these files for writers; see Dirty.Unprobed.
//
// # Ignore rules
//
// Ignore rules apply only to paths that are not in the index, and that do not
// resemble an entry of the head.
// Ignored directories are not watched or scanned. If a rule file is unusable or
// has not been pulled yet, all new paths in its directory are ignored.
// So are the paths that the consumer has asked it to hold; see Held.
package watcher
