// Package scrub detects and repairs corruption in a node's stored data.
//
// The [Scrubber] checks, in order: synced files, packs and clones, the chunk
// index and databases, each folder's hash chain, and the availability of every
// version's content. A scheduled scrub is rate-limited and saves its position, so
// it survives restarts. `lockstep history verify` runs the same checks at full speed and
// takes priority.
//
// The remedy depends on what is corrupt:
//
//   - The [Repairer] recovers lost chunks automatically, from local files or
//     peers. It keeps trying for as long as anything references them.
//   - The node quarantines and rebuilds a corrupt database.
//   - Synced files and pack headers are rewritten only with --repair.
//   - With --repair, a broken hash chain makes the node rejoin the cluster. This
//     happens at most once a day, and only if the other members have a quorum.
package scrub
