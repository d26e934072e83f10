// Package repository is the encrypted format of a backup. It stores content and snapshots of the metadata in a
// [backend.Backend], which may be an S3 bucket, a directory or an SFTP server. Package backup decides what to store
// and when. docs/design/formats.md describes the objects.
//
// Every object is an age file for one X25519 identity, the recovery key. The matching recipient is
// never stored or shown, so only a holder of the key can create an object that decrypts.
//
// A process may be killed at any point. A pack is uploaded before it is indexed, a snapshot after
// the packs that it needs, and a replacement before the object that it replaces is deleted. The
// local index is a cache that [Open] brings up to date from the packs' tables of contents.
//
// When a newer snapshot is written, the older one stays, with the content that it needs, until the caller of
// [Repository.Collect] lets it expire. Nothing in a later snapshot can shorten that time, so a mistake or an attack
// that empties the history does not empty the backup at once.
//
// Garbage normally becomes deletable only after a new snapshot, for which a full repository has no room.
// [CollectOptions.Full] frees space without a new snapshot, after the same delay.
//
// One node writes a repository. It checks the owner object before each upload and deletion, so
// after a takeover only the requests that it has already begun can complete.
package repository
