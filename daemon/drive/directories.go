package drive

import (
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// MakeDirectories makes dir and its missing parents, each by one call of commit with a change that has only its Action
// and its Path. It is no error if something has a name already, because another upload may have been faster.
func MakeDirectories(dir id.Path, commit func(api.DriveChange) error) error {
	if dir == "" {
		return nil
	}
	change := api.DriveChange{Action: api.DriveMakeDirectory, Path: api.RawPath(dir)}
	err := commit(change)
	if fails(err, reason.DriveNotFound) && dir.Dir() != "" {
		if err := MakeDirectories(dir.Dir(), commit); err != nil {
			return err
		}
		err = commit(change)
	}
	if fails(err, reason.DriveExists) {
		return nil
	}
	return err
}

func fails(err error, kind reason.Func1[string]) bool {
	return err != nil && api.AsError(err).Cause.Is(kind)
}
