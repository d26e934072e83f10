package guest

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// clusterEvents lists the kinds of events that are hidden from clients. They describe the one-machine cluster that a
// share's node runs internally, and would be mistaken for news about the owner's or the user's machines.
var clusterEvents = []string{"leader", "quorum", "node_joined", "node_online", "node_offline", "node_removed"}

// API returns the handlers for the node of an accepted share. member has the handlers that an ordinary node would use.
// According to each operation's Guest field, the operation is passed to member, adapted, or refused.
func API(share *ShareState, member api.Handlers) api.Handlers {
	s := service{share: share, member: member}
	adapted := api.Handlers{}
	api.OpStatus.Handle(adapted, s.status)
	api.OpWait.Handle(adapted, s.wait)
	api.OpEvents.Handle(adapted, s.events)
	api.OpFolders.Handle(adapted, s.folders)
	api.OpFolderSet.Handle(adapted, s.folderSet)
	api.OpFolderMove.Handle(adapted, s.folderMove)
	api.OpFolderRemove.Handle(adapted, s.folderRemove)
	api.OpDriveChange.Handle(adapted, refuseDriveChange)
	api.OpDriveArrange.Handle(adapted, refuseArrangement)

	h := api.Handlers{}
	for _, op := range api.Operations() {
		handle := s.refuse
		switch op.Guest {
		case api.GuestRefused:
		case api.GuestAllowed:
			handle = member.Do
		case api.GuestEdits:
			handle = s.edit
		case api.GuestAdapted:
			handle = adapted.Do
		}
		h[op] = func(ctx context.Context, c *api.Call) error {
			if _, err := share.until(ctx, func(now state) bool { return now.open }); err != nil {
				return err
			}
			return handle(ctx, c)
		}
	}
	return h
}

type service struct {
	share  *ShareState
	member api.Handlers
}

func (s service) refuse(_ context.Context, c *api.Call) error {
	return s.onlyOwner(cmp.Or(c.Op.OwnerOnly, "do that"))
}

func refuseDriveChange(_ context.Context, c api.DriveChange, _ io.Reader) (api.DriveEntry, error) {
	return api.DriveEntry{}, api.NewError(reason.DriveReadOnly(string(c.Path)))
}

func refuseArrangement(_ context.Context, r api.ArrangeRequest) (api.ArrangeResult, error) {
	return api.ArrangeResult{}, api.NewError(reason.DriveReadOnly(r.Folder))
}

func (s service) onlyOwner(action string) error {
	now := s.share.Settings()
	return api.Failf("folder %q is shared by %q, and only the owner can %s", now.Name, now.Grant.Owner, action)
}

func (s service) edit(ctx context.Context, c *api.Call) error {
	now := s.share.get()
	switch {
	case c.Op.IsPreview != nil && c.Op.IsPreview(c.Request):
	case now.isStopped():
		return reason.Explain(now.cause())
	case !now.Grant.Write:
		return api.Failf("nothing was changed, because %q shares folder %q read-only", now.Grant.Owner, now.Name).
			WithHint("ask the owner for write access").
			WithActions(action.TerminalAdvice("or get a copy with `lockstep restore`"))
	}
	return s.member.Do(ctx, c)
}

func (s service) status(ctx context.Context, r api.StatusRequest) (api.Status, error) {
	if r.Linearizable {
		if err := s.share.Confirm(ctx); err != nil {
			return api.Status{}, err
		}
	}
	st, err := api.OpStatus.Call(ctx, s.member, r)
	st.Cluster = api.ClusterStatus{HasQuorum: true}
	st.Node.Address = ""
	st.Node.Listen = ""
	summary.CompleteStatus(&st, time.Now())
	return st, err
}

// wait handles api.OpWait. It succeeds once three things hold: the mirror has everything that the owner had when the
// call began, the owner has committed this machine's saves, and the files on disk match the result.
func (s service) wait(ctx context.Context, r api.WaitRequest) (api.WaitResult, error) {
	if r.Copies > 1 {
		return api.WaitResult{}, s.onlyOwner("tell how many copies its history has")
	}
	if r.Attempted {
		return api.OpWait.Call(ctx, s.member, r)
	}
	start := time.Now()
	if r.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.Timeout)
		defer cancel()
	}
	now, err := s.share.ask(ctx, func(now state) bool { return now.standing == current || now.isStopped() })
	if now.isStopped() {
		return api.WaitResult{}, waitError(reason.WaitFailed.Code(), now)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return api.WaitResult{}, waitError(reason.WaitTimedOut.Code(), now)
	}
	if err != nil {
		return api.WaitResult{}, err
	}

	ctx, stop := s.share.while(ctx, func(now state) bool { return !now.isStopped() })
	defer stop()
	res, err := api.OpWait.Call(ctx, s.member, api.WaitRequest{Folder: r.Folder})
	if now := s.share.get(); now.isStopped() {
		return api.WaitResult{}, waitError(reason.WaitFailed.Code(), now)
	}
	for i := range res.Folders {
		res.Folders[i].Owner = now.Grant.Owner
	}
	res.ElapsedS = time.Since(start).Seconds()
	return res, err
}

