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
