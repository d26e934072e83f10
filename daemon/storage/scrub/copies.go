package scrub

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/meta"
)

// maxListed limits the under-replicated versions that are named for each folder.
const maxListed = 5

// countCopies records the versions of f that too few keepers hold.
func (v *verification) countCopies(ctx context.Context, f meta.Folder) (err error) {
	view := v.scrubber.machine.View()
	defer func() { err = errors.Join(err, view.Close()) }()
	r, err := view.Keepers(f.ID).Replication()
	if err != nil || f.Removed {
		return err
	}
	out := api.UnderReplicated{Folder: f.Name, Copies: r.Copies}
	folder := view.In(f.ID)
	err = folder.Contents(r.Durable(r.Copies), r.Head, func(c meta.Content) error {
		if r.Covered(c.Position, r.Copies) {
			return ctx.Err()
		}
		out.Versions++
		out.Bytes += c.Size
		if len(out.Oldest) == maxListed {
			return ctx.Err()
		}
		p, err := folder.PathOf(c.Position)
		text, _ := api.EncodePath(string(v.shownPath(f, p)))
		out.Oldest = append(out.Oldest, fmt.Sprintf("%s@%d", text, c.Revision))
		return err
	})
	if out.Versions > 0 {
		v.res.UnderReplicated = append(v.res.UnderReplicated, out)
	}
	return err
}
