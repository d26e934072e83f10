// Package gc prunes old revisions and frees the chunks that nothing references.
//
// Pruning is cluster-wide. The [Pruner] on one member evaluates a folder's
// retention policy and commits the result through Raft in bounded batches. A new
// policy is applied automatically only after a day.
//
// A wrong clock must never make history look old, because old history is deleted. So whatever expires must be old
// enough by two measures: its timestamp, and [Clock.Ages], which counts from when this node first saw it and leaves
// out large jumps of the system clock.
//
// Collection is local to each node. The [Collector] proceeds in this order:
//
//  1. The [Marker] checks that the node knows its complete history.
//  2. For an eviction, it indexes the current files and catches up with the leader.
//  3. The Marker marks all referenced chunks (see package liveset).
//  4. Online peers confirm that they are not reading pruned history.
//  5. The chunk store frees the unmarked chunks.
//
// A keeper of a folder is a node or backup that is assigned to store the folder's history (see package keeper).
// What a node stores of the other folders is its cache. An eviction is a collection that also frees the cached
// content that enough keepers hold.
//
// Pruned or purged content stays in a checkpoint for a while (see package checkpoint). The Collector drops the
// checkpoints that have expired, and then collects.
//
// An error before the last step frees nothing. A lost manifest is such an error,
// because the chunks that it references are unknown. Without a retention policy
// or a full cache, garbage is collected only on request.
package gc
