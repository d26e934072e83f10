package accepted

import (
	"context"
	"encoding/binary"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/share/guest"
)

// statusTimeout is how long a share's node has to report its status. A node that takes longer is marked as stalled,
// and later status requests skip it until it answers again.
const statusTimeout = 3 * time.Second

// report is the status of one share.
type report struct {
	share  *share
	folder api.FolderStatus
	// node is the status that the share's node has reported, if answered is true. Otherwise node is zero, and folder
	// is a stand-in that is built from the share's saved settings.
	node     api.Status
	answered bool
}

// reports asks all shares at once.
func (sn snapshot) reports(ctx context.Context) []report {
	all := make([]report, len(sn.shares))
	var asking sync.WaitGroup
	for i, s := range sn.shares {
		asking.Go(func() { all[i] = s.report(ctx) })
	}
	asking.Wait()
	return all
}

// report asks the share's node for its status, and waits at most statusTimeout. If the node is not running or does not
// answer, the report has a stand-in for the folder's status.
func (s *share) report(ctx context.Context) report {
	seen := s.current()
	if seen.phase != running {
		return report{share: s, folder: s.standIn(seen.cause())}
	}
	limited, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	st, err := api.OpStatus.Call(limited, s.node, api.StatusRequest{})
	if err != nil {
		if ctx.Err() == nil {
			s.advance(seen, stalled)
		}
		return report{share: s, folder: s.standIn(s.current().cause())}
	}
	r := report{share: s, node: st, answered: true}
	if len(st.Folders) == 0 {
		r.folder = s.standIn(haltCause(st))
		return r
	}
	r.folder = st.Folders[0]
	r.folder.Name = s.name // A node that has just started may not know its folder's name yet.
	if r.folder.Share == nil {
		r.folder.Share = s.lastKnown(haltCause(st))
	}
	return r
}

// haltCause returns why a node has halted, or nil if it has not.
func haltCause(st api.Status) *reason.Reason {
	if !st.Cluster.Halted || len(st.Cluster.Reasons) == 0 {
		return nil
	}
	return st.Cluster.Reasons[0]
}

// standIn builds a status for the share's folder when the node cannot report one. cause says why the node cannot, and
// is nil if the node is merely starting.
func (s *share) standIn(cause *reason.Reason) api.FolderStatus {
	f := api.FolderStatus{Name: s.name, ID: s.folder.String(), Path: s.path(), State: api.StateScanning, Mode: "both"}
	if cause != nil {
		f.State = api.StateHalted
		f.Cause = cause
	}
	st := api.Status{Cluster: api.ClusterStatus{HasQuorum: true}, Folders: []api.FolderStatus{f}}
	summary.CompleteStatus(&st, time.Now())
	f = st.Folders[0]
	f.Share = s.lastKnown(cause)
	return f
}

// lastKnown describes the share from its saved settings, for when the node cannot describe it. cause says why the node
// cannot, and is nil if the node is merely starting.
func (s *share) lastKnown(cause *reason.Reason) *api.AcceptedShare {
	// Ignore the error. Unreadable settings also keep the node from starting, so cause already reports them.
	settings, _ := guest.LoadSettings(string(s.home))
	grant := settings.Grant
	known := &api.AcceptedShare{
		Owner: grant.Owner, Folder: grant.Folder, Guest: grant.Guest, Write: grant.Write, Trusted: settings.Trusted,
		Expires: grant.Expires, Quota: grant.Quota, Used: grant.Used, State: api.LinkConnecting, LastContact: settings.LastContact,
	}
	if cause != nil {
		known.State = api.LinkStopped
		known.Cause = cause
	}
	return known
}

// overview has the status of the machine's own node and of each share.
type overview struct {
	snapshot snapshot
	own      api.Status
	reports  []report
}

// status handles api.OpStatus.
func (r *router) status(ctx context.Context, req api.StatusRequest) (api.Status, error) {
	now := r.set.snapshot()
	if len(now.shares) == 0 {
		st, err := r.ownStatusUntil(ctx, now.outdated, req)
		if now.outdated.Err() == nil {
			return st, err
		}
	}
	o, err := r.overview(ctx, req)
	if err != nil {
		return api.Status{}, err
	}
	if req.After == o.change() {
		r.awaitChange(ctx, o)
		if o, err = r.overview(ctx, req); err != nil {
			return api.Status{}, err
		}
	}
	return o.merge(), nil
}

