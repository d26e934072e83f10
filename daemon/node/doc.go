// Package node wires the daemon's components together. [Init] and [Join] set up a
// home directory, and [Run] runs the node in it.
//
// Components are created in dependency order: stores, network, Raft, folders,
// history and storage, status, and finally the control API. They stop in reverse:
// first everything that commits or writes files, then leadership is transferred,
// then the network stops, and last the stores are closed.
//
// If any component fails, the whole node stops. After a corrupt store or a
// [cluster.FatalError], the daemon repairs the home directory and starts a new node
// in the same process, behind the same control socket. Other errors end the daemon.
package node
