package host

import (
	"context"
	"io"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// Keepers tells which content the cluster cannot supply. *keeper.Service implements it.
type Keepers interface {
	IsUnavailable(ctx context.Context, f id.Folder, c meta.Content) bool
	EachUnavailable(ctx context.Context, f id.Folder, fn func(meta.Content) error) error
}

// sendWanted sends a protocol.Wanted for each version that the guest may see and whose content the cluster cannot
// supply, because the guest may have the only copy. This leaks nothing: the guest could find out the same by trying to
// read those versions.
func (f *openFeed) sendWanted(ctx context.Context) error {
	return f.server.opts.Keepers.EachUnavailable(ctx, f.guest.folder, func(c meta.Content) error {
		version, visible, err := f.visibleVersion(c.Position)
		if err != nil || !visible {
			return err
		}
		return f.emit(protocol.Item{Wanted: &protocol.Wanted{Of: version, Size: c.Size, Hash: c.Hash, Tree: c.Manifest}})
	})
}

// visibleVersion returns the reference by which a guest knows the version at p, and whether this guest may see that
// version.
func (f *openFeed) visibleVersion(p meta.Position) (protocol.VersionRef, bool, error) {
	v := f.server.opts.Machine.View()
	defer v.Close()
	share, err := f.server.servedShare(v, f.key)
	if err != nil {
		return protocol.VersionRef{}, false, err
	}
	folder := v.In(share.Folder)
	entries := folder.Entries()
	version := protocol.VersionRef{Entry: p.ID, Version: entries.Get(p).Version.Version}
	if err := entries.Err(); err != nil {
		return protocol.VersionRef{}, false, err
	}
	x, found, err := share.VisibleVersions(folder.Entries()).Find(version.Entry, version.Version)
	return version, found && x.ID == p.ID && x.Revision == p.Revision, err
}

// supply implements protocol.ServeOptions.Supply.
func (s *Server) supply(ctx context.Context, key id.Node, version protocol.VersionRef, content io.Reader) error {
	g, share, err := s.lookUp(key)
	if err != nil {
		return err
	}
	if err := g.commits.Wait(ctx); err != nil {
		return err
	}
	v := s.opts.Machine.View()
	x, found, err := share.VisibleVersions(v.In(share.Folder).Entries()).Find(version.Entry, version.Version)
	_ = v.Close() // read-only
	if err != nil {
		return err
	}
	if !found || x.Purged || x.Size == 0 {
		return &protocol.Refusal{Code: protocol.NotVisible}
	}
	// Take only content that the cluster really lacks, and otherwise report success without reading the upload.
	// Supplied content costs no quota, so a guest could otherwise make a member that keeps no history store all of the
	// folder's history.
	c := meta.Content{Position: meta.Position{Revision: x.Revision, ID: x.ID}, Content: x.Content}
	if !s.opts.Keepers.IsUnavailable(ctx, share.Folder, c) {
		return context.Cause(ctx)
	}
	return s.opts.Receiver.Supply(ctx, share, x.Content, content)
}
