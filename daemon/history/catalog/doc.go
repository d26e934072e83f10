// Package catalog answers questions that history cannot answer quickly. It follows each folder's committed revisions
// from a cursor, so it adds nothing to a commit. It is local, and all of it can be made again from history.
//
// [Catalog] says whether anything below a directory has changed, and how large a directory is. Apps that sync ask both
// all the time. It is only in memory, and reads a folder's new revisions when it is asked about that folder. Whenever it
// cannot tell what has changed, as after a restart, it treats every directory as changed. Apps then list each directory
// once more, and transfer nothing.
//
// [Photos] lists photos and videos by the date on which they were taken. Dates must be read from the files, so it works
// in the background, and saves what it knows in the read cache. On a server it also has the thumbnails made.
package catalog
