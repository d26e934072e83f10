package folder

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/progress"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/ingest"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/tentative"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Step is the stage of syncing that a path has reached.
type Step string

// Steps.
const (
	InSync    Step = "in_sync"
	Unknown   Step = "unknown" // neither on disk nor in the head
	Ignored   Step = "ignored"
	Open      Step = "open" // a program has it open for writing
	Settling  Step = "settling"
	Hashing   Step = "hashing"
	Queued    Step = "queued"
	Missing   Step = "missing" // no online node has its content
	Receiving Step = "receiving"
	Staging   Step = "staging" // it is being assembled from local data
	Stuck     Step = "blocked"
)

// Explanation says what a path is waiting for.
type Explanation struct {
	Path   id.Path
	Step   Step
	Reason *reason.Reason // nil if Step says it all
	Since  time.Time      // zero if unknown
	Head   meta.Version
	// Author is set if the path waits for Reason in a save that is carried for that node.
	Author id.Node
	// Work is the progress of hashing, receiving or staging.
	Work progress.Work
}

const (
	// maxBelow limits the paths that Why lists below a directory.
	maxBelow = 20
	// maxListed limits the paths from which it chooses those. It only counts the others.
	maxListed = 20_000
)

// Why explains a path. It also counts the paths below it that are not in sync, and explains the first few.
func (in *Inspector) Why(p id.Path) (x Explanation, below []Explanation, n int, err error) {
	pending, backlog, _ := in.pendingPaths(p)
	v := in.ws.Machine.View()
	defer v.Close()
	folder := v.In(in.ws.ID)
	remote := folder.Entries()

	// The backlog can be most of a large folder, so its paths are looked up here and not on the loop.
	unlisted := 0
	for _, waiting := range backlog {
		incoming := remote.Path(waiting)
		if !incoming.Within(p) || pending[incoming].Step != "" {
			continue
		}
		if len(pending) > maxListed && incoming != p {
			unlisted++
			continue
		}
		pending[incoming] = Explanation{Step: Receiving}
	}

	var paths []id.Path
	for _, q := range slices.Sorted(maps.Keys(pending)) {
		if q.Below(p) {
			paths = append(paths, q)
		}
	}
	var disk vfs.FS
	if f, err := in.ws.Open(); err == nil { // Otherwise the folder halts, and says why.
		defer f.Close()
		disk = f
	}
	var all []Explanation
	for _, q := range append([]id.Path{p}, paths[:min(len(paths), maxBelow)]...) {
		x, err := in.explainPath(disk, folder, q, pending)
		if err != nil {
			return x, nil, 0, err
		}
		all = append(all, x)
	}
	return all[0], all[1:], len(paths) + unlisted, remote.Err()
}

// pendingPaths collects what the components know about the paths within dir, and possibly about
// others. Later sources take precedence. backlog has further incoming entries, at any path. complete is false
// if the loop did not contribute.
func (in *Inspector) pendingPaths(dir id.Path) (pending map[id.Path]Explanation, backlog []entry.ID, complete bool) {
	pending, s := map[id.Path]Explanation{}, in.board.get()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	// The loop takes no requests yet, so do not wait for it.
	if s.phase == StateStarting || s.phase == StateWaitingForLog {
		cancel()
	}
	// If the loop is not running or has stalled, the disk still explains most paths.
	err := in.inbox.do(ctx, func(l *loop) error {
		backlog = l.explainPending(dir, s.local, pending)
		return nil
	})
	for _, w := range s.tentative.Waiting {
		pending[w.Path] = Explanation{Step: Stuck, Reason: w.Reason, Since: pending[w.Path].Since}
	}
	for _, p := range in.watch.Busy() {
		pending[p] = Explanation{Step: Open}
	}
	for _, b := range slices.Concat(s.blocked(in.watch), sorted(s.local.LocalOnly), sorted(s.local.Held)) {
		if pending[b.Path].Step != Missing { // A missing ignore file is also listed as blocked.
			pending[b.Path] = Explanation{Step: Stuck, Reason: b.Reason, Since: pending[b.Path].Since}
		}
	}
	return pending, backlog, err == nil
}

// explainPending adds the paths that the loop is working on to pending. It returns the incoming entries
// that have yet to be compared.
func (l *loop) explainPending(dir id.Path, parked ingest.Status, pending map[id.Path]Explanation) (backlog []entry.ID) {
	for p := range l.pulls.Within(dir, obstacles(parked)) {
		x := Explanation{Step: Receiving, Since: p.Since}
		switch {
		case p.Class == schedule.Missing:
			x.Step = Missing
		case p.Class > schedule.Missing:
			x.Step = Stuck
			x.Reason = p.Reason
		case !p.Reason.Is(reason.AwaitingPull):
			x.Reason = p.Reason
		}
		pending[p.Path] = x
	}
	backlog = l.pulls.Backlog()
	for _, p := range l.ingester.ActivePaths() {
		pending[p] = Explanation{Step: Settling}
	}
	maps.Copy(pending, l.queuedPaths(false))
	for p, x := range l.queuedPaths(true) {
		if pending[p].Step == "" { // Otherwise it is still to be installed, or was changed here.
			pending[p] = x
		}
	}
	return backlog
}

