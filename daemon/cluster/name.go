package cluster

import (
	"context"
	"errors"
	"log/slog"

	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/level"
	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// WrittenName holds the ways in which the user has named this node. Both may be empty.
type WrittenName struct {
	// Configured is from config.toml, and renames the node.
	Configured string
	// AtSetUp gives the node a title, if it has that name still.
	AtSetUp string
}

// update returns the name and the title that the node's record should have at a level.
func (w WrittenName) update(record command.NodeRecord, at level.Level) command.NodeRecord {
	want := command.NodeRecord{ID: record.ID, Name: record.Name, Title: record.Title}
	if w.Configured != "" {
		want.Name = spelling.MachineName(w.Configured)
		want.Title = spelling.MachineTitle(want.Name, w.Configured)
	} else if want.Title == "" {
		want.Title = spelling.MachineTitle(want.Name, w.AtSetUp)
	}
	if at < level.MachineTitles {
		want.Title = ""
	}
	return want
}

// PublishName updates this node's member record if its name or title differs from what was written. It makes at most one
// proposal, and returns nil if ctx is done first.
func PublishName(
	ctx context.Context, self id.Node, written WrittenName, m *meta.StateMachine, p *propose.Proposer, log *slog.Logger,
) error {
	if written == (WrittenName{}) {
		return nil
	}
	var want command.NodeRecord
	changed, stop := m.WatchRecords()
	defer stop()
	for {
		v := m.View()
		record, ok, err := v.Members().Get(self)
		if err = errors.Join(err, v.Close()); err != nil {
			return err
		}
		want = written.update(record, p.Level())
		differs := want.Name != record.Name || want.Title != record.Title
		if ok && differs {
			break
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
	out, err := p.Do(ctx, command.NodeCmd{Op: command.NodeUpdate, Record: want})
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		return err
	case out.Kind == meta.Refused:
		log.Error("cluster rejected this node's name", "name", want.Name, "reason", out.Reason)
	case string(out.Detail) != want.Name:
		log.Warn("name in config.toml is already in use; using another", "name", string(out.Detail))
	}
	return nil
}