// ownStatusUntil asks the machine's own node for its status. The request may be a long poll that waits for a change,
// so it is canceled when outdated is done, which means that the set of shares has changed.
func (r *router) ownStatusUntil(ctx, outdated context.Context, req api.StatusRequest) (api.Status, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(outdated, cancel)()
	return api.OpStatus.Call(ctx, r.own, req)
}

func (r *router) overview(ctx context.Context, req api.StatusRequest) (overview, error) {
	req.After = 0
	own, err := api.OpStatus.Call(ctx, r.own, req)
	if err != nil {
		return overview{}, err
	}
	now := r.set.snapshot()
	if req.Linearizable {
		now.catchUp(ctx)
	}
	return overview{snapshot: now, own: own, reports: now.reports(ctx)}, ctx.Err()
}

// catchUp gives the shares up to statusTimeout to fetch their owners' latest changes. It ignores errors, because an
// unreachable owner must not make the status of all other folders fail. The share's own status shows that its owner is
// unreachable.
func (sn snapshot) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, s := range sn.shares {
		asking.Go(func() { _, _ = api.OpStatus.Call(ctx, s, api.StatusRequest{Linearizable: true}) })
	}
	asking.Wait()
}

// awaitChange blocks until the status may differ from o. It long-polls the machine's own node and the node of each
// share, and returns as soon as one poll ends or the set of shares changes.
func (r *router) awaitChange(ctx context.Context, o overview) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(o.snapshot.outdated, cancel)()
	var polling sync.WaitGroup
	poll := func(node api.Service, after uint64) {
		polling.Go(func() {
			defer cancel()
			// Ignore the result. The caller fetches a new overview next, which shows any failure.
			_, _ = api.OpStatus.Call(ctx, node, api.StatusRequest{After: after, Background: true})
		})
	}
	poll(r.own, o.own.Change)
	for _, report := range o.reports {
		if report.node.Change != 0 {
			poll(report.share.node, report.node.Change)
		}
	}
	polling.Wait()
}

// change hashes the change counters of all nodes into one value for api.Status.Change. The value is below 2^53, so
// that JavaScript clients can represent it exactly. It is never zero, because a request with After set to zero does
// not wait.
func (o overview) change() uint64 {
	counters := binary.AppendUvarint(nil, o.snapshot.version)
	counters = binary.AppendUvarint(counters, o.own.Change)
	for _, r := range o.reports {
		counters = binary.AppendUvarint(counters, r.node.Change)
	}
	hash := fnv.New64a()
	hash.Write(counters)
	const highBit = 1 << 52
	return hash.Sum64()%highBit + highBit
}

// merge adds the shares to the machine's own status. Each share's folder keeps the summary that its own node computed.
// Recomputing it here would take into account the state of this machine's cluster, which has no bearing on a share.
func (o overview) merge() api.Status {
	st := o.own
	st.Change = o.change()
	for _, r := range o.reports {
		st.Folders = append(st.Folders, r.folder)
		st.Scrub.Problems += r.node.Scrub.Problems
		st.Scrub.Found = append(st.Scrub.Found, r.node.Scrub.Found...)
		for _, notice := range r.node.NoticeReasons {
			st.NoticeReasons = append(st.NoticeReasons, reason.FolderProblem(r.share.name, notice))
		}
		if i := slices.Index(st.Unsubscribed, r.share.name); i >= 0 {
			st.Unsubscribed = slices.Delete(st.Unsubscribed, i, i+1)
			delete(st.UnsubscribedTitles, r.share.name)
			st.NoticeReasons = append(st.NoticeReasons, reason.ShareHidesFolder(r.share.name))
		}
	}
	slices.SortStableFunc(st.Folders, func(a, b api.FolderStatus) int { return strings.Compare(a.Name, b.Name) })
	summary.CompleteTotals(&st, time.Now())
	return st
}
