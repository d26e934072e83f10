package gc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/home/checkpoint"
	"github.com/lockstep-sync/lockstep/daemon/home/readcache"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/daemon/storage/liveset"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// Repairer recovers lost manifests. It is implemented by *scrub.Repairer.
type Repairer interface {
	RepairNow(ctx context.Context) (missing int, err error)
	Pause() (resume func())
	LossAccepted()
	AffectedVersions(ctx context.Context, ids []id.Digest) ([]string, error)
	PeerSummary() string
}

// Rechecker looks for lost content that has come back.
type Rechecker interface {
	// Recheck fails if a place that may have such content cannot be read.
	Recheck(context.Context) error
}

// maxNamed limits the versions named in an error message.
const maxNamed = 5

// Options holds the dependencies of a Collector.
type Options struct {
	Machine     *meta.StateMachine
	Local       *local.DB
	Chunks      *chunks.Store
	Raft        *raftnode.Node
	Members     *cluster.Members
	Peers       *peers.Presence
	Requests    *peers.Requests
	Folders     *manager.Registry
	Marker      *Marker
	Pruner      *Pruner
	Repairer    Repairer
	Stores      Rechecker
	Checkpoints *checkpoint.Store
	ReadCache   *readcache.Cache
	Connect     func(context.Context) // establishes which peers are online
	Log         *slog.Logger
	// Hurry is keeper.Service.Hurry.
	Hurry func(id.Folder) bool
	// AwaitPrunedReads is history.Leases.AwaitPrunedReads.
	AwaitPrunedReads func(context.Context) error
	// CacheSize limits the bytes that are stored for folders of which this node is not a keeper.
	CacheSize int64
}

// Collector frees unreferenced chunks. It is safe for concurrent use; the chunk
// store allows only one collection at a time.
type Collector struct {
	self        id.Node
	machine     *meta.StateMachine
	local       *local.DB
	chunks      *chunks.Store
	raft        *raftnode.Node
	members     *cluster.Members
	peers       *peers.Presence
	requests    *peers.Requests
	folders     *manager.Registry
	marker      *Marker
	pruner      *Pruner
	repairer    Repairer
	stores      Rechecker
	checkpoints *checkpoint.Store
	readCache   *readcache.Cache
	connect     func(context.Context)
	log         *slog.Logger
	cache       cache
	undo        undoCopies
	hurry       func(id.Folder) bool
	awaitReads  func(context.Context) error
	room        roomMaker
	// running makes requests, erasures and evictions wait for each other instead of failing.
	running *semaphore.Weighted
}

// New returns a Collector.
func New(o Options) *Collector {
	return &Collector{
		self:        o.Members.Self(),
		machine:     o.Machine,
		local:       o.Local,
		chunks:      o.Chunks,
		raft:        o.Raft,
		members:     o.Members,
		peers:       o.Peers,
		requests:    o.Requests,
		folders:     o.Folders,
		marker:      o.Marker,
		pruner:      o.Pruner,
		repairer:    o.Repairer,
		stores:      o.Stores,
		checkpoints: o.Checkpoints,
		readCache:   o.ReadCache,
		connect:     o.Connect,
		log:         o.Log,
		running:     semaphore.NewWeighted(1),
		cache:       cache{size: o.CacheSize},
		hurry:       o.Hurry,
		awaitReads:  o.AwaitPrunedReads,
		room:        roomMaker{requests: make(chan chan bool), stopped: make(chan struct{})},
		undo: undoCopies{
			self: o.Members.Self(), machine: o.Machine, local: o.Local, chunks: o.Chunks, folders: o.Folders,
			budget: o.CacheSize / 2,
		},
	}
}

