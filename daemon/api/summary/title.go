package summary

import (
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

// Titled returns a copy of r that calls folders by their titles. It is only for messages, because the commands in
// hints would need quotes.
func Titled(folders []api.FolderStatus, r *reason.Reason) *reason.Reason {
	if r == nil {
		return nil
	}
	titled := *r
	titled.Folder = Title(folders, r.Folder)
	titled.Cause = Titled(folders, r.Cause)
	return &titled
}
