package folder

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/progress"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/content"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/deleteguard"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/trace"
	"github.com/lockstep-sync/lockstep/daemon/folder/vacate"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/watcher"
)

// Blocked is a path that is not in sync, with the reason.
type Blocked struct {
	Path   id.Path
	Reason *reason.Reason
}

func sorted(causes map[id.Path]*reason.Reason) (list []Blocked) {
	for _, p := range slices.Sorted(maps.Keys(causes)) {
		list = append(list, Blocked{p, causes[p]})
	}
	return list
}

// blocked lists the paths that cannot be sent or received, each with its most specific reason.
func (s snapshot) blocked(watch *watcher.Watcher) []Blocked {
	causes := map[id.Path]*reason.Reason{}
	maps.Copy(causes, s.local.Unreadable)
	for _, b := range watch.Blocked() {
		causes[b.Path] = reason.ScanFailed(b.Reason)
		if watcher.NeverSynced(b.Reason) {
			causes[b.Path].Code = reason.NeverSynced.Code()
		} else if watcher.IsPlaceholder(b.Reason) {
			causes[b.Path] = reason.Placeholder()
		}
		if watcher.Denied(b.Reason) {
			causes[b.Path].Cause = reason.ScanDenied()
		}
	}
	for _, p := range s.pulls.Blocked {
		causes[p.Path] = p.Reason
	}
	maps.Copy(causes, s.local.Refused)
	for _, p := range s.unignored {
		causes[p] = reason.NoLongerIgnored()
	}
	for _, b := range slices.Concat(s.rejected, s.undiscarded) {
		causes[b.Path] = b.Reason
	}
	return sorted(causes)
}

// obstacles finds the parked local change, if any, that is in the way of a path.
func obstacles(s ingest.Status) schedule.Obstacle {
	containers := sync.OnceValue(func() map[id.Path]bool {
		dirs := map[id.Path]bool{}
		for p := range s.LocalOnly {
			dirs[p.Dir()] = true
		}
		return dirs
	})
	refusedIn := sync.OnceValue(func() map[id.Path]id.Path {
		children := map[id.Path]id.Path{}
		for p := range s.Refused {
			children[p.Dir()] = max(children[p.Dir()], p)
		}
		return children
	})
	return func(path id.Path) (schedule.Class, *reason.Reason) {
		for p := path; p != ""; p = p.Dir() {
			if cause := cmp.Or(s.LocalOnly[p], s.Held[p]); cause != nil {
				return schedule.LocalOnly, cause
			}
			if cause := s.Refused[p]; cause != nil {
				return schedule.Blocked, cause
			}
		}
		if cause := s.Unreadable[path]; cause != nil {
			return schedule.Blocked, cause
		}
		if containers()[path] {
			return schedule.LocalOnly, reason.ContainsLocalFiles()
		}
		if child, ok := refusedIn()[path]; ok {
			return schedule.Blocked, reason.ChildBlocked(string(child), s.Refused[child])
		}
		return schedule.InProgress, nil
	}
}

// Info is the state of a folder on this node.
type Info struct {
	ID    id.Folder
	Root  string
	Mode  Mode
	Only  string // the patterns of the paths that this node syncs, or "" for all
	Phase Phase
	Err   error // why it halted
	// Head is the newest revision that this node knows, and OnDisk the newest that it has applied.
	Head   meta.Commit
	OnDisk id.Revision
	// LocalChanges counts the paths that were changed on this node and are not committed.
	LocalChanges int
	// Unqueued counts those of LocalChanges that are still being read.
	Unqueued int
	// Incomplete is true while LocalChanges may lack changes that a rescan has yet to find.
	Incomplete bool
	// QueuedSaves counts this node's own proposals in the outbox.
	QueuedSaves int
	// Unsent has some of the paths that a guest's queued saves change, in byte order.
	Unsent []id.Path
	// Tentative also covers the saves that it carries for others. It is zero while the folder is paused.
	Tentative Tentative
	// PendingFiles and PendingBytes measure what remains to be pulled. ReceiveRate is in bytes per
	// second, or 0 if it is unknown.
	PendingFiles              int
	PendingBytes, ReceiveRate int64
	// UnprotectedBytes is the size of committed content that is only in this node's working files.
	UnprotectedBytes int64
	// Blocked paths need the user. Waiting is a sample of those that need time or another node.
	Blocked, Waiting []Blocked
	// Kept lists the local changes that are deliberately not proposed.
	Kept []Blocked
	// Held describes the deletions that await approval, if there are any.
	Held *local.Held
	// Transactions has the paths of the open transactions. Each counts as one local change.
	Transactions []id.Path
	// Left counts the remote changes that Kept and Held are in the way of. Skipped counts those that
	// a send-only node does not apply.
	Left, Skipped int
	// FirstSkipped is one of the paths that Skipped counts, or "".
	FirstSkipped id.Path
	// StillSynced counts the paths that Forgetter.ForgetIgnored would untrack. It lags behind changes.
	StillSynced int
	// IgnoredHere counts the paths of the head that this node's own ignore rules leave out. It lags too.
	IgnoredHere int
	// Withheld has the entries of the head that this node does not install, because they could make a program run or
	// read something outside the folder. It lags too.
	Withheld reconcile.WithheldPaths
	// Stranded is the result of the last search of the excluded places. See StrandedSearch.Refresh.
	Stranded vacate.Stranded
}