// GC empties the read cache, applies the retention policies and then frees unreferenced chunks. It fails if a
// manifest is lost, unless r.AcceptLoss is set and no member has a copy.
//
// With r.DestroyRemoved, GC calls destroyRemoved first. With r.Now, it drops the existing checkpoints and takes no
// new checkpoint for the revisions that it prunes, so that their space is freed at once.
func (c *Collector) GC(ctx context.Context, r api.GCRequest, destroyRemoved func() error) (api.GCResult, error) {
	cached := c.readCache.Clearable()
	if !r.DryRun {
		cached = c.readCache.Clear() // first, because that makes room to compact packs
	}
	res, err := c.freeSpace(ctx, r, destroyRemoved)
	res.Freed += cached
	wouldDropAll := r.Now && r.DryRun
	if err != nil || wouldDropAll || len(c.checkpoints.List()) == 0 {
		return res, err
	}
	res.HeldBack, err = c.heldBack(ctx)
	return res, err
}

// freeSpace is the part of GC that concerns history. Everything that removes references runs before the
// collection, so that one call frees the chunks too.
func (c *Collector) freeSpace(
	ctx context.Context, request api.GCRequest, destroyRemoved func() error,
) (res api.GCResult, err error) {
	if err := c.running.Acquire(ctx, 1); err != nil {
		return res, err
	}
	defer c.running.Release(1)
	res.DryRun = request.DryRun
	if !request.DryRun {
		if err := c.pruner.catchUp(ctx); err != nil {
			return res, err
		}
	}
	var waive waiver
	if request.Now {
		if err := c.dropCheckpoints(ctx, request, &res); err != nil {
			return res, err
		}
		waive = c.checkpoints.Waive
	}
	if request.DestroyRemoved && !request.DryRun {
		if err := destroyRemoved(); err != nil {
			return res, err
		}
	}
	if err := c.pruner.applyPolicies(ctx, &res, waive); err != nil {
		return res, err
	}
	if !request.DryRun {
		if err := c.expireAndWait(ctx); err != nil {
			return res, err
		}
		// Clones only save space, so the collection goes ahead without them.
		evicted, err := c.evictAndUpdateClones(ctx)
		res.Objects = evicted.Objects
		res.Freed = max(0, evicted.Freed)
		if err != nil {
			if ctx.Err() != nil {
				return res, context.Cause(ctx)
			}
			c.log.Warn("could not compact thin folders", "error", err)
		}
	}
	// Even if the user accepts a loss, nothing is given up before a repair has been tried and every peer
	// asked.
	withoutLoss := request
	withoutLoss.AcceptLoss = false
	var stats chunks.CollectStats
	var lost []id.Digest
	err = retryWhileCollecting(ctx, func() (err error) {
		stats, lost, err = c.evict(ctx, withoutLoss, true)
		if request.AcceptLoss && len(lost) > 0 && errors.Is(err, chunks.ErrIncompleteMark) {
			stats, lost, err = c.collectAcceptingLoss(ctx, lost, withoutLoss)
		}
		return err
	})
	res.Objects += stats.Objects
	res.Freed += max(0, stats.Freed)
	res.Kept = stats.Remaining
	res.Needed = stats.Live
	markIncomplete := errors.Is(err, chunks.ErrIncompleteMark)
	if markIncomplete && len(lost) == 0 {
		// The mark failed without a manifest being known to be lost, so there is no loss to accept.
		return res, api.Failf("%w", err).
			WithHint("try again").
			WithActions(action.Verify().If("to find the unreadable data"))
	}
	if err != nil && !markIncomplete {
		return res, err
	}
	if len(lost) == 0 {
		return res, nil
	}
	affected, namingErr := c.repairer.AffectedVersions(ctx, lost)
	if !markIncomplete { // The user accepted the loss, and the collection went ahead.
		res.Abandoned = affected
		return res, namingErr
	}
	versions := "some versions"
	if len(affected) > 0 {
		versions = strings.Join(affected[:min(len(affected), maxNamed)], ", ")
	}
	if len(affected) > maxNamed {
		versions += " and others"
	}
	return res, api.Failf("nothing can be freed: the chunk list of %s is missing on this machine, so the chunks in use cannot be determined", versions).
		WithHint("it will be repaired automatically from any member that has it (%s)", c.repairer.PeerSummary()).
		WithActions(action.AcceptLoss().If("if none does"))
}

