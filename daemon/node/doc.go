// Package node wires the daemon's components together. [Init] and [Join] set up a
// home directory, and [Run] runs the node in it.
//
// Start reading at node.go, which builds the node in layers. Each layer is built from
// the finished layers below it. From the bottom up, they are:
//
//	environment.go  identity, settings and log
//	stores.go       metadata, local state and content on disk
//	network.go      members and the connections to them
//	consensus.go    the replicated log, and membership
//	folders.go      the engines that sync folders
//	storage.go      backups, verification and garbage collection
//	history.go      reading and rewinding history, and the drive
//	sharing.go      guests, logins, links and devices
//	status.go       reports on all of the others
//
// Where a lower layer must call a higher one, the higher one registers a handler before
// anything runs; see handlers.go. api.go binds the operations of the control API to the
// components, and role.go lists what differs on the node of an accepted share.
//
// The node stops from the top down: first everything that commits or writes files, then
// leadership is transferred, then the network stops, and last the stores are closed.
//
// If any component fails, the whole node stops. After a corrupt store or a
// [cluster.FatalError], the daemon repairs the home directory and starts a new node
// in the same process, behind the same control socket. Other errors end the daemon.
package node
