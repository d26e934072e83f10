// Package recovery builds a new node from a backup, for when all machines of a cluster are lost. It reads the
// repository (see package repository) that package backup has kept up to date.
//
// A backup has the cluster's metadata and the content of every version, but no member's key, Raft state or local
// store. The recovered node gets a new key, and becomes the only member.
//
// [Recover] builds the stores in a subdirectory of the home directory, verifies
// every object, and then moves them into place. It writes node.json last, so an
// interrupted recovery leaves no node behind and can be run again.
package recovery
