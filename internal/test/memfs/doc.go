// Package memfs implements vfs.FS in memory, with simulated crashes and fault injection.
//
// Its durability rules are deliberately stricter than those of most real filesystems. Sync
// persists a file's content and attributes but not its name. SyncDir persists a directory's
// entries, and the operations they depend on, but not the directory's own name.
//
// [FS.Crash] returns the state after a kill or a power loss. [FS.Hook] and [FS.Fail] intercept
// operations. [FS.Plain] and [FS.OpenWriter] act as the user's programs.
package memfs
