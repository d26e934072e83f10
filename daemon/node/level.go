package node

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/meta"
)

// raiseLevel has the cluster use a feature level, which what needs it. A member that does not
// know the level would stop at the first command of it: so each has to have said that it does.
func (n *Node) raiseLevel(ctx context.Context, level uint32, what string) error {
	v := n.machine.View()
	c, err := v.Cluster()
	if err = errors.Join(err, v.Close()); err != nil || c.FeatureLevel >= level {
		return err
	}
	for _, m := range n.members.Nodes() {
		h, heard := n.peers.Last(m)
		if err := knowsLevel(n.members.name(m), h, heard, level); err != nil {
			return control.Errorf(control.CodeFailed, "%s: %s", what, err.Message).WithHint("%s", err.Hint)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, commitTime)
	defer cancel()
	if err := n.led(ctx); err != nil {
		return err
	}
	out, err := n.propose.Do(ctx, meta.FeatureCmd{Level: level})
	if err == nil && out.Kind == meta.Refused {
		err = control.Errorf(control.CodeFailed, "%s: %s", what, out.Reason)
	}
	return err
}

// knowsLevel says why a member may not know a feature level, by what was heard of it last.
func knowsLevel(name string, h peers.Heartbeat, heard bool, level uint32) *control.Error {
	switch {
	case !heard:
		return control.Errorf(control.CodeFailed, "%s may run an older version, which could not go on after it: it was not heard of since this daemon started", name).
			WithHint("start it, or end its membership with `lockstep node rm %s`", name)
	case h.Level < level:
		return control.Errorf(control.CodeFailed, "%s runs an older version (%s), which could not go on after it", name, h.Version).
			WithHint("update it first")
	}
	return nil
}
