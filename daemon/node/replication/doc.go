// Package replication connects the peer protocol to a node's local state.
// [Backend] serves chunks, heartbeats and forwarded proposals to peers, and
// [Sender] routes this node's proposals to the leader.
package replication
