package exchange

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/ctxutil"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// A batch ends when it has batchVersions versions or batchBytes bytes.
	batchVersions = 1024
	batchBytes    = 32 << 20
	// settleDelay lets a save be installed and passed on before its content is stored.
	settleDelay = 50 * time.Millisecond
	// firstRetry and maxRetry bound the delay between attempts at the versions that are missing.
	firstRetry = time.Second
	maxRetry   = 15 * time.Minute
	// lostAfter is the number of attempts after which a missing version counts as lost, if a later
	// save has replaced it. That happens if a large file is overwritten before its author has packed it.
	lostAfter = 3
)

// version is the content of a file in a carried save.
type version struct {
	entry   entry.ID
	content entry.Content
	author  id.Node
	// attempts counts how often nobody could supply it.
	attempts int
	// replaced is true if a later save in the queue gives the entry other content, or deletes it.
	replaced bool
}

// stock is how far a stocker has got. Its map is never modified.
type stock struct {
	// tried is the position in this node's queue up to which every version has been stored or is missing.
	tried id.Sequence
	// lacking has the authors of the versions that are missing and not lost.
	lacking map[id.Node]bool
	// noRoom is true if the latest attempt failed for lack of disk space.
	noRoom bool
}

// A stocker stores the content of the carried saves in a folder's queue, whether or not this node installs
// them. Garbage collection keeps that content for as long as the saves are queued, and the keepers take
// over when they are committed. A missing version does not hold up later ones.
type stocker struct {
	service *Service
	folder  id.Folder
	engine  *folder.Engine
	grown   chan struct{} // has a value if the queue may have grown

	// These belong to run.
	tried   id.Sequence
	missing []*version
	noRoom  bool

	mu        sync.Mutex
	published stock
}

func newStocker(s *Service, f id.Folder, e *folder.Engine) *stocker {
	return &stocker{service: s, folder: f, engine: e, grown: make(chan struct{}, 1)}
}

func (s *stocker) wake() {
	select {
	case s.grown <- struct{}{}:
	default:
	}
}

func (s *stocker) progress() stock {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.published
}

// run stores versions until ctx is done. It retries the missing ones with a growing delay, which starts
// again when a peer has news.
func (s *stocker) run(ctx context.Context) {
	ctx = peers.WithPriority(ctx, peers.Background, 0)
	peerChanged, stop := s.service.opts.Peers.Watch()
	defer stop()
	delay := firstRetry
	var retry <-chan time.Time // nil unless something is missing
	for {
		if err := s.storeNew(ctx); err != nil && ctx.Err() == nil {
			s.service.log.Warn("cannot store the content of saves from other machines", "folder", s.folder, "error", err)
		}
		if len(s.missing) == 0 {
			delay = firstRetry
		} else if retry == nil {
			retry = time.After(delay)
		}
		select {
		case <-ctx.Done():
			return
		case <-s.grown:
			_ = ctxutil.Sleep(ctx, settleDelay) // storeNew notices the end of ctx.
		case <-peerChanged:
			if delay > firstRetry {
				delay = firstRetry
				retry = nil
			}
		case <-retry:
			s.missing = s.store(ctx, s.missing)
			s.publish()
			delay = min(2*delay, maxRetry)
			retry = nil
		}
	}
}

// storeNew tries the versions that have been queued since the last call.
func (s *stocker) storeNew(ctx context.Context) error {
	for ctx.Err() == nil {
		var list versionList
		list.follow(s.missing...)
		next, err := s.service.opts.Proposer.ReadDurable(s.folder, s.tried, list.take)
		if err != nil {
			return fmt.Errorf("read the queue: %w", err)
		}
		if next == s.tried {
			return nil
		}
		s.missing = append(s.missing, s.store(ctx, list.found)...)
		s.tried = next
		s.publish()
	}
	return ctx.Err()
}

// store returns the versions that it could not store. It yields to the engine before each batch, which
// also lets it copy from the installed files instead of downloading them again.
func (s *stocker) store(ctx context.Context, versions []*version) (missing []*version) {
	for len(versions) > 0 {
		s.awaitInstalls(ctx)
		batch := firstBatch(versions)
		unavailable, err := s.service.opts.Store(ctx, s.folder, batch)
		wasFull := s.noRoom
		s.noRoom = workspace.IsDiskFull(err)
		if err != nil {
			if ctx.Err() == nil && !wasFull {
				s.service.log.Warn("cannot store the content of saves from other machines", "folder", s.folder, "error", err)
			}
			return append(missing, versions...)
		}
		for _, i := range unavailable {
			versions[i].attempts++
			missing = append(missing, versions[i])
		}
		versions = versions[len(batch):]
	}
	return missing
}

func firstBatch(versions []*version) (batch []meta.Content) {
	var size int64
	for _, v := range versions {
		if len(batch) == batchVersions || size >= batchBytes {
			break
		}
		batch = append(batch, meta.Content{Position: meta.Position{ID: v.entry}, Content: v.content})
		size += v.content.Size
	}
	return batch
}

func (s *stocker) awaitInstalls(ctx context.Context) {
	for ctx.Err() == nil {
		changed := s.engine.Changed()
		if s.engine.InstallState() != folder.Installing {
			return
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

func (s *stocker) publish() {
	lacking := map[id.Node]bool{}
	for _, v := range s.missing {
		if isLost := v.replaced && v.attempts >= lostAfter; !isLost {
			lacking[v.author] = true
		}
	}
	s.mu.Lock()
	s.published = stock{tried: s.tried, lacking: lacking, noRoom: s.noRoom}
	s.mu.Unlock()
	s.service.progressed()
}

// versionList collects the versions in the carried saves of a queue, and notes which get replaced.
type versionList struct {
	found   []*version
	changes int
	// current has the versions that have not been replaced, by entry.
	current map[entry.ID][]*version
}

// follow makes the list note when the given versions get replaced.
func (l *versionList) follow(versions ...*version) {
	if l.current == nil {
		l.current = map[entry.ID][]*version{}
	}
	for _, v := range versions {
		if !v.replaced {
			l.current[v.entry] = append(l.current[v.entry], v)
		}
	}
}

// take reads a proposal, unless the list is long enough.
func (l *versionList) take(it local.Item) (bool, error) {
	if l.changes >= batchVersions {
		return false, nil
	}
	commit, _, err := queuedEdit(it)
	if err != nil {
		return false, err
	}
	for _, c := range meta.Edits(commit) {
		l.changes++
		l.add(commit.Author, c)
	}
	return true, nil
}

// add takes a change. Its author is zero if that is this node, which has stored the content itself.
func (l *versionList) add(author id.Node, c entry.Change) {
	if c.New.Content == c.Old.Content {
		return
	}
	l.current[c.ID] = slices.DeleteFunc(l.current[c.ID], func(v *version) bool {
		v.replaced = v.content == c.Old.Content
		return v.replaced
	})
	if author.IsZero() || c.New.Kind != entry.File || c.New.Size == 0 {
		return
	}
	v := &version{entry: c.ID, content: c.New.Content, author: author}
	l.found = append(l.found, v)
	l.follow(v)
}