// Inspector reports the state of a folder, and changes nothing. It is safe for concurrent use, and also
// works before the engine has started and after it has stopped.
type Inspector struct {
	ws      *workspace.Workspace
	scope   *scope
	board   *board
	inbox   *inbox
	index   watcherIndex
	watch   *watcher.Watcher
	puller  *pull.Puller
	packer  *content.Packer
	deletes *deleteguard.Guard
	// reading has the files that the ingester is hashing.
	reading *progress.Files
}

// Info returns the folder's state without waiting for the engine.
func (in *Inspector) Info() (Info, error) {
	// A change moves from the watcher to the loop to the head, so they are read in that order.
	watch := in.watch.Status()
	s := in.board.get()
	head, _, err := in.Progress()
	counts := s.pulls.Counts
	unqueued := max(watch.Dirty, watch.Backlog+s.local.Active)
	info := Info{
		ID: in.ws.ID, Root: in.ws.Root, Mode: in.scope.mode(), Only: in.scope.only.String(),
		Phase: s.phase, Err: s.err, Head: head, OnDisk: s.applied,
		LocalChanges: unqueued + s.queued + len(s.local.LocalOnly), Unqueued: unqueued, Incomplete: watch.Incomplete,
		QueuedSaves: s.proposals, Unsent: s.unsent, Tentative: s.tentative,
		PendingFiles: counts[schedule.InProgress] + counts[schedule.Missing] + counts[schedule.NoSpace] + counts[schedule.Blocked],
		PendingBytes: max(0, s.pulls.Bytes-in.puller.StagedBytes()), UnprotectedBytes: in.packer.PendingBytes(),
		Blocked: s.blocked(in.watch), Kept: sorted(s.local.LocalOnly),
		Left: counts[schedule.LocalOnly], Skipped: counts[schedule.Skipped], StillSynced: s.stillSynced, IgnoredHere: s.ignoredHere,
		FirstSkipped: s.pulls.FirstSkipped, Withheld: s.withheld, Stranded: s.stranded,
	}
	if info.Held = in.deletes.Held(); info.Held != nil {
		info.LocalChanges += info.Held.Deletes
	}
	if s.phase == StateScanning && !watch.LastScan.IsZero() {
		info.Phase = StateRunning
	}
	if info.PendingBytes > 0 {
		info.ReceiveRate = in.puller.Rate()
	}
	for _, p := range s.pulls.Waiting {
		if work, _ := in.puller.Progress(p.Path); work.Pulled == 0 { // Otherwise a retry is succeeding.
			info.Waiting = append(info.Waiting, Blocked{p.Path, p.Reason})
		}
	}
	info.Transactions = s.reserved
	info.LocalChanges += len(s.reserved)
	for _, p := range s.reserved {
		info.Waiting = append(info.Waiting, Blocked{p, schedule.InTransaction})
	}
	slices.SortFunc(info.Waiting, byPath)
	return info, err
}

func byPath(a, b Blocked) int { return cmp.Compare(a.Path, b.Path) }

// Progress returns the head and the newest revision that is on disk.
func (in *Inspector) Progress() (head meta.Commit, onDisk id.Revision, err error) {
	onDisk = in.board.get().applied // first, so that it is never ahead of the head
	v := in.ws.Machine.View()
	defer v.Close()
	head, err = v.In(in.ws.ID).Head()
	return head, onDisk, err
}

// Problems summarizes the lasting differences between the disk and the head.
type Problems struct {
	Err error // why the folder halted, or nil
	// Blocked counts the paths that cannot be sent or received. It excludes the NeverSynced
	// paths, which are special files and mount points.
	Blocked, NeverSynced int
	// LocalOnly counts the changes that are not committed, Held the deletions that await approval
	// and Skipped the remote changes that a send-only node has not applied.
	LocalOnly, Held, Skipped int
	// Sample lists the first blocked, never synced and local-only paths in byte order.
	Sample []Blocked
}

