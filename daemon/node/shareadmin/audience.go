package shareadmin

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Audience handles api.OpShareAudience. It needs no quorum.
func (s *Service) Audience(_ context.Context, r api.AudienceRequest) (out api.DirectoryAudience, _ error) {
	folder, err := s.opts.Folders.ByName(r.Folder)
	if err != nil {
		return out, err
	}
	dir, _, err := drive.ParseIDs(api.DriveEntry{ID: r.Directory})
	if err != nil {
		return out, err
	}
	v := s.opts.Machine.View()
	defer v.Close()
	tree := v.In(folder.ID).Entries()
	// Without its parents, a directory would seem to be outside every link and login.
	if dir != entry.Root && tree.Head(dir).Kind != entry.Dir {
		return out, reason.Errorf(reason.DriveNotFound(""), "this directory is not in %q", folder.Name)
	}
	shares, err := v.Shares().All()
	if err != nil {
		return out, err
	}
	now := s.opts.Quorum.LeaderTime()
	for _, share := range shares {
		hasEnded := share.State(now) == meta.ShareRevoked || share.State(now) == meta.ShareExpired
		showsNewFiles := !share.UploadOnly && share.Revision == 0
		if share.Folder != folder.ID || hasEnded || !showsNewFiles || !share.Contains(dir, tree.Head) {
			continue
		}
		switch {
		case share.Kind == command.ShareLink:
			out.Link = true
		case share.Kind == command.ShareLogin:
			out.Login = true
		case !share.IsPerson() && !share.Kind.IsCredential():
			out.Others = true
		}
	}
	return out, tree.Err()
}
