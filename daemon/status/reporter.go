package status

import (
	"context"
	"errors"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/action"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/exchange"
	"github.com/lockstep-sync/lockstep/daemon/folder"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/mappings"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/network/portmap"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/version"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

const (
	// idlePoll limits how long a status request waits for a change, so that ages
	// such as "last seen" stay current. It is shorter than the client's timeout.
	idlePoll = 20 * time.Second
	// busyPoll replaces idlePoll while a folder is busy, because transfer and scan
	// progress is not signaled as a change.
	busyPoll = time.Second
	// noticePeriod is how long an incident is reported after it occurred.
	noticePeriod = 10 * time.Minute
)

// Folders provides read access to the folders that this node syncs. It is
// implemented by *manager.Registry.
type Folders interface {
	Pause(id.Folder) api.Pause
	MachinePause() api.Pause
	Pending() ([]mappings.Pending, error)
	Engines() map[id.Folder]*folder.Engine
	Name(id.Folder) string
	ByName(name string) (meta.Folder, error)
	IsPrivate(meta.Folder) bool
	SyncsAnew(id.Folder) bool
	Resolve(api.Target) (meta.Folder, *folder.Engine, id.Path, error)
	WaitKnown(context.Context)
	ResumeRemounted(context.Context)
	NeedsLocalPermissions(f id.Folder, root string) bool
}

// Process describes the running daemon.
type Process struct {
	Started time.Time
	Listen  string        // bound address
	Address func() string // advertised address, which can change
	Mapper  *portmap.Mapper
	Relay   func() *api.RelayStatus  // optional
	Public  func() *api.PublicStatus // optional
	// PreviousExit is why the previous daemon stopped, or nil after a clean shutdown.
	PreviousExit *reason.Reason
}

// Reporter serves the status and why requests. All exported fields but Share are required.
type Reporter struct {
	// Home is the home directory, which has the records of mounts.
	Home     string
	Process  Process
	Cluster  *ClusterReporter
	Machine  *meta.StateMachine
	Local    *local.DB
	Folders  Folders
	Exchange *exchange.Service
	Changes  *Notifier
	Lost     *LostFinder
	Scrub    func() api.ScrubStatus
	Backups  func() ([]api.Backup, error)
	// LostBackups returns the backups that no machine has written since this node recovered the cluster or was
	// restored. current lists the backups that are being written.
	LostBackups func(current []api.Backup) []api.LostBackup
	// LacksRecords reports whether a keeper is a backup that has yet to store the latest tags or settings.
	LacksRecords func(command.Keeper) bool
	// CountConflicts counts a folder's open conflicts, without those that queued saves resolve. See
	// conflicts.Service.CountOpen.
	CountConflicts func(context.Context, *meta.View, id.Folder) (int, error)
	// Notices describes recent storage incidents. See Notices.Storage.
	Notices func() []*reason.Reason
	// Alerts returns the current alerts. See alerts.Service.List.
	Alerts func() []api.Alert
	Share  ShareReporter
	// CheckNetwork starts a probe of the connections if the machine has slept, because they may have died in the
	// meantime. It must not block.
	CheckNetwork func()

	lag lagTracker
}

// Status handles api.OpStatus.
func (r *Reporter) Status(ctx context.Context, req api.StatusRequest) (api.Status, error) {
	if err := r.awaitChange(ctx, req.After); errors.Is(err, context.Canceled) {
		// A client that has canceled reads no answer. So one that reads this has waited until the daemon shut down.
		return api.Status{}, api.Errorf(api.CodeNotRunning, "the daemon is stopping: %w", err)
	} else if err != nil {
		return api.Status{}, err
	}
	r.CheckNetwork() // The machine may have only just woken.
	fresh, err := r.Cluster.freshness(ctx, req)
	if err != nil {
		return api.Status{}, err
	}
	r.Folders.WaitKnown(ctx)
	for _, e := range r.Folders.Engines() {
		e.Stranded().Refresh()
	}
	r.Cluster.Interruptions.refresh()
	// Read the counter before the state, so that a concurrent change wakes the next request.
	change, _ := r.Changes.current()
	r.Cluster.Peers.RefreshProgress(ctx, slices.Collect(maps.Keys(r.Folders.Engines()))...)
	self, uptime := r.Cluster.Members.Self(), time.Since(r.Process.Started)
	st := api.Status{
		Node: api.NodeStatus{
			ID: self.String(), Name: r.Cluster.Members.Name(self), Version: version.Version,
			Address: r.Process.Address(), Listen: r.Process.Listen, UptimeS: uptime.Seconds(), PID: os.Getpid(),
			PortMapping: r.Process.portMapping(), Public: r.Process.public(),
			Relay: r.Process.relay(), Pause: r.Folders.MachinePause(),
		},
		Cluster: r.Cluster.snapshot(), Freshness: fresh, Change: change, NoticeReasons: r.Notices(), Scrub: r.Scrub(),
	}
	st.Alerts = r.Alerts()
	if st.Backups, err = r.Backups(); err != nil {
		return st, err
	}
	st.LostBackups = r.LostBackups(st.Backups)
	v := r.Machine.View()
	defer v.Close()
	engines := r.Folders.Engines()
	for f, e := range engines {
		fst, err := r.folderStatus(v, f, e, st.Cluster.HasQuorum)
		if err != nil {
			return st, err
		}
		if fst.Lost, err = r.Lost.find(ctx, v, f, e, fst, st.Cluster); err != nil {
			return st, err
		}
		if fst.ConflictsOpen > 0 && !st.Cluster.HasQuorum {
			// Saves that wait for a quorum may already have resolved some conflicts.
			if fst.ConflictsOpen, err = r.CountConflicts(ctx, v, f); err != nil {
				return st, err
			}
		}
		copies, err := v.Keepers(f).Replication()
		if err != nil {
			return st, err
		}
		failsHere := r.Cluster.Keepers.Err(f) != nil
		unstored, err := describeUnstored(v.In(f), copies, failsHere)
		if err != nil {
			return st, err
		}
		if unstored != nil && failsHere {
			fst.UnstoredVersions = unstored.Count
		}
		if fst.Transfers, err = r.Cluster.transfers(v.In(f), copies); err != nil {
			return st, err
		}
		if fst.Share == nil {
			fst.Replication = new(r.Cluster.replication(f, fst.Name, copies))
			if unstored != nil && noneHasRoom(copies) {
				fst.Replication.Reasons = append(fst.Replication.Reasons, unstored)
			}
			noteSoleKeeper(fst.Replication, copies)
			if err := r.Cluster.noteAbsentCandidates(v, fst.Replication, copies); err != nil {
				return st, err
			}
		}
		st.Folders = append(st.Folders, fst)
	}
	slices.SortFunc(st.Folders, func(a, b api.FolderStatus) int { return strings.Compare(a.Name, b.Name) })
	if exit := r.Process.PreviousExit; exit != nil && uptime <= noticePeriod {
		st.Node.Reasons = []*reason.Reason{exit, reason.Saying("interrupted work is recovered automatically and all files are rescanned")}
	} else {
		st.Node.Reasons = r.Cluster.Interruptions.reasons(st.Folders)
	}
	unsynced, err := r.unsyncedNotices(engines)
	if err != nil {
		return st, err
	}
	st.NoticeReasons = append(st.NoticeReasons, unsynced...)
	shares, err := cluster.Shares(r.Machine)
	if err != nil {
		return st, err
	}
	addGuests(&st, shares, time.Now())
	unserved, err := unservedNotices(v, self, st.Node, shares, time.Now())
	if err != nil {
		return st, err
	}
	st.NoticeReasons = append(st.NoticeReasons, unserved...)
	all, err := v.Folders()
	if err != nil {
		return st, err
	}
	private := slices.DeleteFunc(slices.Clone(all), func(f meta.Folder) bool { return f.Removed || !r.Folders.IsPrivate(f) })
	st.NoticeReasons = append(st.NoticeReasons, replacementNotices(v, sharesOutside(private, shares), time.Now())...)
	lost, err := lostForApps(v, all, engines)
	if err != nil {
		return st, err
	}
	st.NoticeReasons = append(st.NoticeReasons, lost...)
	if err := addPrivateFolders(&st, v, private, r.Cluster.Members.Name, time.Now()); err != nil {
		return st, err
	}
	st.UnsubscribedTitles = map[string]string{}
	for _, rec := range all {
		if engines[rec.ID] != nil {
			continue
		}
		if !rec.Removed && !r.Folders.IsPrivate(rec) {
			st.Unsubscribed = append(st.Unsubscribed, rec.Name)
		}
		if title := manager.Title(rec, ""); title != "" {
			st.UnsubscribedTitles[rec.Name] = title
		}
	}
	slices.Sort(st.Unsubscribed)
	summary.CompleteStatus(&st, time.Now())
	return st, nil
}

// awaitChange implements long polling. See api.StatusRequest.After.
func (r *Reporter) awaitChange(ctx context.Context, after uint64) error {
	if after == 0 {
		return nil
	}
	for _, e := range r.Folders.Engines() {
		info, err := e.Inspect().Info()
		if err != nil {
			return err
		}
		if st := manager.State(info, true); st == api.StateScanning || st == api.StateSyncing {
			return r.Changes.wait(ctx, after, busyPoll)
		}
	}
	return r.Changes.wait(ctx, after, idlePoll)
}

func (r *Reporter) folderStatus(v *meta.View, f id.Folder, e *folder.Engine, hasQuorum bool) (st api.FolderStatus, err error) {
	rec, ok, err := v.Folder(f)
	if err != nil {
		return st, err
	}
	if !ok {
		rec.Name = f.String() // log replay has not reached the folder's creation yet
	}
	info, err := e.Inspect().Info()
	if err != nil {
		return st, err
	}
	folderView := v.In(f)
	totals, err := folderView.Totals()
	if err != nil {
		return st, err
	}
	conflicts, err := folderView.OpenConflicts()
	if err != nil {
		return st, err
	}
	watch, traffic := e.Inspect().Watching(), r.Cluster.Objects.Traffic(f)
	st = api.FolderStatus{
		Name: rec.Name, ID: f.String(), Path: info.Root, Mode: string(info.Mode), Only: info.Only,
		State: manager.State(info, hasQuorum), Cause: haltCause(info.Err).InFolder(rec.Name),
		HeadRevision: uint64(info.Head.Revision), AppliedRevision: uint64(info.OnDisk), HistoryHash: info.Head.Hash.String(),
		Files: totals.Files, Bytes: totals.Bytes, Directories: totals.Dirs, Symlinks: totals.Symlinks,
		LocalChanges: info.LocalChanges, QueuedSaves: info.QueuedSaves, PendingFiles: info.PendingFiles, PendingBytes: info.PendingBytes,
		Blocked: blockedPaths(rec.Name, info.Blocked), LocalOnly: blockedPaths(rec.Name, info.Kept), Skipped: info.Skipped,
		ConflictsOpen: conflicts, UnprotectedBytes: info.UnprotectedBytes, Unwatched: watch.Unwatched, StillSynced: info.StillSynced,
		Title:         manager.Title(rec, info.Root),
		IgnoredHere:   info.IgnoredHere,
		FirstSkipped:  string(info.FirstSkipped),
		WireBytesSent: int64(traffic.Sent), WireBytesReceived: int64(traffic.Received), ReceiveRate: info.ReceiveRate,
	}
	if st.State == api.StatePaused {
		st.Pause = r.Folders.Pause(f)
	}
	if found := info.Stranded; found.Files > 0 {
		st.Stranded = &api.Stranded{Files: found.Files, Unsent: found.Unsent}
		st.Stranded.Path, st.Stranded.PathB64 = api.EncodePath(string(found.Path))
	}
	if time.Since(watch.LastOverflow) < noticePeriod {
		st.EventsLost = watch.LastOverflow
		st.Rescanning = watch.RescanPending
	}
	st.Withheld = info.Withheld.Count
	for _, p := range info.Withheld.Sample {
		st.WithheldPaths = append(st.WithheldPaths, string(p))
	}
	for _, p := range info.Transactions {
		st.Transactions = append(st.Transactions, path.Clean(string(p)))
	}
	for _, w := range info.Waiting {
		if w.Reason.Is(reason.DatabaseOpen) || w.Reason.Is(reason.FileBusy) {
			st.AwaitingClose = append(st.AwaitingClose, string(w.Path))
		}
	}
	if h := info.Held; h != nil {
		st.Held = []api.Held{{Cause: folder.HeldReason(*h).InFolder(rec.Name), Deletes: h.Deletes, Since: h.Since}}
	}
	if info.PendingFiles > 0 {
		st.Sources = r.Cluster.sources(f)
	}
	if st.State == api.StateOffline {
		st.Tentative = r.tentative(e, info)
	}
	if r.Share != nil {
		applyShare(&st, r.Share.Status(), info)
	}
	st.Nodes = r.Cluster.progress(f, st)
	r.lag.annotate(f, st.Nodes)
	return st, nil
}

// haltCause converts the error that halted a folder into a reason. err may be nil.
func haltCause(err error) *reason.Reason {
	if err == nil {
		return nil
	}
	if halt, ok := errors.AsType[*folder.HaltError](err); ok {
		return halt.Reason
	}
	return reason.Other(api.ErrorText(err))
}

func blockedPaths(folderName string, list []folder.Blocked) (out []api.BlockedPath) {
	for _, b := range list {
		p := api.BlockedPath{Cause: b.Reason.InFolder(folderName)}
		p.Path, p.PathB64 = api.EncodePath(string(b.Path))
		out = append(out, p)
	}
	return out
}

func notLocalError(folderName string) error {
	return api.Failf("folder %q is not on this machine", folderName).WithActions(action.SyncHere("", folderName).If("to add it"))
}

// Why handles api.OpWhy.
func (r *Reporter) Why(ctx context.Context, req api.WhyRequest) (res api.WhyResult, err error) {
	rec, e, path, err := r.Folders.Resolve(req.Target)
	if err != nil {
		return res, err
	}
	if e == nil {
		return res, notLocalError(rec.Name)
	}
	r.Folders.WaitKnown(ctx)
	e.Stranded().Refresh()
	r.Cluster.confirm(ctx)
	r.Cluster.Peers.RefreshProgress(ctx, rec.ID)
	v := r.Machine.View()
	defer v.Close()
	c := r.Cluster.snapshot()
	st, err := r.folderStatus(v, rec.ID, e, c.HasQuorum)
	if err != nil {
		return res, err
	}
	if st.Lost, err = r.Lost.find(ctx, v, rec.ID, e, st, c); err != nil {
		return res, err
	}
	res.Folder = rec.Name
	res.State = st.State
	res.Reasons = summary.WithMachineTitles(c.Nodes, summary.Folder(st, c, time.Now())...)
	if st.State == api.StateHalted || st.State == api.StatePaused {
		res.Path, res.PathB64 = api.EncodePath(string(path))
		res.Step = string(folder.Stuck)
		res.Cause = res.Reasons[0]
		summary.CompleteWhy(&res, time.Now())
		return res, nil
	}
	target, below, waiting, err := e.Inspect().Why(path)
	if err != nil {
		return res, err
	}
	folderView := v.In(rec.ID)
	if res.WhyPath, err = r.whyPath(folderView, rec, c, st, target); err != nil {
		return res, err
	}
	if res.Step == "in_sync" || res.Step == "unknown" {
		res.PeerReasons = pathOnPeers(path, res.Revision, st.Nodes)
		res.PeerReasons = append(res.PeerReasons, skippingPeers(st.Nodes)...)
		if caveat := summary.HeadUnknown(c); caveat != nil {
			res.PeerReasons = append(res.PeerReasons, caveat)
		}
		if st.Share != nil && st.Share.IsOutOfTouch() {
			res.PeerReasons = append(res.PeerReasons, reason.HeadUnknown(st.Share.Cause))
		}
	}
	res.Waiting = waiting
	for _, x := range below {
		w, err := r.whyPath(folderView, rec, c, st, x)
		if err != nil {
			return res, err
		}
		res.WaitingPaths = append(res.WaitingPaths, w)
	}
	for _, step := range e.Inspect().Trace(path) {
		res.Steps = append(res.Steps, api.Step{Name: step.Name, Time: step.Time})
	}
	summary.CompleteWhy(&res, time.Now())
	return res, nil
}

// whyPath combines an engine's explanation with the relevant cluster state.
func (r *Reporter) whyPath(
	v *meta.FolderView, rec meta.Folder, c api.ClusterStatus, st api.FolderStatus, x folder.Explanation,
) (api.WhyPath, error) {
	w := api.WhyPath{
		Step: string(x.Step), Cause: summary.PathCause(st, x.Reason.InFolder(rec.Name)), Since: optionalTime(x.Since),
		DoneBytes: x.Work.Done, SizeBytes: x.Work.Size, Rate: x.Work.Rate, Titles: c.Titles,
	}
	w.Path, w.PathB64 = api.EncodePath(string(x.Path))
	var author id.Node
	if x.Head.Revision != 0 {
		w.Kind = x.Head.Entry.Kind.String()
		w.Revision = uint64(x.Head.Revision)
		commit, ok, err := v.Commit(x.Head.Revision)
		if err != nil {
			return w, err
		}
		if ok {
			author = commit.Node
			w.Node = r.Cluster.Members.NameInHistory(author)
		}
	}
	switch {
	case !x.Author.IsZero():
		w.Cause = reason.CarriedSaveWaits(r.Cluster.Members.NameInHistory(x.Author), w.Cause)
	case x.Step == folder.Queued && st.Share != nil && st.Share.Cause != nil:
		w.Cause = reason.CannotCommit(st.Share.Cause)
	case x.Step == folder.Queued && st.Tentative != nil && !c.Removed:
		w.Cause = reason.Introducing("it will be added to history when", summary.QuorumReturn(c))
	case x.Step == folder.Queued && !c.HasQuorum:
		w.Cause = reason.CannotCommit(summary.QuorumCause(c))
	case x.Step == folder.Receiving && x.Head.Entry.Kind != entry.Absent:
		w.Sources = r.Cluster.sources(rec.ID)
	case x.Step == folder.Missing && st.Share != nil:
		w.Holders = []api.WhyHolder{{Name: st.Share.Owner, Online: !st.Share.IsOutOfTouch()}}
	case x.Step == folder.Missing:
		w.Holders = r.Cluster.holders(rec.ID, x.Head.Revision, author)
		for i, h := range w.Holders {
			isPaused := func(n api.FolderNode) bool { return n.Name == h.Name && n.Paused }
			w.Holders[i].Paused = slices.ContainsFunc(st.Nodes, isPaused)
		}
	}
	return w, nil
}
