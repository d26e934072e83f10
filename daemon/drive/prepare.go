package drive

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// The pause between attempts to fetch rules doubles from firstRulesPause to lastRulesPause. That covers the
// time in which a daemon connects after it has started. Further attempts wait for a change to the folder.
const (
	firstRulesPause = time.Second
	lastRulesPause  = 32 * time.Second
)

// Watch implements api.OpDriveWatch. It is Trees.Watch, and meanwhile keeps the folder's top ignore file
// loaded, so that the client can still create files when no other machine is reachable.
func (w *Writer) Watch(ctx context.Context, r api.DriveWatchRequest, emit func(api.DriveEvent) error) error {
	f, err := w.opts.Trees.Folder(r.Folder)
	if err != nil {
		return err
	}
	var loader sync.WaitGroup
	defer loader.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changed := make(chan struct{}, 1)
	if !f.IsMirror() {
		loader.Go(func() { w.keepRulesLoaded(ctx, f.ID, changed) })
	}
	return w.opts.Trees.Watch(ctx, r, func(event api.DriveEvent) error {
		select {
		case changed <- struct{}{}:
		default:
		}
		return emit(event)
	})
}

// keepRulesLoaded runs until ctx is done. It reports no failure, because a change that needs the rules will.
func (w *Writer) keepRulesLoaded(ctx context.Context, f id.Folder, changed <-chan struct{}) {
	var retry <-chan time.Time
	pause := firstRulesPause
	for {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-retry:
		}
		retry = nil
		if err := w.loadTopRules(ctx, f); err == nil {
			pause = firstRulesPause
		} else if pause <= lastRulesPause {
			retry = time.After(pause)
			pause *= 2
		}
	}
}

// loadTopRules reads committed state, because the content of a queued ignore file is on this machine.
func (w *Writer) loadTopRules(ctx context.Context, f id.Folder) error {
	var files []ignoreFile
	committed := route{folder: f, read: w.readCommitted}
	err := committed.readTree(func(_ *meta.View, tree *history.Tree) error {
		files = ignoreFilesAbove(tree, ignore.Name)
		return nil
	})
	if err != nil || len(files) == 0 {
		return err
	}
	_, err = w.ignored.rulesOf(ctx, f, files[0].version)
	return err
}
