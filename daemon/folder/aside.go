package folder

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// RecordSetAside queues the files that have been set aside, which otherwise happens in the background. It needs no
// quorum, and does nothing unless the folder is syncing.
func (e *Engine) RecordSetAside(ctx context.Context) {
	if !e.opts.Paused && e.board.get().phase == StateScanning {
		e.aside.Record(ctx)
	}
}

// strictestRule returns a rule that ignores a file at p, if there is one. Only the watcher knows of the ignore files that
// are still to come, but it has not read those of every directory.
func (s *scope) strictestRule(f vfs.FS, p id.Path) ignore.Match {
	const isDir = false
	if rule := s.watch.RuleOnDisk(f, p, isDir); rule.Ignored() {
		return rule
	}
	return s.watch.Rule(p, isDir)
}

// queue commits b and queues cmd atomically.
func (in *inbox) queue(ctx context.Context, b *local.Batch, cmd command.Command) error {
	return in.do(ctx, func(l *loop) error {
		_, err := l.outbox.Add(b, cmd)
		return err
	})
}
