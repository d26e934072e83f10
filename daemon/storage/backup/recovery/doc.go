// Package recovery builds a new node from a backup, for when all machines of a cluster are lost. It reads the
// repository (see package repository) that package backup has kept up to date, or a [File].
//
// A backup has the cluster's metadata and the content of every version, but no member's key, Raft state or local
// store. The recovered node gets a new key, and becomes the only member.
//
// [Recover] builds the stores in subdirectories of the home directory, verifies every object that it downloads, and
// then moves them into place. It writes node.json last, so an interrupted recovery leaves no node behind. The next
// attempt keeps what it has downloaded. A folder of which the backup holds the only copy stays there.
package recovery
