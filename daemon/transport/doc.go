// Package transport provides authenticated connections between nodes. One TCP port carries
// Raft, peer requests and join requests, selected by ALPN (see [Proto]). All types are safe for
// concurrent use.
//
// # Authentication
//
// A node's ID is its 32-byte Ed25519 public key. Connections use TLS 1.3 without SNI or session
// resumption. Each side presents exactly one self-signed certificate, whose names, dates and
// issuer are ignored. The client pins the key it expects and sends nothing to any other node.
//
// # Membership
//
// Data from a non-member never reaches Raft or a peer request handler. Only the join protocol
// is open to non-members. Membership is checked:
//
//   - during the handshake, before any application data is parsed;
//   - after the connection is registered, so that a concurrent removal is seen either by this
//     check or by [Transport.Drop];
//   - when a protocol's listener accepts the connection;
//   - on every read of a Raft connection and, in package peers, on every request;
//   - every 15 seconds for all open connections.
//
// To remove a node, update the membership first and then call Drop.
//
// # Limits
//
//   - A handshake may take 10 seconds, and a certificate may be 2 KiB.
//   - At most 128 inbound handshakes are pending. A further one evicts the oldest from the IPv4
//     address or IPv6 /64 that has the most.
//   - At most 32 connections are open per node, protocol and direction, and 32 join connections
//     in total. A further one closes the oldest.
//   - At most 64 connections per protocol wait for Accept. Further ones are closed.
//   - TCP keep-alives detect a dead peer within 25 seconds.
package transport
