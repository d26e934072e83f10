// Package transport connects the members of a cluster. Callers address a node by its ID and need
// not know which side can dial the other. All types are safe for concurrent use.
//
// # Sessions
//
// Two members share one session: a TLS connection multiplexed with yamux, on which either side
// opens streams. Both nodes try all routes at once, and the first to connect wins. A route is an
// address from the address book, or a relay through a member that is directly connected to both.
// A relay only copies bytes, and the two ends run their own TLS handshake through it. While a
// session is relayed, the nodes keep trying to replace it with a direct one.
//
// An address can also name a relay that is not a member; see addrbook.ThroughRelay. The caller then states the
// node's [RelayName] as SNI, and the node receives the connection through [Transport.AcceptRelayed].
//
// While a session is in use, each side sends something about every 3 seconds and closes it after 8 seconds of
// silence. An unused one rests, with a ping every 21 seconds; see [Transport.Confirm].
// The rest of the daemon derives liveness from this and stays quiet while idle. Pings and
// repeated dials follow package slowclock, so that those for all members happen together.
//
// Bulk transfers use separate TLS connections, so that they never queue ahead of Raft messages
// and do not pay for multiplexing. They follow the session's route and end with the session. The
// side that accepted the session asks the other to dial them.
//
// # Authentication
//
// A node's ID is its 32-byte Ed25519 public key. Connections use TLS 1.3 without session
// resumption. Each side presents exactly one self-signed certificate, whose names, dates and
// issuer are ignored. The client pins the key it expects and sends nothing to any other node.
//
// The certificate also states the levels at which the node is willing to work. If two nodes have none in common,
// both close the connection right after the handshake; see [LevelError]. Guests are exempt. Of two members,
// the one with the lower level takes on the other's; see [Levels.Raise].
//
// ALPN selects the [Proto]. Only the join, meet and guest protocols are open to non-members, and
// no member relays them. Membership is checked during the handshake and again on every read.
//
// A ClientHello that offers none of these protocols makes the connection a [Visitor].
//
// # Meeting
//
// A node that is refused, or finds an unknown node at a member's address, dials again with
// [ProtoMeet]. The client and then the server send a proof of membership: a big-endian 16-bit size,
// and at most [MaxProof] bytes. If one is accepted, an ordinary session follows. See [Proofs].
//
// # Copies
//
// A copy of a machine has the key of its original. The certificate's serial number is random for
// each run of a daemon, and tells the two apart. A session with a new run starts only once the
// session with the previous run has failed to answer a ping. Otherwise the new run is told that it
// is a copy; see [LinkStatus.RefusedFor]. Everything between members needs a session, so a copy can
// exchange nothing with a node that is connected to its original.
//
// # Wire format
//
// Every stream and every member connection starts with one byte that gives its purpose:
//
//	1  session    yamux follows; the receiver accepts by sending its first frame
//	2  announce   lines of JSON {addresses, neighbors, responsive, statements}, sent when they change
//	3  raft       the protocol of hashicorp/raft
//	4  peer       the protocol of package peers
//	5  relay      a 32-byte node ID, then bytes to forward to that node
//	6  relayed    a member connection from a third node, starting with its TLS handshake
//	7  call me    asks the receiver to dial a callback
//	8  callback   the receiver takes over the connection and sends a purpose byte
//	9  copy       another run of the receiver's key is connected; also the answer to a session
//
// # Limits
//
//   - A handshake may take 10 seconds, and a certificate may be 2 KiB.
//   - The port and the relay each have their own budget. At most 256 connections have yet to send a
//     ClientHello, 128 inbound handshakes are pending, and 32 join connections and 32 guest connections
//     of unknown keys are open. A further one evicts the oldest from the IPv4 address or IPv6 /48
//     that has the most.
//   - A session has at most 192 streams with a window of 256 KiB each. A peer that exceeds this or
//     floods the session with pings loses the session.
//   - A session has at most 128 bulk connections.
//   - A relay carries at most 12 connections from one node to another and 1024 in total, and buffers
//     32 KiB per direction on top of the stream window.
package transport
