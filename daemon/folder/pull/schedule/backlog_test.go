package schedule

import (
	"fmt"
	"iter"
	"slices"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// syncedTree and remoteTree hold trees in which entries are only ever created.
type (
	syncedTree map[entry.ID]reconcile.Record
	remoteTree map[entry.ID]entry.Version
)

func (t syncedTree) Get(e entry.ID) reconcile.Record  { return t[e] }
func (syncedTree) At(entry.Location) reconcile.Record { return reconcile.Record{} }
func (syncedTree) ByInode(uint64) reconcile.Record    { return reconcile.Record{} }
func (syncedTree) Children(entry.ID) iter.Seq[reconcile.Record] {
	return func(func(reconcile.Record) bool) {}
}
func (t remoteTree) Head(e entry.ID) entry.Version           { return t[e] }
func (remoteTree) Child(entry.Location) (entry.ID, bool)     { return entry.ID{}, false }
func (remoteTree) Children(entry.ID) iter.Seq[entry.ID]      { return func(func(entry.ID) bool) {} }
func (remoteTree) Alias(entry.VersionID) (rules.Alias, bool) { return rules.Alias{}, false }

type receiver struct {
	*Queue
	synced   syncedTree
	remote   remoteTree
	includes func(id.Path, bool) bool
}

func newReceiver() receiver {
	r := receiver{New(), syncedTree{}, remoteTree{}, nil}
	r.StartAt(0)
	return r
}

func (r receiver) state() reconcile.State {
	return reconcile.State{Synced: r.synced, Remote: r.remote, Policy: reconcile.Policy{Includes: r.includes}, Queued: func(entry.ID) reconcile.Queued { return reconcile.QueuedNothing }}
}

func (r receiver) status() Status {
	return r.Status(func(id.Path) (Class, *reason.Reason) { return InProgress, nil })
}

// commit adds revisions with the given numbers of one-byte files in the root. They arrive together.
func (r receiver) commit(counts ...int) {
	base := r.Head()
	r.Update(r.state(), base+id.Revision(len(counts)), func(yield func(id.Revision, entry.ID) bool) {
		for k, n := range counts {
			for range n {
				i := len(r.remote)
				v := entry.Version{ID: entry.ID{1, byte(i >> 8), byte(i)}, State: entry.Live}
				v.Kind, v.Name, v.Size = entry.File, fmt.Sprint(i), 1
				r.remote[v.ID] = v
				yield(base+id.Revision(k+1), v.ID)
			}
		}
	}, nil, func(id.Path) {})
}

// runNext plans once and finishes the jobs with the given outcome.
func (r receiver) runNext(outcome materialize.State) (jobs []Job, ok bool) {
	_, jobs, ok = r.Next(r.state())
	for _, job := range jobs {
		for _, op := range job.Ops {
			if op.New.Stat.Kind = vfs.File; outcome == materialize.Done {
				r.synced[op.ID()] = op.New
			}
		}
		r.Finish(job, slices.Repeat([]materialize.Result{{State: outcome}}, len(job.Ops)))
	}
	return jobs, ok
}

func TestLargeRevisionNeedsFewItems(t *testing.T) {
	const files = 5 * maxItems
	r := newReceiver()
	r.commit(files)
	for ok := true; ok; _, ok = r.runNext(materialize.Done) {
		s, left := r.status(), files-len(r.synced)
		if s.Counts[InProgress] != left || s.Bytes != int64(left) || (s.Applied == 1) != (left == 0) {
			t.Fatalf("%d files are left, but the status is %+v", left, s)
		}
		if len(r.items) > maxItems+jobEntries || r.backlog.count > 0 && r.HasCompared(1) {
			t.Fatalf("%d items and a backlog of %d; compared: %v", len(r.items), r.backlog.count, r.HasCompared(1))
		}
	}
	if len(r.synced) != files {
		t.Errorf("installed %d of %d files", len(r.synced), files)
	}
}

func TestEditOvertakesBacklog(t *testing.T) {
	r := newReceiver()
	r.commit(2*maxItems, 1, maxItems)
	if jobs, _ := r.runNext(materialize.Done); len(jobs) != 1 || jobs[0].Lane != Express || jobs[0].Ops[0].Path != id.Path(fmt.Sprint(2*maxItems)) {
		t.Error("the first job is not the edit")
	}
	if s := r.status(); s.Applied != 0 {
		t.Errorf("revision %d counts as applied", s.Applied)
	}
}

func TestFailuresDoNotHoldUpBacklog(t *testing.T) {
	const files = 2 * maxItems
	r := newReceiver()
	r.commit(files)
	for ok := true; ok; {
		_, ok = r.runNext(materialize.Missing)
	}
	if s := r.status(); s.Counts[Missing] != files || s.Attempted != 1 || s.Applied != 0 {
		t.Errorf("counts %v, attempted %d, applied %d", s.Counts, s.Attempted, s.Applied)
	}
}

// With a filter, every change to a directory compares everything below it again.
func TestFilteredEntriesAreCountedOnce(t *testing.T) {
	const files = 2 * maxItems
	r := newReceiver()
	r.includes = func(id.Path, bool) bool { return true }
	r.commit(files)
	for e := range r.remote {
		r.Recheck(e)
	}
	r.commit()
	if s := r.status(); s.Counts[InProgress] != files {
		t.Errorf("%d files are in progress, want %d", s.Counts[InProgress], files)
	}
}
