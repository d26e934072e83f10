// Package store holds the replicated metadata on disk and can replace it atomically with a snapshot.
//
// Each generation of the store is a complete key-value database in its own directory:
//
//	CURRENT                 the name of the active generation
//	gen-0000000000000003/   a database; see internal/kv
//
// [Store.Restore] makes a new generation durable before it updates CURRENT, and deletes the old one
// afterwards. Generations are reference counted, so readers are not disturbed by a restore.
//
// The database has no write-ahead log, because the Raft log serves as one. After a crash it contains
// a prefix of the committed batches that extends at least to the last [Store.Flush] or
// [Store.Checkpoint]. Package raftnode retains the log from that point on.
//
// Checkpoints share table files with the live database through hard links. They do not protect
// against disk corruption; the other members' replicas do.
package store
