package folder

import (
	"context"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

const (
	// recountDelay lets a burst of changes end before the paths are counted.
	recountDelay = 250 * time.Millisecond
	// recountRestFactor is how many times longer than a count took the next one waits, unless the
	// rules change.
	recountRestFactor = 100
)

// stillSynced schedules the counting of the paths that sync although a rule ignores them. That reads
// the whole synced tree, so it is done in the background, and Info returns the last result.
type stillSynced struct {
	rulesChanged chan struct{}
	treeChanged  chan struct{}
	counting     sync.Mutex // keeps an older count from replacing a newer one
}

func newStillSynced() *stillSynced {
	return &stillSynced{rulesChanged: make(chan struct{}, 1), treeChanged: make(chan struct{}, 1)}
}

func (s *stillSynced) noteRules() { raise(s.rulesChanged) }

func (s *stillSynced) noteTree() { raise(s.treeChanged) }

// raise puts a value in a channel unless it is full.
func raise(flag chan<- struct{}) {
	select {
	case flag <- struct{}{}:
	default:
	}
}

// awaitChange returns when the rules have changed, when the tree has changed and rest has passed, or
// when ctx is done.
func (s *stillSynced) awaitChange(ctx context.Context, rest time.Duration) {
	select {
	case <-ctx.Done():
	case <-s.rulesChanged:
	case <-time.After(rest):
		select {
		case <-ctx.Done():
		case <-s.rulesChanged:
		case <-s.treeChanged:
		}
	}
}

// runStillSynced keeps Info.StillSynced, Info.IgnoredHere and Info.Withheld current until ctx is done.
func (e *Engine) runStillSynced(ctx context.Context) error {
	var rest time.Duration
	for {
		e.stillSynced.awaitChange(ctx, rest)
		if ctxutil.Sleep(ctx, recountDelay) != nil {
			return nil
		}
		start := time.Now()
		e.countStillSynced(ctx)
		e.countIgnoredHere(ctx)
		e.countWithheld(ctx)
		rest = recountRestFactor * time.Since(start)
	}
}

func (e *Engine) countStillSynced(ctx context.Context) {
	e.stillSynced.counting.Lock()
	defer e.stillSynced.counting.Unlock()
	if e.opts.Guest != nil { // It cannot stop them from syncing.
		return
	}
	_, count, err := e.findStillSynced(ctx)
	if err != nil {
		e.ws.Log.Debug("failed to count the synced paths that are ignored", "error", err)
		return
	}
	if count != e.board.get().stillSynced {
		e.board.update(func(s *snapshot) { s.stillSynced = count })
	}
}

func (e *Engine) countIgnoredHere(ctx context.Context) {
	before := e.board.get()
	hasLocalRules := e.selection.Load() != e.opts.Only
	if !hasLocalRules || !before.pulls.LeavesOut {
		return
	}
	view := e.ws.Machine.View()
	defer view.Close()
	head, err := view.Head(e.ws.ID)
	count := 0
	if err == nil {
		err = view.Tree(e.ws.ID, "", head.Revision, func(v meta.Version) error {
			isDir := v.Entry.Kind == entry.Dir
			if e.opts.Only.Includes(v.Path, isDir) && !e.includes(v.Path, isDir) {
				count++
			}
			return ctx.Err()
		})
	}
	if err != nil {
		e.ws.Log.Debug("failed to count the paths that are ignored only here", "error", err)
		return
	}
	if count != before.ignoredHere {
		e.board.update(func(s *snapshot) { s.ignoredHere = count })
	}
}

// findStillSynced returns the topmost synced paths that a rule ignores on all nodes, and the number of
// paths at and below them.
func (e *Engine) findStillSynced(ctx context.Context) (tops []id.Path, count int, err error) {
	var dir id.Path
	rules := e.watch.RulesIn(dir)
	err = e.ws.Local.Below(e.ws.ID, "", func(p id.Path, row local.Row) error {
		if len(tops) > 0 && p.Within(tops[len(tops)-1]) {
			count++
			return nil
		}
		if p.Dir() != dir {
			dir = p.Dir()
			rules = e.watch.RulesIn(dir)
		}
		// An ignore file that matches its own rules is still needed by the other nodes.
		if rules.Match(p, row.Kind == entry.Dir).IgnoredEverywhere() && row.Name != ignore.Name {
			tops = append(tops, p)
			count++
		}
		return ctx.Err()
	})
	return tops, count, err
}