// collect frees unreferenced chunks. lost lists the missing manifest nodes that prevented the
// collection or, with r.AcceptLoss, were abandoned.
func (c *Collector) collect(ctx context.Context, r api.GCRequest) (stats chunks.CollectStats, lost []id.Digest, err error) {
	return c.collectExcept(ctx, r, liveset.Exemptions{})
}

// collectExcept is like collect, but also frees what is exempt. It may add to exempt.
func (c *Collector) collectExcept(ctx context.Context, r api.GCRequest, exempt liveset.Exemptions) (stats chunks.CollectStats, lost []id.Digest, err error) {
	if err := c.marker.CheckReady(ctx); err != nil {
		return stats, nil, err
	}
	resumeRepair := func() {}
	defer func() { resumeRepair() }()
	var leaseErr error
	releases := c.checkpoints.Releases()
	options := chunks.CollectOptions{
		DryRun: r.DryRun, GiveUp: r.AcceptLoss, Exhaustive: r.Exhaustive, KeepClone: c.currentContent(ctx).has,
	}
	options.Mark = func(ctx context.Context, live *chunks.Marker) error {
		if r.AcceptLoss { // a manifest repaired after marking would reference chunks that get freed
			resumeRepair = c.repairer.Pause()
		}
		if r.DestroyRemoved && r.DryRun {
			if err := c.exemptRemoved(exempt); err != nil {
				return err
			}
		}
		if r.DryRun {
			if err := c.exemptPrunable(ctx, r, exempt); err != nil {
				return err
			}
		}
		var err error
		if r.DryRun && r.Now {
			err = liveset.Mark(ctx, live, c.local, c.machine, exempt)
		} else {
			err = c.marker.Mark(ctx, live, exempt)
		}
		lost = live.Lost()
		if err != nil || r.DryRun {
			return err
		}
		// Ask after marking, so that the answers cover every prune that the mark saw.
		if err := c.awaitReads(ctx); err != nil {
			return err
		}
		leaseErr = c.checkPeerLeases(ctx)
		return leaseErr
	}
	stats, err = c.chunks.Collect(ctx, options)
	if leaseErr != nil {
		return stats, nil, leaseErr
	}
	if err == nil && !r.DryRun {
		err = errors.Join(c.collected(), c.checkpoints.Collected(releases))
		c.log.Info("garbage collection finished", "objects", stats.Objects, "freed", stats.Freed, "kept", stats.Remaining, "needed", stats.Live)
	}
	return stats, lost, err
}

// exemptRemoved makes a dry run account for the history of folders that were removed from the
// cluster and have stopped on this node.
func (c *Collector) exemptRemoved(exempt liveset.Exemptions) (err error) {
	v := c.machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	all, err := v.Folders()
	for _, f := range all {
		if f.Removed && c.folders.Engine(f.ID) == nil {
			exempt[f.ID] = liveset.Exemption{Removed: true}
		}
	}
	return err
}

// exemptPrunable makes a dry run account for the revisions that a real run would prune first,
// unless a checkpoint would hold them.
func (c *Collector) exemptPrunable(ctx context.Context, request api.GCRequest, exempt liveset.Exemptions) error {
	folders, err := presentFolders(c.machine)
	if err != nil {
		return err
	}
	for _, present := range folders {
		f := present.ID
		if !request.Now && c.wouldHold(f) {
			continue
		}
		r, err := c.pruner.plan(ctx, f, "", nil)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil || r.folder.Removed || len(r.plan.Drop) == 0 {
			continue // applyPolicies reports policy errors
		}
		exempt[f] = liveset.Exemption{EvictFrom: exempt[f].EvictFrom, Keep: exempt[f].Keep, Drop: r.plan.Drop}
	}
	return nil
}

