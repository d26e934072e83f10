// Package cluster tracks a node's membership in its cluster.
//
//   - [Members] is the member list that authorizes connections.
//   - [Quorum] reports whether commands can be committed.
//   - [Admission] issues invites and admits nodes.
//
// A component that finds the node's cluster state unusable returns a [FatalError],
// which package rejoin handles. Package node/admin removes members and changes roles.
package cluster
