// Package backup creates backups of a running node and restores nodes from them.
// The file format is in package archive.
//
// A backup contains the node's private key, a checkpoint of the metadata, and the
// content of every version. Content that is not in the local packs is read from
// synced files or fetched from peers.
//
// The Raft state and the local store are deliberately left out. A stale copy
// could vote twice in a term or replay old changes. Instead, a restored node
// rejoins its cluster under a new key, joins it with an invite token, or becomes
// the only member.
//
// [Restore] builds the stores in a subdirectory of the home directory, verifies
// every object, and then moves them into place. It writes node.json last, so an
// interrupted restore leaves no node behind and can be run again.
//
// [Recover] fills the same stores from a bucket instead of a file.
package backup
