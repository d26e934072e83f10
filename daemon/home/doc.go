// Package home manages a node's home directory: its layout, its lock, node.json
// and the stores inside it.
//
// A home directory belongs to one identity and at most one running daemon. It
// counts as initialized once node.json exists, so setup writes that file last.
//
// A corrupt store is never deleted. It is moved to damaged/TIME-PART and rebuilt:
// the metadata from the Raft snapshot and log, and the local store from
// folders.json and the synced files.
package home