func waitError(code reason.Code, now state) error {
	cause := now.cause()
	if cause == nil {
		cause = reason.AwaitingOwner(now.Grant.Owner)
	}
	return api.NewError(&reason.Reason{Code: code, Folder: now.Name, Cause: cause})
}

func (s service) events(ctx context.Context, r api.EventsRequest, emit func(api.Event) error) error {
	return api.OpEvents.Call(ctx, s.member, r, func(e api.Event) error {
		if slices.Contains(clusterEvents, e.Kind) {
			return nil
		}
		return emit(e)
	})
}

func (s service) folders(ctx context.Context, r api.FoldersRequest) ([]api.Folder, error) {
	all, err := api.OpFolders.Call(ctx, s.member, r)
	if err != nil {
		return nil, err
	}
	st, err := api.OpStatus.Call(ctx, s.member, api.StatusRequest{})
	for i, f := range all {
		maps.DeleteFunc(f.Settings, func(key, _ string) bool { return !isGuestSetting(key) })
		if len(st.Folders) > 0 {
			all[i].State = st.Folders[0].State
		}
	}
	return all, err
}

func (s service) folderSet(ctx context.Context, r api.FolderSetRequest) (api.FolderSettings, error) {
	for _, key := range slices.Sorted(maps.Keys(r.Set)) {
		if !isGuestSetting(key) {
			return api.FolderSettings{}, s.onlyOwner("change settings other than mode and only")
		}
	}
	res, err := api.OpFolderSet.Call(ctx, s.member, r)
	res.Settings = slices.DeleteFunc(res.Settings, func(x api.FolderSetting) bool { return !isGuestSetting(x.Key) })
	return res, err
}

func isGuestSetting(key string) bool {
	spec, _ := api.FindFolderSetting(key)
	return spec.ForGuests
}

func (s service) folderMove(ctx context.Context, r api.FolderMoveRequest) (api.FolderMoveResult, error) {
	res, err := api.OpFolderMove.Call(ctx, s.member, r)
	if err != nil {
		return res, err
	}
	return res, s.share.record(func(now *state) { now.Path = res.Path })
}

func (s service) folderRemove(ctx context.Context, r api.FolderRemoveRequest) (api.FolderRemoveResult, error) {
	if r.Everywhere {
		return api.FolderRemoveResult{}, s.onlyOwner("remove it from all machines")
	}
	return api.OpFolderRemove.Call(ctx, s.member, r)
}

// Quorum replaces cluster.Quorum for the history commands, such as undo and rollback, on a guest. A guest can send the
// owner nothing but ordinary saves. Quorum therefore always reports the cluster as unreachable, which makes those
// commands edit the files on disk, as they do on a member that is offline.
type Quorum struct {
	*cluster.Quorum
	Share *ShareState
}

// Unreachable returns true.
func (Quorum) Unreachable(context.Context) bool { return true }

// Leader returns the leader of the share's private cluster only while the connected member can commit, and zero
// otherwise. Callers take a nonzero leader to mean that queued saves are about to be committed.
func (q Quorum) Leader() id.Node {
	if q.Share.get().standing != current {
		return id.Node{}
	}
	return q.Quorum.Leader()
}

// Freshness is like that of cluster.Quorum, with the owner in place of the leader.
func (q Quorum) Freshness(ctx context.Context, linearizable bool) (api.Freshness, error) {
	if linearizable {
		ctx, cancel := context.WithTimeout(ctx, cluster.CommitTimeout+dialTimeout)
		defer cancel()
		if err := q.Share.Confirm(ctx); err != nil {
			return api.Freshness{LeaderContactS: -1}, err
		}
	}
	age := time.Since(q.Share.Status().LastContact)
	return api.Freshness{Linearizable: linearizable, LeaderContactS: age.Seconds(), Shared: true}, nil
}
