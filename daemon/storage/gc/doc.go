// Package gc prunes old revisions and frees the chunks that nothing references.
//
// Pruning is cluster-wide. The [Pruner] on one member evaluates a folder's
// retention policy and commits the result through Raft in bounded batches. A new
// policy is applied automatically only after a day.
//
// No wrong clock may make history look old. So whatever expires must be old
// enough both by its timestamp and by [Clock.Ages], which counts from when this
// node first saw it and leaves out the jumps of the system clock.
//
// Collection is local to each node. The [Collector] proceeds in this order:
//
//  1. The [Marker] checks that the node knows its complete history.
//  2. For an eviction, it indexes the current files and catches up with the leader.
//  3. The Marker marks all referenced chunks (see package liveset).
//  4. Online peers confirm that they are not reading pruned history.
//  5. The chunk store frees the unmarked chunks.
//
// What is pruned or purged stays in a checkpoint for a while (see package
// checkpoint). The Collector drops those that have expired, and then collects.
//
// An error before the last step frees nothing. A lost manifest is such an error,
// because the chunks that it references are unknown. Without a retention policy
// or a full cache, garbage is collected only on request.
package gc
