// Package liveset implements the mark phase of chunk garbage collection.
//
// A chunk is live if anything durable on the node references it: a queued
// proposal, a local file record, or a version in the history of any folder.
// So is a version in a checkpoint, unless the node could have evicted it then.
// When in doubt, a chunk is marked. Content that is queued after marking starts
// is protected by the chunk store's leases and pins. This package cannot tell
// whether the local history is complete; package gc checks that first.
//
// # Eviction
//
// A node that is not a keeper may mark only the manifest of a version that enough
// keepers hold. It may become a keeper right afterwards. That is safe because a
// new keeper looks up every chunk, which either pins it or finds it missing.
// For versions that the user frees, one keeper is enough.
package liveset
