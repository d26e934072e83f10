package meta

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// rollback restores p to its state at target. An empty p means the whole folder.
func (c *commit) rollback(p id.Path, target id.Revision) (reason string, err error) {
	if p != "" {
		if reason, err := c.rollbackParents(p, target); err != nil || reason != "" {
			return reason, err
		}
	}
	c.undo = &undoing{under: p, target: target}
	d, err := c.past()
	if err != nil {
		return "", err
	}
	return "", d.differences(c.folder, p, c.head.Revision, target, maxTouched, func(after, before version) error {
		return c.replace(version{Version: Version{Path: after.Path, Entry: before.Entry}}, after, true)
	})
}

// rollbackParents recreates the parent directories of p if p existed at target.
func (c *commit) rollbackParents(p id.Path, target id.Revision) (reason string, err error) {
	old, _, err := c.at(p, target)
	if err != nil || !old.live() {
		return "", err
	}
	for q := p.Dir(); q != ""; q = q.Dir() {
		v, _, err := c.newest(q)
		if err != nil {
			return "", err
		}
		if v.live() && v.Entry.Kind != Dir {
			return fmt.Sprintf("%q is now a %s; roll back %q instead", string(q), v.Entry.Kind, string(q)), nil
		}
	}
	return "", c.ensureParents(p, false)
}

// LevelUndelete is the feature level that introduced RollbackCmd.Undelete.
const LevelUndelete uint32 = 4

// undelete applies a rollback that only creates paths; see RollbackCmd.Undelete.
func (c *commit) undelete(cmd RollbackCmd) (reason string, err error) {
	var cluster rowCluster
	if _, err := (reader{c.t}).row([]byte{keyCluster}, &cluster); err != nil {
		return "", err
	}
	if cluster.Level < LevelUndelete {
		return ReasonUnsupported, nil
	}
	for _, p := range cmd.Undelete {
		if err := p.Check(); err != nil {
			return err.Error(), nil
		}
	}
	for _, p := range cmd.Undelete {
		if err := c.undeletePath(p, cmd.Target); err != nil {
			return "", err
		}
		if err := c.checkBudget(); err != nil {
			return "", err
		}
	}
	return "", nil
}

// undeletePath recreates p as it was at target, unless that would replace something.
func (c *commit) undeletePath(p id.Path, target id.Revision) error {
	now, ok, err := c.newest(p)
	if err != nil || now.live() || now.hidden() {
		return err
	}
	old, _, err := c.at(p, target)
	if err != nil || !old.live() {
		return err
	}
	if blocked, err := c.rollbackParents(p, target); err != nil || blocked != "" {
		return err
	}
	return c.replace(version{Version: Version{Path: p, Entry: old.Entry}}, now, ok)
}
