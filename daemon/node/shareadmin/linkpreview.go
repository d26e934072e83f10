package shareadmin

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// previewLink answers the dry run of a link. It works even if no machine serves links yet.
func (s *Service) previewLink(ctx context.Context, action string, r api.ShareLinkRequest, isOwner bool) (api.ShareLink, error) {
	if r.UploadOnly { // Such a link shows nothing, and its directory need not exist yet.
		return api.ShareLink{Shows: &api.LinkContent{}}, nil
	}
	subject, err := s.resolveLink(ctx, action, r, isOwner)
	if err != nil {
		return api.ShareLink{}, err
	}
	v := meta.SharedState{StateMachine: s.opts.Machine}.View()
	defer v.Close()
	shows, err := countShown(ctx, v.In(subject.folder.ID), subject)
	if err != nil {
		return api.ShareLink{}, fmt.Errorf("%s: count the files in %s: %w", action, r.Target, err)
	}
	place := api.Guest{Folder: subject.folder.Name, Path: api.RawPath(subject.root.Path)}
	return api.ShareLink{Guest: place, File: subject.root.Entry.Kind == entry.File, Shows: &shows}, nil
}

// countShown counts the files that a link's visitors would see. Package access hides the others from them.
func countShown(ctx context.Context, folder *meta.FolderView, subject linkSubject) (api.LinkContent, error) {
	shows := api.LinkContent{Private: subject.folder.Person() != ""}
	head, err := folder.Head()
	if err != nil {
		return shows, err
	}
	err = folder.Tree(subject.root.Path, cmp.Or(subject.revision, head.Revision), func(x meta.Version) error {
		below := strings.TrimPrefix(string(x.Path), string(subject.root.Path))
		isHidden := strings.Contains("/"+below, "/.")
		if x.Entry.Kind == entry.File && !x.Purged && !isHidden {
			shows.Files++
			shows.Bytes += x.Entry.Size
		}
		return ctx.Err()
	})
	return shows, err
}
