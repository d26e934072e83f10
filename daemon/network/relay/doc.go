// Package relay lets callers reach nodes that can only dial out, through a machine that is not a member.
//
// A node's [Client] keeps a control connection to the [Server]. A caller starts its ordinary TLS handshake with
// the server, which reads only the ClientHello, has the node call back, and copies bytes between the two. That pair
// of connections is a circuit. The server dials nobody, and stores only what is in its [Dir].
//
// Neither end trusts the other:
//
//   - A node is registered under the name of the key that it has proven, so the secret gives no other name.
//   - Lockstep's protocols are forwarded only by that name. All else goes to the key in the server's own settings.
//   - A ticket works once, and only for the key that it was sent to.
//   - Messages have a fixed size, and contain no text.
//   - Each of the server's connections counts towards a limit; see limits.go. The client limits its call-backs.
//
// The messages are described in docs/design/relay.md.
package relay
