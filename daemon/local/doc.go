// Package local stores the state that belongs to one node: the index of what each path on disk
// last contained, the queue of proposals, and the folders' paths and settings. A proposal is
// durable before it is first sent, and is written in the same batch as its index rows.
//
// A DB is safe for concurrent use, and a Batch is not. Reads see only committed batches, so a
// caller that reads a row and then updates it must hold the folder's lock.
//
// The first byte of a key gives its kind:
//
//	R folder dir NUL name   indexed version and stat of a path
//	I folder inode          path with that inode, for detecting renames
//	N file number           current path of a file that holds chunks
//	K folder path           file number of a displaced file
//	B folder path           hash of displaced content that was already queued
//	P folder                pull job in progress
//	Q lane sequence         queued proposal
//	F folder                root path and applied revision
//	S folder                local settings
//	D folder path           corrupt file
//	H folder                held deletions
//	E folder                boot, mount and fsync state, for detecting power loss
//	M name                  counters and other single values
//	C ...                   chunk index (see package chunks)
package local
