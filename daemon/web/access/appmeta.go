package access

import (
	"context"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/web/appmeta"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// This file leads from an app's paths to package appmeta. Each file must be what Stat, List or Change has returned for
// its path.

// Checksum returns that of a file, if it is known.
func (n *Namespace) Checksum(p id.Path, file api.DriveEntry) (_ appmeta.Checksum, isKnown bool) {
	return n.shares.opts.AppMeta.Checksum(n.folderOf(p), storedContent(file))
}

// ComputeChecksum reads a file for its checksum. It fails unless the content is on this machine.
func (n *Namespace) ComputeChecksum(ctx context.Context, p id.Path, file api.DriveEntry) (appmeta.Checksum, error) {
	return n.shares.opts.AppMeta.Compute(ctx, n.folderOf(p), storedContent(file))
}

// SetChecksum stores the checksum that the caller has computed from the data of a save.
func (n *Namespace) SetChecksum(p id.Path, saved api.DriveEntry, sum appmeta.Checksum) error {
	return n.shares.opts.AppMeta.SetChecksum(n.folderOf(p), saved.Hash, sum)
}

// Properties returns those that apps have given to a file.
func (n *Namespace) Properties(p id.Path, file api.DriveEntry) appmeta.Properties {
	i, _, _ := drive.ParseIDs(file) // The entry is from this package.
	return n.shares.opts.AppMeta.Properties(n.folderOf(p), i)
}

// SetProperties replaces those of a file. It fails unless the client is an app that may change that file's folder.
func (n *Namespace) SetProperties(p id.Path, file api.DriveEntry, properties appmeta.Properties) error {
	if !n.IsApp() || !n.CanWrite(p) {
		return errForbidden
	}
	i, _, _ := drive.ParseIDs(file) // The entry is from this package.
	return n.shares.opts.AppMeta.SetProperties(n.folderOf(p), i, properties)
}

func (n *Namespace) folderOf(p id.Path) id.Folder { return n.resolve(p).access.share.Folder }

func storedContent(file api.DriveEntry) chunks.File {
	return chunks.File{Size: file.Size, Content: file.Hash, Manifest: file.Manifest}
}
