package status

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/meta"
)

// transfers lists the files of a folder that are being sent or received. copies supplies the names of the backups,
// which are not members and so are unknown to c.Members.
func (c *ClusterReporter) transfers(folder *meta.FolderView, copies meta.Replication) (out []api.Transfer, err error) {
	running := c.Objects.Transfers(folder.ID())
	if len(running) == 0 {
		return nil, nil
	}
	tree := folder.Entries()
	for _, t := range running {
		path := tree.Path(t.Entry)
		if path == "" {
			// This node has not yet applied the revision that names the file.
			continue
		}
		out = append(out, api.Transfer{
			Path:    string(path),
			Node:    cmp.Or(copies.Keeper(t.Node).Name, c.Members.Name(t.Node)),
			Sending: t.Sending,
			History: t.Background,
			Deleted: !tree.Head(t.Entry).IsLive(),
		})
	}
	slices.SortFunc(out, func(a, b api.Transfer) int { return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.Node, b.Node)) })
	return out, tree.Close()
}
