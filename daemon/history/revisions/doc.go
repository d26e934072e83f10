// Package revisions finds the revisions and versions that users name, and numbers them for clients.
// Reading, rewinding and resolving conflicts share it, so that they agree on what a name means.
//
// # Queued saves
//
// [Views] applies saves that wait for a quorum to a private copy of the state machine,
// where they are ordinary revisions after the head. Their positions are provisional,
// so every revision number in a response goes through [PublicNumber].
//
// # Names
//
// Users name a revision by number, tag, offset from the head, or time. If that
// revision was pruned, a [Resolver] substitutes a retained one where that is meaningful,
// and the result carries a notice. A time before the first revision means the
// empty folder in a diff. Other commands reject it, so that a mistyped time
// cannot make a rollback delete everything.
package revisions
