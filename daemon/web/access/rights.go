package access

import (
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// checkPlan words the decision of meta.Rights about a commit. It also keeps the names of mounts free, which is no
// matter of rights, and so is unknown to the state machine.
func (s *sight) checkPlan(changes []entry.Change) error {
	rights := meta.Rights{Share: s.share, Paths: s.paths(), Shares: s.view.Shares()}
	refusal := rights.Check(s.tree, changes, chargeFor(changes))
	switch refusal.Lacks {
	case meta.RightWrite:
		return pathError(reason.DriveReadOnly, "")
	case meta.RightQuota:
		return ErrOverQuota
	case meta.RightRoot:
		return errForbidden
	case meta.RightReplace:
		return errNotOwn
	}
	for _, change := range changes {
		arrives := change.New.Exists() && change.New.Location != change.Old.Location
		if arrives && s.isReserved(change.New.Location) {
			return errMountName
		}
	}
	if refusal.Lacks == 0 {
		return nil
	}
	err := s.explain(refusal.Path)
	rights.Paths = s.share.PathsAt(level.PersonalNames)
	if rights.Paths == s.paths() || rights.Check(s.tree, changes, 0).Lacks != 0 {
		return err
	}
	return protectedError(PublicText(err) + " This will work once whoever runs your server has finished upgrading it.")
}
