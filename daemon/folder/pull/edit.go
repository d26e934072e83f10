package pull

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// CheckEdit prepares a job of installs and removals for CommitEdit. It returns one result per
// operation, which is zero unless the operation is known to fail.
func (j *Job) CheckEdit(ctx context.Context) ([]materialize.Result, error) {
	f, err := j.ws.Open()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for i, t := range j.items {
		if !t.pending() {
			continue
		}
		expect := t.previous().Old.Stat
		st, statErr := workspace.Lstat(f, t.Path)
		switch err := errors.Join(j.staged.Err(i), statErr); {
		case errors.Is(err, materialize.ErrMissing):
			t.fail(failure(materialize.Missing, reason.ContentUnavailable.Code()))
		case err != nil:
			t.fail(ioFailure(reason.StageFailed.Code(), err))
		case st.Kind != expect.Kind, st.Kind != vfs.Dir && st.Kind != vfs.Absent && !st.Same(expect):
			t.fail(raced)
		}
	}
	// No row will say where the displaced files went, so the store cannot rely on them.
	err = j.packOld(ctx, f, (*task).pending)
	return j.results(), err
}

// CommitEdit is like Commit, but writes no rows, so the watcher finds the result as a local change.
func (j *Job) CommitEdit() ([]materialize.Result, error) {
	staged := j.staged
	j.staged = nil
	if staged == nil {
		return j.results(), nil
	}
	defer j.puller.wakeSweeper()
	defer j.ws.Installs.Begin()()
	results, err := j.puller.exec.Commit(staged, func(i int) bool { return j.items[i].pending() }, nil)
	if err != nil {
		return nil, err
	}
	for i, r := range results {
		j.items[i].accept(r)
	}
	err = j.resolveFailures()
	return j.results(), err
}
