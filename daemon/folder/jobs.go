package folder

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/folder/pull"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/schedule"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// job is a schedule.Job in progress. It takes four steps, and a worker runs after the first and the third:
//
//	startStaging -> finishStaging -> startInstalling -> finishInstalling
//
// A worker owns the job until it has sent it back to the loop.
type job struct {
	schedule.Job
	files   *pull.Job
	results []materialize.Result
	err     error // halts the folder
}

// priority returns the priority of the job's downloads.
func (j *job) priority() peers.Priority {
	if j.Lane.IsEdit() {
		return peers.Urgent
	}
	return peers.Ordinary
}

// startJobs plans remote changes and starts to download them.
func (l *loop) startJobs(ctx context.Context, t trees) error {
	for {
		plan, jobs, ok := l.pulls.Next(t.State)
		if !ok {
			return nil
		}
		logIndex, err := t.view.AppliedIndex()
		if err != nil {
			return err
		}
		if err := t.err(); err != nil {
			return err
		}
		if err := l.recordPlan(plan); err != nil {
			return err
		}
		for _, planned := range jobs {
			l.dirTimes.Begin(planned.Ops)
			l.jobs.startStaging(ctx, &job{Job: planned}, logIndex)
		}
	}
}

// recordPlan applies the parts of a plan that need no operation on the disk.
func (l *loop) recordPlan(plan reconcile.RemotePlan) error {
	if err := l.outbox.Record(plan.Updates, plan.Changes, ""); err != nil {
		return err
	}
	for _, rebind := range plan.Rebinds {
		if err := l.ws.Local.Rebind(l.ws.ID, rebind); err != nil {
			return err
		}
	}
	l.dirTimes.Add(plan.DirTimes)
	return nil
}

// finishStaging takes a job from its worker, and tells the schedule how long the download took.
func (l *loop) finishStaging(j *job) error {
	if err := l.jobs.finishStaging(j); err != nil {
		return err
	}
	bytes, took := j.files.Downloaded()
	l.pulls.Downloaded(j.Job, bytes, took)
	return nil
}

// finishInstalling takes a job from its worker, and passes on its results.
func (l *loop) finishInstalling(j *job) error {
	l.jobs.installing = nil
	l.ingestWaits = false
	if j.err != nil {
		return j.err
	}
	l.ingester.Installed()
	l.unignored.noteChange()
	l.dirTimes.End(j.Ops, j.results)
	l.pulls.Finish(j.Job, j.results)
	for i, op := range j.Ops {
		l.reexamine(op, j.results[i])
		if j.results[i].State == materialize.Done {
			l.restore.NoteChange()
		}
	}
	// A series of jobs must not starve requests.
	select {
	case r := <-l.requests:
		l.serve(r)
	default:
	}
	return nil
}

// reexamine has the watcher look at the paths of an operation if they may differ from the synced tree.
func (l *loop) reexamine(op reconcile.Op, result materialize.Result) {
	switch result.State {
	case materialize.Raced:
		if !op.Old.Exists() {
			restoreParents(l.ws, l.board.get().local, op.Path)
		}
		l.watch.Pause(0, op.Path, op.Source())
	case materialize.Done:
		if op.Kind == reconcile.Untrack {
			l.untracked++
		}
		if result.Rescan || op.Kind == reconcile.Untrack {
			l.watch.Recheck(op.Path)
		}
		if l.scope.readOnly && op.Path == ignore.Name { // It is in the home, which is not watched.
			l.watch.Reread("")
		}
	}
}
