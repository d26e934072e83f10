package status

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/render"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/status/events"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

const (
	// eventCapacity limits the event log to about 2 MiB.
	eventCapacity = 8192
	// observeInterval is the minimum time between snapshots.
	observeInterval = 100 * time.Millisecond
	// recheckInterval is the minimum time between the extra snapshots that Run takes to find changes which no component
	// signals.
	recheckInterval = 2 * time.Second
	// maxCommitEvents limits the commit events per folder and snapshot to the newest ones.
	maxCommitEvents = 500
	// maxBlockedEvents limits the blocked events per folder and snapshot.
	maxBlockedEvents = 200
)

// Observer produces events by comparing successive snapshots of the node's state.
type Observer struct {
	reporter *Reporter
	cluster  *ClusterReporter
	events   *events.Log
	log      *slog.Logger

	// The fields below are used only by Run.
	last snapshot
	// engines maps each watched engine to the function that stops watching it.
	engines  map[*folder.Engine]context.CancelFunc
	watchers sync.WaitGroup
}

// NewObserver returns an Observer of the state that r reports. Call Run to start it.
func NewObserver(r *Reporter, log *slog.Logger) *Observer {
	return &Observer{
		reporter: r, cluster: r.Cluster, events: events.New(eventCapacity), log: log,
		engines: make(map[*folder.Engine]context.CancelFunc),
	}
}

// snapshot is the part of the state from which events are derived.
type snapshot struct {
	leader  string
	quorum  bool
	nodes   map[string]bool // whether each member is online
	folders map[id.Folder]folderSnapshot
	// unsynced counts the blocked and local-only paths, except for those that are never synced.
	unsynced int
	// scanning is true if any folder is being scanned.
	scanning bool
	// heads covers all folders of the cluster, including those not on this node.
	heads map[id.Folder]id.Revision
}

type folderSnapshot struct {
	name, state     string
	cause           *reason.Reason // set if halted
	head, onDisk    id.Revision
	conflicts, held int
	blocked         map[id.Path]*reason.Reason
}

// Run records events until ctx is done. It takes a snapshot only after a change is
// signaled, during a scan or while paths are blocked, so an idle node does no work.
func (o *Observer) Run(ctx context.Context) error {
	applied, stopApplied := o.reporter.Machine.Watch()
	defer stopApplied()
	heartbeat, stopHeartbeat := o.cluster.Peers.Watch()
	defer stopHeartbeat()
	leader, stopLeader := o.cluster.Raft.WatchLeader()
	defer stopLeader()
	defer func() {
		for _, cancel := range o.engines {
			cancel()
		}
		o.watchers.Wait()
	}()
	o.events.Add(events.Event{Kind: "started"})
	for first := true; ; {
		cur, err := o.snapshot()
		if err == nil && !first {
			var list []events.Event
			list, err = o.diff(cur)
			o.events.Add(list...)
		}
		if err != nil { // the next snapshot will include these changes
			o.log.Warn("failed to collect events", "error", err)
		} else {
			o.last = cur
			first = false
		}
		o.watchEngines(ctx)
		// Two changes are not signaled, so poll while either can happen. One is the end of a scan that found nothing.
		// The other is the deletion of a file that could not be committed: taking a snapshot notices that the file is
		// gone, and peers would otherwise keep reporting it as a problem. The delay grows with the number of such
		// files, so that at most 100 are checked per second.
		var recheck <-chan time.Time
		if cur.unsynced > 0 || cur.scanning {
			recheck = time.After(max(recheckInterval, time.Duration(cur.unsynced)*time.Second/100))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-applied:
		case <-heartbeat:
		case <-leader:
		case <-recheck:
		case <-o.reporter.Changes.wake:
		}
		o.reporter.Changes.publish()
		// Heartbeats report the state that has just changed, so send the peers a new one.
		o.cluster.Peers.KickSoon()
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(observeInterval):
		}
	}
}

// watchEngines starts and stops goroutines so that each running engine has one.
func (o *Observer) watchEngines(ctx context.Context) {
	live := make(map[*folder.Engine]bool)
	for _, e := range o.reporter.Folders.Engines() {
		live[e] = true
		if o.engines[e] != nil {
			continue
		}
		ectx, cancel := context.WithCancel(ctx)
		o.engines[e] = cancel
		o.watchers.Go(func() { o.watchEngine(ectx, e) })
	}
	for e, cancel := range o.engines {
		if !live[e] {
			cancel()
			delete(o.engines, e)
		}
	}
}

