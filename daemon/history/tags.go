package history

import (
	"context"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// tags lists the tags of one folder, or of all that are not private, sorted by folder name.
func (s *reader) tags(ctx context.Context, r api.TagsRequest) ([]api.Tag, error) {
	v := s.views.Committed()
	defer v.Close()
	recs, err := s.source.folders(v)
	if err != nil {
		return nil, err
	}
	var out []api.Tag
	found := r.Folder == ""
	for _, f := range recs {
		if r.Folder != "" && f.Name != r.Folder {
			continue
		}
		if r.Folder == "" && s.source.isPrivate(f) {
			continue
		}
		found = true
		folder := v.In(f.ID)
		tags, err := folder.Tags()
		if err != nil {
			return nil, err
		}
		for _, t := range tags {
			x, err := s.resolver.DescribeTag(folder, f, t)
			if err != nil {
				return nil, err
			}
			out = append(out, x)
		}
	}
	if !found {
		return nil, reason.Errorf(reason.UnknownFolder(), "there is no folder %q", r.Folder)
	}
	slices.SortStableFunc(out, func(a, b api.Tag) int { return strings.Compare(a.Folder, b.Folder) })
	return out, nil
}
