// Package admin implements the commands that remove members, change their settings,
// transfer leadership and recover a cluster.
//
// Peers refuse a member's connections as soon as its removal is committed, so
// everything it has must be handed over first:
//
//  1. Check that a remaining member has its latest files. Only members that answer
//     a fresh poll count.
//  2. Wait until the watermarks of the remaining keepers cover all that it may have.
//  3. Set vote=never, and wait until it is a learner.
//  4. Repeat steps 1 and 2, since it may have kept committing.
//  5. Commit the removal with the number of its proposals that are covered.
//     The state machine rejects the removal if there are more by then.
//
// A forced removal waits only briefly, and reports what the checks find. A node that leaves
// sends its changes, and then takes the same steps on itself. For it, files that another keeper
// holds only in history pass step 1.
package admin
