// Package peers implements the protocol that cluster members use to pull objects,
// forward proposals to the leader and exchange heartbeats. It runs HTTP/1.1 over
// the transport's authenticated connections. Every request is an idempotent POST.
// See docs/protocol.md for the wire format.
//
// # Trust
//
// An object is verified against its ID before it is delivered. Membership is
// checked for every request and again for each object in a response. Lengths
// from the network are checked before memory is allocated.
//
// # Pulls
//
// [Peers.Pull] spreads batches of objects over the online peers, preferring the
// author and peers that are in sync. It hedges slow requests and backs off from
// peers that fail or send corrupt data. Nodes that pull the same large change
// form a swarm and get most chunks from each other.
//
// Bandwidth limits apply only to objects. Objects that are stored uncompressed
// are compressed in transit if the link is slow enough for that to save time.
//
// # Heartbeats
//
// Each pair of nodes exchanges state once a second, and sooner after [Peers.Kick].
// While nothing changes, Raft traffic between them serves as proof of liveness
// and the interval grows to ten seconds. A peer is offline after 3.5 seconds
// without contact, or as soon as it announces a shutdown.
package peers
