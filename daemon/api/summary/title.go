package summary

import (
	"cmp"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
)

// Title returns a folder's name as people write it. It returns name itself if that is not among folders.
func Title(folders []api.FolderStatus, name string) string {
	for _, f := range folders {
		if f.Name == name && f.Title != "" {
			return f.Title
		}
	}
	return name
}

// titled returns a copy of r in which r and its causes have the titles that st knows for their folders and machines.
func titled(st *api.Status, r *reason.Reason) *reason.Reason {
	if r == nil {
		return nil
	}
	c := *r
	c.Title = cmp.Or(r.Title, st.UnsubscribedTitles[r.Folder])
	for _, f := range st.Folders {
		if f.Name == r.Folder {
			c.Title = f.Title
		}
	}
	titles := api.MachineTitles(st.Cluster.Nodes)
	maps.Copy(titles, st.Cluster.Titles)
	maps.Copy(titles, r.Titles)
	c.Titles = titles.Only(slices.Concat(r.Nodes, []string{r.Detail}, slices.Collect(maps.Keys(r.Titles)))...)
	c.Cause = titled(st, r.Cause)
	c.Since = titled(st, r.Since)
	return &c
}

// WithMachineTitles returns a copy of reasons whose machines have the given titles. It is for reasons outside a status.
func WithMachineTitles(members []api.ClusterMember, reasons ...*reason.Reason) []*reason.Reason {
	return allTitled(&api.Status{Cluster: api.ClusterStatus{Nodes: members}}, reasons)
}

// allTitled applies titled to a copy of reasons.
func allTitled(st *api.Status, reasons []*reason.Reason) []*reason.Reason {
	out := slices.Clone(reasons)
	for i, r := range reasons {
		out[i] = titled(st, r)
	}
	return out
}
