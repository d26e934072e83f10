package status

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// flushInterval is how often a wait repeats its request to the keepers, some of which may be new
// or have just reconnected.
const flushInterval = time.Second

// offerTimeout limits how long a wait looks for new keepers before it finds that too few are planned.
const offerTimeout = 5 * time.Second

// flushFunc asks all keepers of a folder to catch up now. See keeper.Service.Flush.
type flushFunc = func(context.Context, id.Folder) <-chan error

// Keepers says why a folder's history is not being copied. It is implemented by *keeper.Service.
type Keepers interface {
	Suspended(member id.Node, f id.Folder) bool
	Err(f id.Folder) error
}

// describeReplication explains how far r is from having r.Copies copies of revision r.Head.
// obstacle returns the reason why a keeper's writer cannot copy, or "".
func describeReplication(
	folder string, r meta.Replication, name func(id.Node) string, obstacle func(command.Keeper) reason.Code,
) api.Replication {
	out := api.Replication{Copies: r.Copies, DurableRevision: uint64(r.Durable(r.Copies)), Keepers: []api.Keeper{}}
	out.Auto = r.Auto
	if !r.SoleServer.IsZero() {
		out.SoleServer = name(r.SoleServer)
	}
	var complete, lacking []string
	behind := make(map[reason.Code][]string)
	var paused []string
	for _, k := range r.Keepers {
		if obstacle(k) == reason.KeepersPaused.Code() {
			paused = append(paused, name(k.Writer))
		}
	}
	candidates := 0
	for _, k := range r.Keepers {
		if !k.IsBucket() {
			k.Name = name(k.ID)
		}
		if k.Active {
			out.Keepers = append(out.Keepers, api.Keeper{Name: k.Name, Bucket: k.IsBucket(), Revision: uint64(k.Complete())})
		} else if !k.Willing() || k.Gone {
			continue
		}
		candidates++
		switch code := obstacle(k); {
		case k.Gone && code == reason.KeepersFull.Code(): // It has been replaced because it is full, and is not away.
			behind[code] = append(behind[code], k.Name)
		case k.Gone:
			behind[reason.KeepersGone.Code()] = append(behind[reason.KeepersGone.Code()], k.Name)
		case k.Active && k.Complete() >= r.Head:
			complete = append(complete, k.Name)
			if len(k.Missing) > 0 && k.Missing[0].Lost {
				lacking = append(lacking, k.Name)
			}
		case k.NoRoom, k.Active && code == reason.KeepersFull.Code():
			behind[reason.KeepersFull.Code()] = append(behind[reason.KeepersFull.Code()], k.Name)
		case !k.Active:
		case code != "":
			behind[code] = append(behind[code], name(k.Writer))
		case len(k.Missing) > 0 && len(paused) > 0: // A paused machine hands out nothing, and may well have them.
			behind[reason.KeepersPaused.Code()] = append(behind[reason.KeepersPaused.Code()], paused...)
		case len(k.Missing) > 0:
			behind[reason.KeepersIncomplete.Code()] = append(behind[reason.KeepersIncomplete.Code()], k.Name)
		default:
			behind[reason.KeepersCopying.Code()] = append(behind[reason.KeepersCopying.Code()], k.Name)
		}
	}
	slices.SortFunc(out.Keepers, func(a, b api.Keeper) int { return strings.Compare(a.Name, b.Name) })
	out.CompleteCopies = len(complete)
	out.UnderReplicated = len(complete) < r.Copies
	if !out.UnderReplicated {
		slices.Sort(complete)
		out.Reasons = []*reason.Reason{reason.Replicated(complete)}
		slices.Sort(lacking)
		if len(lacking) > 0 {
			out.Reasons = append(out.Reasons, reason.KeepersIncomplete(folder, lacking))
		}
		return out
	}
	out.Reasons = []*reason.Reason{reason.UnderReplicated(len(complete), r.Copies, out.DurableRevision+1)}
	if candidates == 0 {
		out.Reasons = append(out.Reasons, reason.NoKeepers(folder))
	} else if candidates < r.Copies {
		out.Reasons = append(out.Reasons, reason.TooFewKeepers(folder, candidates))
	}
	for _, code := range slices.Sorted(maps.Keys(behind)) {
		slices.Sort(behind[code])
		out.Reasons = append(out.Reasons, &reason.Reason{Code: code, Folder: folder, Nodes: slices.Compact(behind[code])})
	}
	return out
}

