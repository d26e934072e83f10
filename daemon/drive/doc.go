// Package drive is a folder's virtual filesystem, on which mounts, WebDAV and links are built. It works
// from metadata and the chunk store, and never from a synced directory.
//
// [Trees] answers questions about names and attributes. See docs/design/drive.md.
package drive