// checkPeerLeases returns an error if a peer is still reading pruned history. Unreachable peers
// are ignored; otherwise no space could be freed while any machine is off.
func (c *Collector) checkPeerLeases(ctx context.Context) error {
	others := c.members.Nodes()
	if len(others) == 0 {
		return nil
	}
	c.connect(ctx)
	// Include committed entries: the mark can see part of a prune before it counts as applied.
	index := max(c.machine.AppliedIndex(), c.raft.Committed().Index)
	g, groupCtx := errgroup.WithContext(ctx)
	for _, m := range others {
		if !c.peers.Online(m) {
			continue
		}
		g.Go(func() error {
			read, ok, err := c.requests.ReadsPruned(groupCtx, m, index)
			if err != nil && groupCtx.Err() == nil {
				c.log.Info("could not ask peer whether it is reading pruned history", "node", c.members.Name(m), "error", err)
			}
			if !ok {
				return context.Cause(ctx)
			}
			source := c.folders.Name(read.Folder)
			if read.Revision != 0 {
				source = fmt.Sprintf("%s@%d", source, read.Revision)
			}
			format := "nothing was freed: %s is still reading pruned history of %s and may need chunks from this machine"
			if read.Unsure {
				format = "nothing was freed: %s is reading the history of %s and is too far behind to know whether it was pruned"
			}
			return api.Failf(format, c.members.Name(m), source).
				WithHint("try again when the restore, cat, bisect or backup on that machine has finished")
		})
	}
	return g.Wait()
}

// collectAcceptingLoss repairs as many lost manifests as it can and collects without the rest.
// It loops because a repaired manifest node may reference further lost ones.
func (c *Collector) collectAcceptingLoss(ctx context.Context, lost []id.Digest, r api.GCRequest) (stats chunks.CollectStats, _ []id.Digest, err error) {
	if err := c.stores.Recheck(ctx); err != nil {
		return stats, nil, fmt.Errorf("nothing was discarded: %w", err)
	}
	for tried := make(map[id.Digest]bool); ; {
		var miss []chunks.Lost
		for _, d := range lost {
			if !tried[d] {
				tried[d] = true
				miss = append(miss, chunks.Lost{Kind: chunks.Node, ID: d})
			}
		}
		if len(miss) == 0 {
			break
		}
		if err := c.chunks.Verifier().MarkLost(miss); err != nil {
			return stats, nil, err
		}
		if _, err := c.repairer.RepairNow(ctx); err != nil {
			return stats, nil, err
		}
		if stats, lost, err = c.collect(ctx, r); !errors.Is(err, chunks.ErrIncompleteMark) {
			return stats, lost, err
		}
	}
	if err := c.confirmUnrecoverable(ctx, lost); err != nil {
		return stats, nil, err
	}
	r.AcceptLoss = true
	stats, lost, err = c.collect(ctx, r)
	if err == nil && !r.DryRun {
		c.repairer.LossAccepted()
	}
	return stats, lost, err
}

// confirmUnrecoverable returns an error unless every peer confirms that it has none of the lost
// manifest nodes.
func (c *Collector) confirmUnrecoverable(ctx context.Context, lost []id.Digest) error {
	for _, m := range c.members.Records() {
		if m.ID == c.self {
			continue
		}
		for part := range slices.Chunk(lost, peers.MaxBatch) {
			want := make([]peers.Want, len(part))
			for i, d := range part {
				want[i] = peers.Want{Kind: chunks.Node, ID: d}
			}
			has, err := c.requests.Has(ctx, m.ID, want)
			if err != nil {
				return api.Failf("nothing was discarded: %s may have the missing data but is not responding: %w", m.Name, err).
					WithHint("start that machine").
					WithActions(action.RemoveMachine(m.Name).If("if it is gone for good"))
			}
			if slices.Contains(has, true) {
				return api.Failf("nothing was discarded: %s has some of the missing data", m.Name).
					WithHint("it will be repaired automatically; try again in a minute")
			}
		}
	}
	return nil
}