// noteSoleKeeper says what is at stake if one machine stores the history, and that is as planned.
func noteSoleKeeper(r *api.Replication, state meta.Replication) {
	hasRemote := slices.ContainsFunc(state.Records(), command.Keeper.IsBucket)
	if !r.UnderReplicated && len(r.Keepers) == 1 && !hasRemote {
		r.Reasons = slices.Insert(r.Reasons, 1, reason.SoleKeeper())
	}
}

// noteAbsentCandidates withdraws the advice to accept fewer copies while machines are away that may yet offer one.
// A recovery ends all offers, so the shortage after it usually passes, whereas a lower setting would stay.
func (c *ClusterReporter) noteAbsentCandidates(v *meta.View, r *api.Replication, state meta.Replication) error {
	i := slices.IndexFunc(r.Reasons, func(cause *reason.Reason) bool { return cause.Is(reason.TooFewKeepers) })
	if i < 0 {
		return nil
	}
	lost, err := v.Members().Lost()
	if err != nil {
		return err
	}
	var absent []string
	for _, m := range slices.Concat(lost, c.Members.Records()) {
		isHere := m.ID == c.Members.Self() || c.connected(m.ID)
		hasDecided := slices.ContainsFunc(state.Keepers, func(k command.Keeper) bool { return k.ID == m.ID })
		if !isHere && !hasDecided {
			absent = append(absent, m.Name)
		}
	}
	if len(absent) > 0 {
		slices.Sort(absent)
		r.Reasons[i].Since = reason.CandidatesAway(absent)
	}
	return nil
}

func (c *ClusterReporter) replication(f id.Folder, folder string, r meta.Replication) api.Replication {
	self, failure := c.Members.Self(), c.Keepers.Err(f)
	out := describeReplication(folder, r, c.Members.Name, func(k command.Keeper) reason.Code {
		switch {
		case k.Writer != self && !c.connected(k.Writer):
			return reason.KeepersOffline.Code()
		case c.IsFullBucket(k):
			return reason.KeepersFull.Code()
		case c.Peers.PausedOn(k.Writer, f):
			return reason.KeepersPaused.Code()
		case c.Keepers.Suspended(k.Writer, f):
			return reason.KeepersHalted.Code()
		case k.ID == self && failure != nil:
			return reason.KeeperFailed.Code()
		}
		return ""
	})
	for _, cause := range out.Reasons {
		if cause.Is(reason.KeeperFailed) {
			cause.Detail = api.ErrorText(failure)
		}
	}
	return out
}

// noneHasRoom reports whether lack of room leaves a folder without a keeper that can store more.
func noneHasRoom(r meta.Replication) bool {
	isFull := func(k command.Keeper) bool { return k.NoRoom }
	mayStore := func(k command.Keeper) bool { return k.Active && !k.NoRoom && !k.Gone }
	return slices.ContainsFunc(r.Keepers, isFull) && !slices.ContainsFunc(r.Keepers, mayStore)
}

// describeUnstored names the versions that no keeper holds, if none has room for them or this node fails to store
// them. Otherwise it returns nil.
func describeUnstored(folder *meta.FolderView, r meta.Replication, failsHere bool) (*reason.Reason, error) {
	if !failsHere && !noneHasRoom(r) {
		return nil, nil
	}
	out := reason.VersionsUnstored()
	var first meta.Position
	err := folder.Contents(r.Durable(1), r.Head, func(c meta.Content) error {
		if r.Covered(c.Position, 1) {
			return nil
		}
		if out.Count == 0 {
			first = c.Position
		}
		out.Count++
		out.Bytes += c.Size
		return nil
	})
	if err != nil || out.Count == 0 {
		return nil, err
	}
	path, err := folder.PathOf(first)
	out.Path = string(path)
	return out, err
}

