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

// statusTimeout is how long a node has to report its status. After that nobody waits for it, until it has
// answered again.
const statusTimeout = 3 * time.Second

// report is the status of one share.
type report struct {
	share  *share
	folder api.FolderStatus
	// node is zero, and folder is made up from the share's files, unless answered is true.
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

// report takes at most statusTimeout.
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
	r.folder.Name = s.name // A node that has just started may know only the ID.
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

// standIn describes the folder of a node that cannot do so itself. A nil cause means that it is starting.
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

// lastKnown describes the share from its settings. cause is as for standIn.
func (s *share) lastKnown(cause *reason.Reason) *api.AcceptedShare {
	settings, _ := guest.LoadSettings(string(s.home)) // Unreadable settings are the cause.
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

// ownStatusUntil cuts a long poll short when outdated is done.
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

// catchUp gives the shares a moment to learn their owners' latest changes. An owner that is out of reach
// must not fail the status of other folders, and shows in that of its share.
func (sn snapshot) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, s := range sn.shares {
		asking.Go(func() { _, _ = api.OpStatus.Call(ctx, s, api.StatusRequest{Linearizable: true}) })
	}
	asking.Wait()
}

// awaitChange polls all nodes, and returns as soon as one answers.
func (r *router) awaitChange(ctx context.Context, o overview) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(o.snapshot.outdated, cancel)()
	var polling sync.WaitGroup
	poll := func(node api.Service, after uint64) {
		polling.Go(func() {
			defer cancel()
			// The next overview shows a failure.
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

// change combines the nodes' counters into a value for api.Status.Change. It is exact as a float64, and
// never zero.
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

// merge adds the shares to the machine's own status. Each folder keeps the summary that its node gave it,
// because the state of the machine's cluster says nothing about a share.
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
