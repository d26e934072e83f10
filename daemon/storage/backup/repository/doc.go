// Package repository stores content and metadata snapshots, encrypted, in a [backend.Backend]. The code
// calls each such store a bucket, whether it is on S3, in a directory or on an SFTP server.
// docs/design/formats.md describes the objects.
//
// Every object is an age file for one X25519 identity, the recovery key. The matching recipient is
// never stored or shown, so only a holder of the key can create an object that decrypts.
//
// A process may be killed at any point. A pack is uploaded before it is indexed, a snapshot after
// the packs that it needs, and a replacement before the object that it replaces is deleted. The
// local index is a cache that [Open] brings up to date from the packs' tables of contents.
//
// A snapshot that has been replaced stays, with the content that it needs, until the caller of
// [Repository.Collect] lets it expire. That does not depend on what later snapshots contain.
//
// A full bucket cannot take the snapshot that would release its garbage. [CollectOptions.Full] frees
// space without one, after the same delay.
//
// One node writes a repository. It checks the owner object before each upload and deletion, so
// after a takeover only the requests that it has already begun can complete.
package repository