// watchEngine forwards an engine's change signals. It subscribes before notifying,
// so that no change is missed.
func (o *Observer) watchEngine(ctx context.Context, e *folder.Engine) {
	for {
		changed := e.Inspect().Changed()
		o.reporter.Changes.Notify()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(observeInterval):
		}
	}
}

func (o *Observer) snapshot() (cur snapshot, err error) {
	c := o.cluster.snapshot()
	cur = snapshot{leader: c.Leader, quorum: c.HasQuorum, nodes: make(map[string]bool), folders: make(map[id.Folder]folderSnapshot)}
	for _, m := range c.Nodes {
		cur.nodes[m.Name] = m.Online
	}
	v := o.reporter.Machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	if cur.heads, err = heads(v); err != nil {
		return cur, err
	}
	synced := true
	for f, e := range o.reporter.Folders.Engines() {
		st, err := o.reporter.folderStatus(v, f, e, c.HasQuorum)
		if err != nil {
			return cur, err
		}
		synced = synced && st.State == api.StateIdle
		cur.scanning = cur.scanning || st.State == api.StateScanning
		local := summary.LocalNode(st, "")
		cur.unsynced += local.Blocked + local.LocalOnly
		o.reporter.lag.update(f, st.HeadRevision, st.Nodes, time.Now())
		snap := folderSnapshot{
			name: st.Name, state: string(st.State), cause: st.Cause, head: id.Revision(st.HeadRevision), onDisk: id.Revision(st.AppliedRevision),
			conflicts: st.ConflictsOpen, blocked: make(map[id.Path]*reason.Reason),
		}
		for _, h := range st.Held {
			snap.held += h.Deletes
		}
		for _, b := range st.Blocked {
			if p, err := api.DecodePath(b.Path, b.PathB64); err == nil {
				snap.blocked[id.Path(p)] = b.Cause
			}
		}
		cur.folders[f] = snap
	}
	if synced {
		o.cluster.Interruptions.observeInSync()
	}
	return cur, nil
}

// heads returns the newest revision of each folder.
func heads(v *meta.View) (map[id.Folder]id.Revision, error) {
	list, err := v.Folders()
	if err != nil {
		return nil, err
	}
	out := make(map[id.Folder]id.Revision, len(list))
	for _, f := range list {
		c, err := v.In(f.ID).Head()
		if err != nil {
			return nil, err
		}
		out[f.ID] = c.Revision
	}
	return out, nil
}

