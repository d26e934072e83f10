// Package manager manages the set of folders that a node syncs. [Manager] runs a
// [folder.Engine] for each, and [Service] implements the folder commands.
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
