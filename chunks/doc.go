// Package chunks implements a node's content-addressed storage.
//
// A file is split into content-defined chunks (package cdc), each identified by
// its BLAKE3 hash. A tree of manifest nodes lists the chunks. Chunks and manifest
// nodes are the store's objects. A chunk can be stored in three ways:
//
//   - In a pack, an append-only file of records (package pack). Manifest nodes
//     are always packed. A pack may be on a folder's disk; see [Store.For].
//   - In a clone, a reflink of a user's file that the store owns. See [Clones].
//   - As a location in a working file, that is, a file in a synced folder. The
//     user can change such a file, so a location is only a hint. See [Files].
//
// Reads are verified against the object's ID, except that Raw leaves this to the
// receiving peer. A corrupt copy is dropped from the index and recorded as lost
// until the object is stored again. See [Verifier].
//
// Chunk boundaries, IDs, manifests and packs are permanent formats, pinned by
// golden files. The index of packs and clones can be rebuilt from their files.
//
// # Durability
//
// Callers take a lease, ingest files, call Sync, commit a version that refers to
// the files, and then release the lease. Sync fsyncs the packs and their
// directory before it writes the index rows, so a row always points to durable
// data. The same batch advances each pack's watermark, the offset up to which it
// has been indexed. After a crash, Open indexes the intact records above the
// watermarks and truncates torn tails. It never truncates below a watermark.
//
// A clone is verified, fsynced, renamed, indexed and finally registered. Before
// one is dropped, its unique chunks are packed and synced, unless a collection
// finds that none of them is live.
//
// # Garbage collection
//
// A collection preserves every object that has a durable reference when marking
// starts or that is used during the collection. Each step is safe to interrupt
// and to repeat:
//
//  1. Note which objects could be freed, and start pinning those that are
//     written or looked up.
//  2. Wait for existing leases, so that earlier writes have references.
//  3. Mark the live ones in a Bloom filter. If that fails, free nothing.
//  4. Wait for leases again, for readers of recently pruned versions.
//  5. Delete the rows of objects that are dead or also in a clone. A concurrent
//     lookup either pins the object first, or misses and stores it again.
//  6. Copy the live records out of sparse packs and sync them.
//  7. Durably condemn those packs, unless the index still refers to them.
//  8. Wait for leases, check the index again and delete the condemned packs.
//
// # Locking
//
// Locks are acquired in this order: collector.maintenance, cloneSet.changeMu,
// syncGroup.run, appender.mu, pinSet.mu, index.rowMu, index.mu. No further lock
// is acquired while any of the other components' mutexes is held.
package chunks