// diff returns the events between the previous snapshot and cur.
func (o *Observer) diff(cur snapshot) (out []events.Event, err error) {
	prev := o.last
	if cur.leader != prev.leader {
		if cur.leader == "" {
			o.cluster.Quorum.NoteLeaderLost(time.Now())
		}
		out = append(out, events.Event{Kind: "leader", Node: cur.leader})
	}
	if cur.quorum != prev.quorum {
		detail := "no quorum"
		if cur.quorum {
			detail = "there is a quorum"
		}
		out = append(out, events.Event{Kind: "quorum", Detail: detail})
	}
	for _, name := range slices.Sorted(maps.Keys(cur.nodes)) {
		before, known := prev.nodes[name]
		switch online := cur.nodes[name]; {
		case !known:
			out = append(out, events.Event{Kind: "node_joined", Node: name})
		case online && !before:
			out = append(out, events.Event{Kind: "node_online", Node: name})
		case !online && before:
			out = append(out, events.Event{Kind: "node_offline", Node: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(prev.nodes)) {
		if _, ok := cur.nodes[name]; !ok {
			out = append(out, events.Event{Kind: "node_removed", Node: name})
		}
	}
	for _, f := range sortedFolders(cur.folders) {
		before, known := prev.folders[f]
		if !known {
			out = append(out, events.Event{Kind: "folder_added", Folder: cur.folders[f].name})
			before = folderSnapshot{head: prev.heads[f]} // include commits made since the folder was added
		}
		list, err := o.diffFolder(f, before, cur.folders[f])
		if err != nil {
			return nil, err
		}
		out = append(out, list...)
	}
	for _, f := range sortedFolders(prev.folders) {
		if _, ok := cur.folders[f]; !ok {
			out = append(out, events.Event{Kind: "folder_removed", Folder: prev.folders[f].name})
		}
	}
	return out, nil
}

func (o *Observer) diffFolder(f id.Folder, prev, cur folderSnapshot) (out []events.Event, err error) {
	out, err = o.commitEvents(f, prev, cur)
	if err != nil {
		return nil, err
	}
	add := func(e events.Event) {
		e.Folder = cur.name
		out = append(out, e)
	}
	if cur.onDisk != prev.onDisk {
		add(events.Event{Kind: "applied", Revision: uint64(cur.onDisk)})
	}
	if cur.state != prev.state {
		detail := cur.state
		if cur.cause != nil {
			detail += ": " + render.Text(cur.cause)
		}
		add(events.Event{Kind: "state", Detail: detail, Cause: cur.cause})
	}
	if cur.conflicts != prev.conflicts {
		add(events.Event{Kind: "conflicts", Count: cur.conflicts})
	}
	if cur.held != prev.held {
		add(events.Event{Kind: "held", Count: cur.held})
	}
	reported := 0
	for _, p := range slices.Sorted(maps.Keys(cur.blocked)) {
		if reported < maxBlockedEvents && !reflect.DeepEqual(prev.blocked[p], cur.blocked[p]) {
			reported++
			add(events.Event{Kind: "blocked", Path: string(p), Detail: render.Text(cur.blocked[p]), Cause: cur.blocked[p]})
		}
	}
	for _, p := range slices.Sorted(maps.Keys(prev.blocked)) {
		if _, ok := cur.blocked[p]; !ok && reported < 2*maxBlockedEvents {
			reported++
			add(events.Event{Kind: "unblocked", Path: string(p)})
		}
	}
	return out, nil
}

// commitEvents returns an event for each new revision, oldest first.
func (o *Observer) commitEvents(f id.Folder, prev, cur folderSnapshot) (out []events.Event, err error) {
	if cur.head <= prev.head {
		return nil, nil
	}
	oldest := prev.head + 1
	if n := cur.head - prev.head; n > maxCommitEvents {
		oldest = cur.head - maxCommitEvents + 1
	}
	v := o.reporter.Machine.View()
	defer func() { err = errors.Join(err, v.Close()) }()
	err = v.In(f).Commits(cur.head, oldest, func(c meta.Commit) error {
		out = append(out, events.Event{
			Kind: "commit", Folder: cur.name, Revision: uint64(c.Revision), Node: o.cluster.Members.Name(c.Node), Count: int(c.Changes), Detail: c.Origin.String(),
		})
		return nil
	})
	slices.Reverse(out)
	return out, err
}

func sortedFolders(m map[id.Folder]folderSnapshot) []id.Folder {
	return slices.SortedFunc(maps.Keys(m), func(a, b id.Folder) int {
		return cmp.Or(cmp.Compare(m[a].name, m[b].name), cmp.Compare(a.String(), b.String()))
	})
}

// Record adds an event from another node in this daemon, such as the node of an accepted share, to this node's event
// log. The event gets a new sequence number. Record never blocks.
func (o *Observer) Record(e api.Event) {
	path, err := api.DecodePath(e.Path, e.PathB64)
	if err != nil {
		path = e.Path
	}
	o.events.Add(events.Event{
		Time: e.Time, Kind: e.Kind, Folder: e.Folder, Path: path, Node: e.Node,
		Revision: e.Revision, Count: e.Count, Detail: e.Detail, Cause: e.Cause,
	})
}

// Notify wakes the status requests that are waiting for a change. It is for changes that this node cannot see by
// itself, such as a mount that has started or stopped. It never blocks.
func (o *Observer) Notify() { o.reporter.Changes.Notify() }

// Events handles api.OpEvents.
func (o *Observer) Events(ctx context.Context, r api.EventsRequest, emit func(api.Event) error) error {
	cursor := o.events.Newest()
	if r.Since != nil {
		cursor = events.Cursor{Epoch: r.Epoch, Seq: *r.Since}
	}
	if r.NoFollow {
		// With a canceled context, Next returns stored events but does not wait.
		done, cancel := context.WithCancel(ctx)
		cancel()
		ctx = done
	}
	for {
		list, next, err := o.events.Next(ctx, cursor)
		if err != nil {
			return nil // cancellation is the normal end of the stream
		}
		for _, e := range list {
			v := api.Event{
				Seq: e.Seq, Epoch: e.Epoch, Time: e.Time, Kind: e.Kind, Folder: e.Folder, Node: e.Node,
				Revision: e.Revision, Count: e.Count, Detail: e.Detail, Cause: e.Cause,
			}
			if e.Path != "" {
				v.Path, v.PathB64 = api.EncodePath(e.Path)
			}
			if err := emit(v); err != nil {
				return err
			}
		}
		cursor = next
		if r.NoFollow {
			return nil
		}
	}
}
