// Package admin implements the commands that remove members, change their settings,
// transfer leadership and recover a cluster.
//
// Peers refuse a member's connections as soon as its removal is committed, so
// everything it has must be handed over first:
//
//  1. Check that the remaining members have its latest files and old versions.
//     Only members that answer a fresh poll count.
//  2. Set vote=never, and wait until it is a learner.
//  3. Drain it: the remaining members pack the latest versions that it stores.
//  4. Check again, since it may have kept committing.
//  5. Commit the removal with the number of its proposals that the drain covered.
//     The state machine rejects the removal if there are more by then.
//
// A forced removal skips the drain and only reports what the checks find.
package admin
