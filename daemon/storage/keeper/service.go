package keeper

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

const (
	// settleDelay is how long a loop lets live sync handle an event before it looks at the result.
	settleDelay = 300 * time.Millisecond
	// nodeInterval is the Config.Interval of this node's chunk store.
	nodeInterval = 2 * time.Second
	// indexNote is a local note whose absence shows that the chunk index has been recreated.
	indexNote = "keeper"
)

// Options holds the dependencies of a Service.
type Options struct {
	Machine  *meta.StateMachine
	Local    *local.DB
	Chunks   *chunks.Store
	Raft     *raftnode.Node
	Members  *cluster.Members
	Quorum   *cluster.Quorum
	Peers    *peers.Presence
	Objects  *peers.Objects
	Requests *peers.Requests
	Proposer *propose.Proposer
	Folders  *manager.Registry
	// Uptime returns the percentage of time for which a member is online.
	Uptime func(id.Node) int
	// BackupsDown returns the backups that are not known to work. They count as offline.
	BackupsDown func() []id.Node
	// BackupsWith returns those of this node's backups that have an object, or that may have its only copy and are not open.
	BackupsWith func(peers.Want) []id.Node
	// ConfirmOwner is required for mirrors. It checks that the owner's cluster can be reached, and returns its name.
	ConfirmOwner func(context.Context) (string, error)
	Log          *slog.Logger
}

// Service runs this node's keepers: its chunk store, and the backups that it writes to. While the node is the
// leader, the Service also chooses the keepers of every folder. It is safe for concurrent use.
type Service struct {
	opts Options
	self id.Node
	node *worker
	// review wakes lead.
	review chan struct{}
	// proposing limits the keeper commands that can be queued ahead of a user's command.
	proposing *semaphore.Weighted

	mu      sync.Mutex
	workers map[id.Node]*worker
}

// New returns a Service.
func New(o Options) *Service {
	s := &Service{opts: o, self: o.Members.Self(), review: make(chan struct{}, 1), proposing: semaphore.NewWeighted(1)}
	target := nodeTarget{chunks: o.Chunks, folders: o.Folders, puller: o.Objects}
	s.node = newWorker(Config{ID: s.self, Target: target, Interval: nodeInterval}, o, s)
	s.node.surveyor = &surveyor{
		self: s.self, machine: o.Machine, chunks: o.Chunks, folders: o.Folders, log: o.Log,
	}
	s.workers = map[id.Node]*worker{s.self: s.node}
	return s
}

// Run keeps history in this node's chunk store and chooses keepers, until ctx is done or a store fails.
func (s *Service) Run(ctx context.Context) error {
	if err := s.opts.Folders.WaitReady(ctx); err != nil {
		return err
	}
	if err := s.voidIfIndexIsNew(ctx); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.node.run(ctx) })
	g.Go(func() error { return s.lead(ctx) })
	return g.Wait()
}

// voidIfIndexIsNew resets this node's watermarks if the chunk index has been recreated, because packs
// may have been lost together with it.
func (s *Service) voidIfIndexIsNew(ctx context.Context) error {
	note, err := s.opts.Local.Note(indexNote)
	if err != nil {
		return err
	}
	if len(note) > 0 {
		return nil
	}
	if err := s.void(ctx, s.self); err != nil {
		return err
	}
	return s.opts.Local.SetNote(indexNote, []byte{1}, false)
}

// Keep runs another keeper, for all folders that its target offers to keep, until ctx is done or the
// metadata cannot be read. Failures of the target are logged and retried.
func (s *Service) Keep(ctx context.Context, c Config) error {
	w := newWorker(c, s.opts, s)
	s.mu.Lock()
	s.workers[c.ID] = w
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.workers, c.ID)
	}()
	if err := s.opts.Folders.WaitReady(ctx); err != nil {
		return err
	}
	return w.run(ctx)
}

func (s *Service) running() map[id.Node]*worker {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.workers)
}