// Problems returns the current problems with a sample of at most limit paths. It does no I/O.
func (in *Inspector) Problems(limit int) Problems {
	s := in.board.get()
	s.unignored = nil // Other machines receive the result, and a held file is none of their business.
	out := Problems{
		Err: s.err, Held: in.HeldDeletes(),
		LocalOnly: len(s.local.LocalOnly), Skipped: s.pulls.Counts[schedule.Skipped],
	}
	sample := func(b Blocked) {
		if i, found := slices.BinarySearchFunc(out.Sample, b, byPath); !found && i < limit {
			out.Sample = slices.Insert(out.Sample[:min(len(out.Sample), limit-1)], i, b)
		}
	}
	for _, b := range s.blocked(in.watch) {
		sample(b)
		if b.Reason.Code == reason.NeverSynced.Code() {
			out.NeverSynced++
		} else {
			out.Blocked++
		}
	}
	if s.stranded.Unsent {
		out.Blocked += s.stranded.Files
		sample(Blocked{s.stranded.Path, strandedReason(s.stranded)})
	}
	for p, cause := range s.local.LocalOnly {
		sample(Blocked{p, cause})
	}
	return out
}

// Lacking counts the entries of the head that will not arrive by themselves. The applied revision
// advances despite the blocked ones, but not despite those that need space.
func (in *Inspector) Lacking() (blocked, needSpace int) {
	if in.board.paused {
		return 0, 1
	}
	counts := in.board.get().pulls.Counts
	return counts[schedule.Blocked] + counts[schedule.LocalOnly], counts[schedule.NoSpace]
}

// Unobtainable returns a sorted sample of the paths that have waited for content for at least d. It does no I/O.
func (in *Inspector) Unobtainable(d time.Duration) (paths []id.Path) {
	for _, p := range in.board.get().pulls.Waiting {
		if p.Class == schedule.Missing && time.Since(p.Since) >= d {
			paths = append(paths, p.Path)
		}
	}
	slices.Sort(paths)
	return paths
}

// Part reports whether the disk deliberately holds only part of the applied revision.
func (in *Inspector) Part() bool {
	s := in.board.get()
	leavesOut := in.scope.only != nil || s.pulls.LeavesOut
	return leavesOut || s.pulls.Counts[schedule.Skipped] > 0 || len(s.local.LocalOnly) > 0
}

// NeverSynced lists the special files and mount points in the folder.
func (in *Inspector) NeverSynced() []Blocked {
	blocked := in.board.get().blocked(in.watch)
	return slices.DeleteFunc(blocked, func(b Blocked) bool { return b.Reason.Code != reason.NeverSynced.Code() })
}

// DamagedDatabases lists the databases that failed their integrity check when this node read them.
func (in *Inspector) DamagedDatabases() (list []*reason.Reason) {
	problems := in.ws.DamagedDatabases()
	for _, p := range slices.Sorted(maps.Keys(problems)) {
		path := filepath.Join(in.ws.Root, string(p))
		list = append(list, reason.DatabaseDamaged(path, problems[p]))
	}
	return list
}

// Changed returns a channel that is closed when Info may have changed.
func (in *Inspector) Changed() <-chan struct{} { return in.board.get().changed }

// Watching returns the state of the watcher.
func (in *Inspector) Watching() watcher.Status { return in.watch.Status() }

// Trace returns the steps of a path's most recent sync.
func (in *Inspector) Trace(p id.Path) []trace.Step { return in.ws.Trace.Steps(p) }

// Tentative returns Info.Tentative. It does no I/O.
func (in *Inspector) Tentative() Tentative { return in.board.get().tentative }

// HeldDeletes returns the number of deletions that await approval.
func (in *Inspector) HeldDeletes() int {
	if h := in.deletes.Held(); h != nil {
		return h.Deletes
	}
	return 0
}

// KeepsBack reports whether a guest's change is not sent for the given reason. It does not block.
func (in *Inspector) KeepsBack(code reason.Code) bool {
	for _, cause := range in.board.get().local.Refused {
		if cause.Is(code) {
			return true
		}
	}
	return false
}

// InstallState says whether a folder has installed what other machines have saved. Entries that wait for
// a commit or for the user do not count.
type InstallState uint8

// Install states.
const (
	Installing InstallState = iota // it is starting, planning, downloading or installing
	Stalled                        // what remains cannot be installed for now, as when content or space is lacking
	Installed
)

// InstallState returns the current state. Changed signals that it may have changed.
func (in *Inspector) InstallState() InstallState {
	head, _, err := in.Progress()
	s := in.board.get()
	isRunning := err == nil && s.phase == StateScanning
	if !isRunning || s.pulls.Working || s.pulls.Attempted < int64(head.Revision) {
		return Installing
	}
	if !s.tentative.Installed {
		return Stalled
	}
	return Installed
}

// AreInstalled reports for each version whether its entry had that content when it was last installed or
// saved. Revisions are ignored. It is safe for concurrent use.
func (in *Inspector) AreInstalled(versions []meta.Content) ([]bool, error) {
	synced := in.ws.Local.Tree(in.ws.ID)
	installed := make([]bool, len(versions))
	for i, v := range versions {
		row := synced.Get(v.ID)
		installed[i] = row.Exists() && row.Content == v.Content
	}
	return installed, synced.Err()
}
