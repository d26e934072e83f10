// Package thin implements the history=thin folder setting, and re-replicates the
// content of members that leave the cluster.
//
// A thin folder avoids storing a second copy of its files. Current versions are
// backed by reflink clones where the filesystem supports them, and by the files
// themselves otherwise. Old versions are evicted during garbage collection once a
// keeper promises to store them. A keeper is an online member that syncs the
// whole folder with full history and does not have the learner role.
//
// Eviction follows a fixed order so that the last copy is never lost:
//
//  1. The node stops making promises for its thin folders.
//  2. It records in the Raft log that it may lack versions it committed.
//  3. It asks keepers for promises and evicts only the promised chunks.
//
// Removing a member first demotes it to learner and then checks who has its
// content. Either the evicting node sees the demotion and does not rely on that
// member, or the removal sees the record from step 2 and does not rely on the
// evicting node.
//
// With --accept-loss, a node may also rely on its files alone for the current
// versions it committed. Overwriting such a file can destroy that version.
package thin
