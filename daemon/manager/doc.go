// Package manager manages the set of folders that a node syncs. [Registry] finds them and the
// [folder.Engine] of each, and is all that most of the daemon needs. [Manager] adds, changes and
// removes them, with a supervisor that keeps the engines running. [Service] implements the folder
// commands, and adds the pending folders.
//
// Folders are registered before the node answers any request, and stay registered
// while their engines restart. Commands and peers therefore always see all of them.
//
// Roots never overlap. This is checked against the other local folders, by path and
// by file identity, and against marker files above and below a new root.
//
// An engine's settings are fixed. To change them, pause a folder or move its root,
// the Manager stops the engine, saves the change and starts a new engine.
package manager
