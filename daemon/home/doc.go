// Package home describes a node's home directory: its layout, its lock and node.json.
// The components open, read and write the other entries themselves.
//
// A home directory belongs to one identity and at most one running daemon. It
// counts as initialized once node.json exists, so setup writes that file last.
package home
