// Package liveset implements the mark phase of chunk garbage collection.
//
// A chunk is live if anything durable on the node references it: a queued
// proposal, a local file record, or a version in the history of any folder.
// When in doubt, a chunk is marked. Content that is queued after marking starts
// is protected by the chunk store's leases and pins. This package cannot tell
// whether the local history is complete; package gc checks that first.
//
// # Thin folders
//
// [Mark] skips the old versions of thin folders. [MarkUnreplicated] then marks
// their manifests, asks peers about each chunk that is still unmarked, and marks
// the chunks that no peer promises to store.
package liveset
