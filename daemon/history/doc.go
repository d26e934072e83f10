// Package history implements the commands that read a folder's history: ls, log, show, diff, cat,
// restore and the list of tags. Packages rewind and conflicts have those that change it.
//
// Each query reads one consistent view of the local state machine and works offline.
//
// # Checkpoints and stopped nodes
//
// The queries are methods of a reader, which reads one history. A [Library] chooses the reader for
// each request: that of the current history, or one over the state machine of a checkpoint. It also
// works without a running node.
//
// # Leases
//
// Any member may prune a revision while it is being read, and its content may be
// stored on any member. A reader therefore acquires a [Lease] before it opens its
// view. After marking, local garbage collection calls [Leases.AwaitPrunedReads],
// and peers call [Leases.ReadsPruned]. So nothing is freed while pruned history
// is being read.
package history
