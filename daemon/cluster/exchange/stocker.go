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
	"github.com/lockstep-sync/lockstep/meta/command"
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
	// lostAfter is how often in a row a peer must answer that it lacks a version before that peer is no
	// longer expected to supply it, if a later save has replaced it. That happens if a large file is
	// overwritten before its author has packed it.
	lostAfter = 3
)

// version is the content of a file in a carried save.
type version struct {
	entry   entry.ID
	content entry.Content
	// position is that of its save in this node's queue.
	position id.Sequence
	// denials counts the attempts in a row in which each peer has answered that it lacks the version.
	denials map[id.Node]int
	// replaced is true if a later save in the queue gives the entry other content, or deletes it.
	replaced bool
}

// deniedBy records an attempt that has failed, given the peers that answered it.
func (v *version) deniedBy(answered []id.Node) {
	denials := make(map[id.Node]int, len(answered))
	for _, peer := range answered {
		denials[peer] = v.denials[peer] + 1
	}
	v.denials = denials
}

// gap is a missing version.
type gap struct {
	position id.Sequence
	// lostOn has the peers that are not expected to supply it. See lostAfter.
	lostOn []id.Node
}

// gapsOf describes missing versions, as far as the first that is lost on no peer.
func gapsOf(missing []*version) (gaps []gap) {
	for _, v := range missing {
		g := gap{position: v.position}
		for peer, count := range v.denials {
			if v.replaced && count >= lostAfter {
				g.lostOn = append(g.lostOn, peer)
			}
		}
		gaps = append(gaps, g)
		if len(g.lostOn) == 0 {
			break
		}
	}
	return gaps
}

// stock is how far a stocker has got. What it refers to is never modified.
type stock struct {
	// tried is the position in this node's queue up to which every version has been stored or is missing.
	tried id.Sequence
	// gaps is in queue order. See gapsOf.
	gaps []gap
	// noRoom is true if the latest attempt failed for lack of disk space.
	noRoom bool
}

// lacks reports whether a version up to a position is missing, other than those that are lost on a peer.
func (s stock) lacks(peer id.Node, upTo id.Sequence) bool {
	return slices.ContainsFunc(s.gaps, func(g gap) bool { return g.position <= upTo && !slices.Contains(g.lostOn, peer) })
}

// isCompleteUpTo reports whether every version up to a position has been stored.
func (s stock) isCompleteUpTo(position id.Sequence) bool {
	if len(s.gaps) > 0 {
		return position < s.gaps[0].position
	}
	return position <= s.tried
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
	missing []*version // in queue order
	noRoom  bool
	online  []id.Node // as of the latest news of a peer

	mu        sync.Mutex
	published stock
}

func newStocker(s *Service, f id.Folder, e *folder.Engine) *stocker {
	return &stocker{service: s, folder: f, engine: e, grown: make(chan struct{}, 1)}
}

func (s *stocker) wake() { signal(s.grown) }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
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
	s.online = s.onlinePeers()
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
			s.forgetDisconnected()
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

func (s *stocker) onlinePeers() []id.Node {
	opts := &s.service.opts
	return slices.DeleteFunc(slices.Clone(opts.Members.Nodes()), func(n id.Node) bool { return !opts.Peers.Online(n) })
}

// forgetDisconnected drops the denials of the peers that have gone offline, because they may return with more.
func (s *stocker) forgetDisconnected() {
	before := s.online
	s.online = s.onlinePeers()
	for _, peer := range before {
		if len(s.missing) == 0 || slices.Contains(s.online, peer) {
			continue
		}
		for _, v := range s.missing {
			delete(v.denials, peer)
		}
		s.publish()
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
// also lets it copy from the installed files instead of downloading them again. The packer stores
// what is installed meanwhile.
func (s *stocker) store(ctx context.Context, versions []*version) (missing []*version) {
	for len(versions) > 0 {
		s.awaitInstalls(ctx)
		batch := firstBatch(versions)
		unavailable, answered, err := s.attempt(ctx, batch)
		wasFull := s.noRoom
		s.noRoom = workspace.IsDiskFull(err)
		if err != nil {
			if ctx.Err() == nil && !wasFull {
				s.service.log.Warn("cannot store the content of saves from other machines", "folder", s.folder, "error", err)
			}
			return append(missing, versions...)
		}
		for _, i := range unavailable {
			versions[i].deniedBy(answered)
			missing = append(missing, versions[i])
		}
		versions = versions[len(batch):]
	}
	return missing
}

// attempt stores a batch. It returns the indexes of the versions that nobody supplied, and the peers that
// answered all requests for those.
func (s *stocker) attempt(ctx context.Context, batch []meta.Content) (unavailable []int, answered []id.Node, err error) {
	asked := s.onlinePeers()
	ctx, answers := peers.WithAnswers(ctx)
	unavailable, err = s.service.opts.Store(ctx, s.folder, batch)
	for _, peer := range asked {
		if s.service.opts.Peers.Online(peer) && !answers.Unanswered(peer) {
			answered = append(answered, peer)
		}
	}
	return unavailable, answered, err
}

func firstBatch(versions []*version) []meta.Content {
	var size int64
	for i, v := range versions {
		if i == batchVersions || size >= batchBytes {
			return contentsOf(versions[:i])
		}
		size += v.content.Size
	}
	return contentsOf(versions)
}

func contentsOf(versions []*version) []meta.Content {
	contents := make([]meta.Content, len(versions))
	for i, v := range versions {
		contents[i] = meta.Content{Position: meta.Position{ID: v.entry}, Content: v.content}
	}
	return contents
}

func (s *stocker) awaitInstalls(ctx context.Context) {
	for ctx.Err() == nil {
		changed := s.engine.Inspect().Changed()
		if s.engine.Inspect().InstallState() != folder.Installing {
			return
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

func (s *stocker) publish() {
	gaps := gapsOf(s.missing)
	s.mu.Lock()
	s.published = stock{tried: s.tried, gaps: gaps, noRoom: s.noRoom}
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
	for _, c := range command.Edits(commit) {
		l.changes++
		l.add(it.Sequence, commit.IsCarried(), c)
	}
	return true, nil
}

// add takes a change. Unless it is carried, this node has stored the content itself.
func (l *versionList) add(position id.Sequence, carried bool, c entry.Change) {
	if c.New.Content == c.Old.Content {
		return
	}
	if followed, ok := l.current[c.ID]; ok {
		l.current[c.ID] = slices.DeleteFunc(followed, func(v *version) bool {
			v.replaced = v.content == c.Old.Content
			return v.replaced
		})
	}
	if !carried || c.New.Kind != entry.File || c.New.Size == 0 {
		return
	}
	v := &version{entry: c.ID, content: c.New.Content, position: position}
	l.found = append(l.found, v)
	l.follow(v)
}
