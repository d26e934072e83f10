package node

import (
	"context"
	"io"

	"github.com/lockstep-sync/lockstep/daemon/backup"
	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/daemon/gc"
	"github.com/lockstep-sync/lockstep/daemon/history"
	"github.com/lockstep-sync/lockstep/daemon/peers"
	"github.com/lockstep-sync/lockstep/daemon/scrub"
	"github.com/lockstep-sync/lockstep/daemon/thin"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// wireData creates the components that read, verify and free stored history.
func (n *Node) wireData(clock *gc.Clock) (err error) {
	puller := history.NewPuller(n.members, n.quorum, n.peers)
	n.leases = history.NewLeases(n.machine, n.chunks, n.raft)
	n.thin = thin.New(thin.Options{
		Home: n.home, Machine: n.machine, Local: n.local, Chunks: n.chunks, Members: n.members,
		Quorum: n.quorum, Peers: n.peers, Proposer: n.propose, Folders: n.folders, Log: n.log,
	})
	n.drainer = thin.NewDrainer(thin.DrainerOptions{
		Machine: n.machine, Local: n.local, Members: n.members, Peers: n.peers, Folders: n.folders,
	})
	n.members.OnLeave = n.drainer.MembersLeft
	marker := gc.NewMarker(gc.MarkerOptions{
		ClusterID: n.cfg.Cluster, Home: n.home, Machine: n.machine, Local: n.local,
		WaitReady: n.folders.WaitReady, Fatal: n.stop, Log: n.log,
	})
	n.repairer = scrub.NewRepairer(scrub.RepairerOptions{
		Machine: n.machine, Chunks: n.chunks, Members: n.members, Peers: n.peers, Folders: n.folders,
		Marker: marker, Changed: n.changes.Notify, Log: n.log,
	})
	if n.scrubber, err = scrub.New(n.scrubOptions()); err != nil {
		return err
	}
	n.pruner = gc.NewPruner(gc.PrunerOptions{
		Machine: n.machine, Local: n.local, Raft: n.raft, Members: n.members, Quorum: n.quorum,
		Peers: n.peers, Folders: n.folders, Clock: clock, Log: n.log,
	})
	n.usage = gc.NewUsage(n.machine, n.chunks, n.folders)
	n.collector = gc.New(gc.Options{
		Machine: n.machine, Local: n.local, Chunks: n.chunks, Raft: n.raft, Members: n.members,
		Peers: n.peers, Folders: n.folders, Thin: n.thin, Marker: marker, Pruner: n.pruner,
		Usage: n.usage, Repairer: n.repairer, Connect: puller.Connect, Log: n.log,
	})
	n.history = history.New(history.Options{
		Machine: n.machine, Chunks: n.chunks, Members: n.members, Peers: n.peers, Folders: n.folders,
		Quorum: n.quorum, Leases: n.leases, Puller: puller, Checker: n.scrubber,
	})
	n.conflicts = history.NewConflictService(history.ConflictOptions{
		Home: n.home, Machine: n.machine, Chunks: n.chunks, Members: n.members, Folders: n.folders, Quorum: n.quorum,
	})
	n.backup = backup.New(backup.Options{
		Home: n.home, Config: n.cfg, MetaStore: n.metaStore, Chunks: n.chunks, Members: n.members,
		Quorum: n.quorum, Folders: n.folders, Leases: n.leases, Puller: puller, Fatal: n.stop, Log: n.log,
	})
	return nil
}

func (n *Node) scrubOptions() scrub.Options {
	return scrub.Options{
		Home: n.home, Machine: n.machine, MetaStore: n.metaStore, Local: n.local, Chunks: n.chunks,
		Members: n.members, Quorum: n.quorum, Peers: n.peers, Folders: n.folders, Repairer: n.repairer,
		IntervalDays: n.set.ScrubDays, Rate: n.set.ScrubRate, Fail: n.end, Changed: n.changes.Notify, Log: n.log,
	}
}

// pruneFailpoints runs between the batches of a prune. It lets crash tests flush a half-applied
// prune to disk before they kill the daemon.
func (n *Node) pruneFailpoints() error {
	if failpoint.Hit("prune/flush") != nil {
		if err := n.metaStore.Flush(); err != nil {
			return err
		}
	}
	return failpoint.Hit("prune/written")
}

// Holds implements peers.Holder.
func (b backend) Holds(want []peers.Want) []bool {
	out := make([]bool, len(want))
	for i, w := range want {
		out[i] = b.n.chunks.HasKind(w.Kind, []id.Digest{w.ID})[0]
	}
	return out
}

func (s service) Log(ctx context.Context, r control.LogRequest, emit func(control.LogEntry) error) (control.Freshness, error) {
	return s.n.history.Log(ctx, r, emit)
}

func (s service) Show(ctx context.Context, r control.ShowRequest, emit func(control.ShowItem) error) error {
	return s.n.history.Show(ctx, r, emit)
}

func (s service) Diff(ctx context.Context, r control.DiffRequest, emit func(control.DiffItem) error) error {
	return s.n.history.Diff(ctx, r, emit)
}

func (s service) Tree(ctx context.Context, r control.TreeRequest, emit func(control.TreeItem) error) error {
	return s.n.history.Tree(ctx, r, emit)
}

func (s service) Cat(ctx context.Context, r control.CatRequest, start func(control.CatInfo) io.Writer) error {
	return s.n.history.Cat(ctx, r, start)
}

func (s service) Rollback(ctx context.Context, r control.RollbackRequest, emit func(control.RollbackChange) error) (control.RollbackResult, error) {
	return s.n.history.Rollback(ctx, r, emit)
}

func (s service) Tag(ctx context.Context, r control.TagRequest) (control.Tag, error) {
	return s.n.history.Tag(ctx, r)
}

func (s service) Tags(ctx context.Context, r control.TagsRequest) ([]control.Tag, error) {
	return s.n.history.Tags(ctx, r)
}

func (s service) Conflicts(ctx context.Context, r control.ConflictsRequest, emit func(control.Conflict) error) error {
	return s.n.conflicts.Conflicts(ctx, r, emit)
}

func (s service) ConflictShow(ctx context.Context, r control.ConflictRequest) (d control.ConflictDetail, err error) {
	return s.n.conflicts.ConflictShow(ctx, r)
}

func (s service) ConflictResolve(ctx context.Context, r control.ResolveRequest, with io.Reader) (res control.ResolveResult, err error) {
	return s.n.conflicts.ConflictResolve(ctx, r, with)
}

func (s service) GC(ctx context.Context, r control.GCRequest) (res control.GCResult, err error) {
	return s.n.collector.GC(ctx, r)
}

func (s service) Retention(ctx context.Context, r control.RetentionRequest, emit func(control.RevisionFate) error) (control.RetentionResult, error) {
	return s.n.pruner.Retention(ctx, r, emit)
}

func (s service) Space(ctx context.Context, r control.SpaceRequest) (out control.Space, err error) {
	return s.n.usage.Space(ctx, r)
}

func (s service) Verify(ctx context.Context, r control.VerifyRequest, emit func(control.VerifyItem) error) (control.VerifyResult, error) {
	return s.n.scrubber.Verify(ctx, r, emit)
}

func (s service) Backup(ctx context.Context, r control.BackupRequest, start func(control.BackupInfo) io.Writer) (res control.BackupResult, err error) {
	return s.n.backup.Backup(ctx, r, start)
}

func (b backend) Keeps(ctx context.Context, from id.Node, f id.Folder, upTo id.Revision, want []id.Digest, look bool) (kept []bool, err error) {
	return b.n.thin.Keeps(ctx, from, f, upTo, want, look)
}

func (b backend) Inherit(ctx context.Context, leaving id.Node, step peers.InheritStep) (done bool, err error) {
	return b.n.drainer.Inherit(ctx, leaving, step)
}

func (b backend) ReadsDropped(ctx context.Context, index uint64) (_ peers.Read, _ bool, err error) {
	return b.n.leases.ReadsDropped(ctx, index)
}
