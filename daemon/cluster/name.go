package cluster

import (
	"context"
	"errors"
	"log/slog"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// PublishName renames this node if its member record differs from name, which comes from
// config.toml and may be empty. It makes at most one proposal, and returns nil if ctx is done first.
func PublishName(ctx context.Context, self id.Node, name string, m *meta.StateMachine, p *propose.Proposer, log *slog.Logger) error {
	if name == "" {
		return nil
	}
	changed, stop := m.WatchRecords()
	defer stop()
	for {
		v := m.View()
		record, ok, err := v.Members().Get(self)
		if err = errors.Join(err, v.Close()); err != nil {
			return err
		}
		if ok && record.Name != name {
			break
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
	out, err := p.Do(ctx, command.NodeCmd{Op: command.NodeUpdate, Record: command.NodeRecord{ID: self, Name: name}})
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		return err
	case out.Kind == meta.Refused:
		log.Error("cluster rejected this node's name", "name", name, "reason", out.Reason)
	case string(out.Detail) != name:
		log.Warn("name in config.toml is already in use; using another", "name", string(out.Detail))
	}
	return nil
}
