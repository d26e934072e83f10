// Package discovery keeps the address book current as machines move between networks.
//
// A [Service] watches the network interfaces and the clock. When an address changes or the machine
// wakes from sleep, it updates this node's announced addresses and tells the transport to reconnect.
// It also finds members on the local network with multicast DNS (RFC 6762).
//
// # Multicast DNS
//
// While some member has no direct connection, a node sends a one-shot query from each of its
// addresses, with exponential backoff. It asks for the TXT record of BEACON._lockstep._tcp.local.
// BEACON holds the sender's address, and each member answers with a beacon of its own. Both sides
// thus learn an address, which matters if only one of them accepts connections.
//
// A beacon is signed with the node's key, and then encrypted with a key derived from the cluster ID.
// Strangers cannot read it or link it to other beacons. Forged queries get no answer, and a replayed
// beacon cannot displace a newer one. The result is only a hint, since TLS verifies the remote key.
package discovery