// waitCopies waits until n keepers hold every retained version up to rev. It fails if fewer are planned.
func (w *Waiter) waitCopies(ctx context.Context, f id.Folder, rev id.Revision, n int) (*api.Replication, error) {
	name := w.folders.Name(f)
	changed, stop := w.reporter.Machine.Watch()
	defer stop()
	offersKnown := false
	for flush := time.NewTimer(0); ; {
		v := w.reporter.Machine.View()
		r, err := v.Keepers(f).Replication()
		if err = errors.Join(err, v.Close()); err != nil {
			return nil, err
		}
		remotes, err := w.reporter.Remotes()
		if err != nil {
			return nil, err
		}
		planned := plannedCopies(r) + openingRemotes(r, remotes)
		r.Copies = n
		r.Head = rev
		for i, k := range r.Keepers {
			if k.IsBucket() && rev > 0 && w.reporter.LacksRecords(k) { // A recovery must find the latest tags too.
				r.Keepers[i].Watermark = min(k.Watermark, rev-1)
			}
		}
		state := w.cluster.replication(f, name, r)
		if !state.UnderReplicated {
			return &state, nil
		}
		if n > planned && ctx.Err() == nil {
			if offersKnown {
				return nil, api.NewError(unplanned(name, r, planned))
			}
			w.awaitOffers(ctx, f)
			offersKnown = true
			continue
		}
		select {
		case <-changed:
		case <-flush.C:
			request, cancel := context.WithCancel(ctx)
			time.AfterFunc(flushInterval, cancel) // The keepers carry on.
			w.flush(request, f)
			flush.Reset(flushInterval)
		case <-ctx.Done():
			if err := context.Cause(ctx); !errors.Is(err, context.DeadlineExceeded) {
				return nil, err
			}
			causes := state.Reasons[1:]
			if c := w.cluster.snapshot(); !c.HasQuorum {
				causes = []*reason.Reason{reason.CannotCommit(summary.QuorumCause(c))}
			} else if n > planned {
				causes = []*reason.Reason{unplanned(name, r, planned)}
			}
			return nil, waitTimedOut(name, state.Reasons[0]).WithHint("%s", render.Text(causes...))
		}
	}
}

// plannedCopies returns how many keepers a folder has or is meant to get.
func plannedCopies(r meta.Replication) int {
	active := 0
	for _, k := range r.Keepers {
		if k.Active {
			active++
		}
	}
	return max(r.Copies, active)
}

// openingRemotes counts the remotes that become keepers once their writers have opened them, which takes a while.
func openingRemotes(r meta.Replication, remotes []api.Remote) (n int) {
	for _, remote := range remotes {
		works := remote.State == api.RemoteBehind || remote.State == api.RemoteCurrent
		recorded := slices.ContainsFunc(r.Keepers, func(k command.Keeper) bool { return k.Name == remote.Name })
		if works && !remote.Removable && !recorded {
			n++
		}
	}
	return n
}

// unplanned says what it takes to have r.Copies keepers instead of the planned number.
func unplanned(folder string, r meta.Replication, planned int) *reason.Reason {
	candidates := 0
	for _, k := range r.Keepers {
		if k.Willing() {
			candidates++
		}
	}
	code := reason.CopiesTooLow.Code()
	if candidates < r.Copies {
		code = reason.CopiesImpossible.Code()
	}
	return &reason.Reason{Code: code, Folder: folder, Count: planned, Total: r.Copies}
}

// awaitOffers lets a machine or a remote that was just added make its offer, which may change the plan.
func (w *Waiter) awaitOffers(ctx context.Context, f id.Folder) {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	results := w.flush(ctx, f)
	for range cap(results) {
		<-results
	}
	_ = w.cluster.Quorum.Barrier(ctx) // Without a quorum, the plan cannot change.
}