// queuedPaths explains the paths of either the carried or the local changes in the outbox.
func (l *loop) queuedPaths(carried bool) map[id.Path]Explanation {
	v := l.ws.Machine.View()
	defer v.Close()
	synced, remote := l.ws.Local.Tree(l.ws.ID), v.In(l.ws.ID).Entries()
	if fork := l.tentative.Remote(); fork != nil {
		remote = fork // It also has the files that only carried saves create.
	}
	waiting := l.board.get().tentative.Waiting
	queued, paths := map[id.Path]Explanation{}, reconcile.SyncedPaths(synced)
	for c, since := range l.outbox.Changes() {
		if c.Carried != carried {
			continue
		}
		if r := synced.Get(c.ID); r.Exists() {
			c.Path = paths.Of(r.Location)
		} else if c.Path == "" {
			c.Path = remote.Path(c.ID)
		}
		x := Explanation{Step: Queued, Since: since}
		if carried && l.tentative.Pending(c.ID) {
			if cause := waitingRepository(waiting, c.Path); cause != nil {
				x = Explanation{Step: Stuck, Reason: cause, Since: since, Author: l.outbox.CarriedBy(c.ID)}
			}
		}
		queued[c.Path] = x
	}
	delete(queued, "")
	return queued
}

// waitingRepository returns the reason of the Git directory with which p waits, or nil.
func waitingRepository(waiting []tentative.Waiting, p id.Path) *reason.Reason {
	for _, w := range waiting {
		switch {
		case w.Reason.Is(reason.InGitWorkTree) && p.Within(w.Path.Dir()):
			return w.Reason
		case w.Reason.Is(reason.InGitDirectory) && p.Within(w.Path):
			return w.Reason
		}
	}
	return nil
}

// explainPath explains p alone. disk is nil if the folder cannot be opened.
func (in *Inspector) explainPath(
	disk vfs.FS, folder *meta.FolderView, p id.Path, pending map[id.Path]Explanation,
) (x Explanation, err error) {
	if p == "" {
		return Explanation{Step: InSync}, nil
	}
	x = pending[p]
	// A deleted or blocked directory stands for its contents, which are then not listed themselves.
	for dir := p.Dir(); dir != "" && x.Step == ""; dir = dir.Dir() {
		switch parent := pending[dir]; {
		case parent.Reason.Is(reason.NoLongerIgnored), parent.Reason.Is(reason.DeletionHeld), parent.Reason.Is(reason.DeletedLocally):
			x = parent
		case parent.Reason.Is(reason.ScanFailed), parent.Reason.Is(reason.NeverSynced), ingest.IsRefusal(parent.Reason):
			x = Explanation{Step: Stuck, Reason: reason.ParentBlocked(string(dir), parent.Reason)}
		}
	}
	x = in.withProgress(p, x)
	x.Path = p
	if x.Head, _, err = folder.At(p, math.MaxUint64); err != nil {
		return x, err
	}
	if x.Step == "" {
		x.Step, x.Reason, err = in.compareWithDisk(disk, p, x.Head.Entry)
	}
	return x, err
}

// withProgress replaces x if a worker is hashing, receiving or staging p.
func (in *Inspector) withProgress(p id.Path, x Explanation) Explanation {
	if work, ok := in.reading.Get(p); ok {
		return Explanation{Step: Hashing, Since: work.Started, Work: work}
	}
	work, ok := in.puller.Progress(p)
	// A retry replaces the reason for waiting only once it receives something.
	advancing := x.Step == Receiving || work.Pulled > 0
	switch {
	case !ok || !advancing:
		return x
	case work.Pulling:
		return Explanation{Step: Receiving, Since: work.Started, Work: work}
	}
	return Explanation{Step: Staging, Since: work.Started, Work: work}
}

// compareWithDisk explains a path that no component is working on.
func (in *Inspector) compareWithDisk(f vfs.FS, p id.Path, head entry.Entry) (Step, *reason.Reason, error) {
	if f == nil {
		return Stuck, reason.Inaccessible(), nil
	}
	st, err := workspace.Lstat(f, p)
	if err != nil {
		return Stuck, workspace.IOReason(reason.ReadFailed.Code(), err), nil
	}
	row, tracked, err := in.ws.Local.Get(in.ws.ID, p)
	committed := head.Kind != entry.Absent
	switch {
	case err != nil:
		return "", nil, err
	case !tracked && in.scope.isStranded(f, p, st.Kind):
		setting := "only=" + in.scope.only.String()
		return Ignored, reason.PathStranded(string(p), setting), nil
	case !tracked && committed && !in.scope.includes(p, head.Kind == entry.Dir):
		return Ignored, in.scope.excluded(p, head.Kind == entry.Dir), nil
	case !tracked && committed && in.scope.withholds(p, head.Kind):
		return Ignored, reason.PathWithheld(), nil
	case !tracked && !committed && st.Kind == vfs.Absent:
		return Unknown, nil, nil
	case !tracked && sqlite.Owner(f, p) != "":
		return Ignored, reason.DatabaseSidecar(string(sqlite.Owner(f, p))), nil
	case !tracked && !committed && in.watch.Ignores(f, p, st):
		return Ignored, in.ruleOf(p, st.Kind), nil
	case slices.ContainsFunc(in.board.get().reserved, p.Within):
		return Settling, schedule.InTransaction, nil
	case !in.index.stat(p, row).Same(st):
		return Settling, nil, nil
	case row.Equivalent(head) && !row.OffDisk():
		return InSync, nil, nil
	}
	return Receiving, nil, nil
}
