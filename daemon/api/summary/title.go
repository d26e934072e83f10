package summary

import (
	"cmp"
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

// titled returns a copy of r in which r and its causes have the titles that st knows for their folders.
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
	c.Cause = titled(st, r.Cause)
	return &c
}

// allTitled applies titled to a copy of reasons.
func allTitled(st *api.Status, reasons []*reason.Reason) []*reason.Reason {
	out := slices.Clone(reasons)
	for i, r := range reasons {
		out[i] = titled(st, r)
	}
	return out
}