// Wake tells the keepers that a Target's offers may have changed. It does not block.
func (s *Service) Wake() {
	signal(s.review)
	for _, w := range s.running() {
		signal(w.wake)
	}
}

// WaitBatch waits until this node has finished the batch that it is storing. A batch that was read before a purge
// may contain purged content, so erasing must wait for it. A batch ends at the latest when the context of Run does.
func (s *Service) WaitBatch() { s.node.waitBatch() }

// Void makes a running keeper that has lost data reset its watermarks and store everything again.
// It does not block.
func (s *Service) Void(keeper id.Node) {
	if w := s.running()[keeper]; w != nil {
		signal(w.dataLost)
	}
}

// VoidNode is like Void for this node, but returns only when the reset would survive a restart.
func (s *Service) VoidNode(ctx context.Context) error { return s.void(ctx, s.self) }

// void resets the keeper's watermark in every folder for which it is active. It does not wait for a quorum: given a
// canceled context, Proposer.Do only queues each command, and the queue survives a restart.
func (s *Service) void(ctx context.Context, keeper id.Node) error {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return s.eachFolder(id.Folder{}, func(f meta.Folder, r meta.Replication) error {
		if !r.Keeper(keeper).Active {
			return nil
		}
		_, err := s.opts.Proposer.Do(ctx, command.KeeperCmd{
			Op: command.KeeperVoid, Folder: f.ID, Keeper: command.Keeper{ID: keeper},
		})
		if errors.Is(err, context.Canceled) {
			return nil
		}
		return err
	})
}

// Err returns the reason why this node cannot store the history of f, or nil.
func (s *Service) Err(f id.Folder) error { return s.node.failure(f) }

// eachFolder calls fn for one folder, or for all if only is zero. No view is open during the call.
func (s *Service) eachFolder(only id.Folder, fn func(meta.Folder, meta.Replication) error) error {
	v := s.opts.Machine.View()
	all, err := v.Folders()
	if err = errors.Join(err, v.Close()); err != nil {
		return err
	}
	for _, f := range slices.DeleteFunc(all, func(f meta.Folder) bool { return !only.IsZero() && f.ID != only }) {
		v := s.opts.Machine.View()
		r, err := v.Keepers(f.ID).Replication()
		if err := errors.Join(err, v.Close()); err != nil {
			return err
		}
		if err := fn(f, r); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) hasLeader() bool { return !s.opts.Raft.Leader().IsZero() }

// propose commits a command. Without a quorum, it blocks until ctx is done.
func (s *Service) propose(
	ctx context.Context, op command.KeeperOp, f id.Folder, k command.Keeper,
) (meta.Outcome, error) {
	if err := s.proposing.Acquire(ctx, 1); err != nil {
		return meta.Outcome{}, err
	}
	defer s.proposing.Release(1)
	return s.opts.Proposer.Do(ctx, command.KeeperCmd{Op: op, Folder: f, Keeper: k})
}

// never is the delay of a loop that has nothing to do.
const never = time.Duration(1<<63 - 1)

// loop calls step repeatedly, until ctx is done or step fails. The next call comes after the delay that step
// returned, on a signal from wake, or settleDelay after the log, the leader or a peer has changed, whichever is
// first.
func (s *Service) loop(ctx context.Context, wake <-chan struct{}, step func() (time.Duration, error)) error {
	applied, stopApplied := s.opts.Machine.Watch()
	defer stopApplied()
	leader, stopLeader := s.opts.Raft.WatchLeader()
	defer stopLeader()
	peer, stopPeer := s.opts.Peers.Watch()
	defer stopPeer()
	for ctx.Err() == nil {
		delay, err := step()
		if err != nil && ctx.Err() == nil {
			return err
		}
		if delay > settleDelay {
			select {
			case <-ctx.Done():
			case <-applied:
			case <-leader:
			case <-peer:
			case <-time.After(delay - settleDelay):
			case <-wake:
				continue
			}
		}
		select {
		case <-ctx.Done():
		case <-wake:
		case <-time.After(min(delay, settleDelay)):
		}
	}
	return nil
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
