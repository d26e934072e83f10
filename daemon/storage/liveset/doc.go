// Package liveset implements the mark phase of chunk garbage collection.
//
// A chunk is live if anything durable on the node references it: a queued proposal, a local file record, or a
// version in the history of any folder. A version in a checkpoint keeps its chunks live too, unless enough keepers
// held it when the checkpoint was taken. When in doubt, a chunk is marked.
//
// Content that is queued after marking starts is protected by the chunk store's leases and pins. This package
// cannot tell whether the local history is complete; package gc checks that first.
//
// # Eviction
//
// A node that is not a keeper of a folder may evict a version that enough keepers hold, by marking its manifest but
// not its chunks. This is safe even if the node becomes a keeper right afterwards. A new keeper looks up every
// chunk, and the lookup either pins the chunk or finds it missing, so the node never claims a chunk that is about
// to be freed. For versions that the user asks to free, one other keeper is enough.
package liveset
