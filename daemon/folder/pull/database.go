package pull

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/fetch"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// prepareDatabases makes sure that the job never separates a database from its sidecars or from a
// program that uses it, and never puts one beside another's sidecars.
func (j *Job) prepareDatabases(ctx context.Context, f vfs.FS) {
	scanned := j.puller.opts.Scanned != nil && j.puller.opts.Scanned()
	for _, t := range j.tasks {
		if !t.pending() || !t.changesInode() {
			continue
		}
		err := j.puller.consolidate(ctx, f, t)
		arrives := t.Kind == reconcile.Move || t.Old.Stat.Kind == vfs.Absent
		if err == nil && arrives && j.puller.mayHaveOrphans(t, scanned) {
			err = j.puller.setOrphansAside(f, t.Path)
		}
		switch {
		case errors.Is(err, sqlite.ErrBusy), errors.Is(err, vfs.ErrBusy):
			t.fail(failure(materialize.Busy, reason.DatabaseOpen.Code()))
		case errors.Is(err, chunks.ErrMissing):
			t.fail(failure(materialize.Missing, reason.ContentUnavailable.Code()))
		case err != nil:
			t.fail(ioFailure(reason.WriteFailed.Code(), err))
		case t.Kind != reconcile.Move && t.Old.HasOverlay():
			t.fail(raced) // Reading it again shows whether its log had more than the row.
		}
	}
}

// mayHaveOrphans reports whether t may bring a database to a path that has another one's sidecars.
// Those are known only once the folder has been scanned.
func (p *Puller) mayHaveOrphans(t *task, scanned bool) bool {
	if !sqlite.IsValidSize(t.New.Size) {
		return false
	}
	return !scanned || p.ws.Databases.Has(t.Path)
}

// consolidate turns a database that t takes away from its path into a single, closed file.
func (p *Puller) consolidate(ctx context.Context, f vfs.FS, t *task) (err error) {
	from := t.Source()
	switch {
	case sqlite.Owner(f, from) != "" && t.New.Kind != entry.Dir:
		return p.checkSidecarPath(ctx, f, t)
	case t.Kind == reconcile.Move && t.Old.Kind == entry.Dir && len(p.ws.OpenDatabases(f, from)) > 0:
		return sqlite.ErrBusy
	case t.Old.Stat.Kind != vfs.File:
		return nil
	case sqlite.IsValidSize(t.Old.Size) || p.ws.Databases.Has(from):
		t.database, err = workspace.Consolidate(f, from)
	}
	return err
}

// checkSidecarPath returns sqlite.ErrBusy unless t creates an ordinary file where a sidecar could be.
// The head has a sidecar only if it synced before its database did. The wait ends when a node that has
// both commits the sidecar's deletion.
func (p *Puller) checkSidecarPath(ctx context.Context, f vfs.FS, t *task) error {
	st, err := f.Lstat(t.Path)
	if err != nil {
		return err
	}
	createsFile := st.Kind == vfs.Absent && t.writes() && t.New.Kind == entry.File
	if !createsFile {
		return sqlite.ErrBusy
	}
	r := fetch.Reader(ctx, p.ws.Chunks, p.opts.Peers, p.ws.ID, nil, workspace.FileOf(t.New.Content))
	defer r.Close()
	isSidecar, err := sqlite.WouldBeSidecar(t.Path, r)
	if err != nil {
		return err
	}
	if isSidecar {
		return sqlite.ErrBusy
	}
	return nil
}

// inUse returns the test that repeats that of consolidate or deferLocked at the last moment, or nil.
func (t *task) inUse() func(vfs.FS, id.Path) bool {
	if locks := t.gitLocks(); len(locks) > 0 && !t.database {
		return func(f vfs.FS, _ id.Path) bool {
			_, locked := checkGitLocks(f, locks)
			return locked
		}
	}
	if !t.database {
		return nil
	}
	return func(f vfs.FS, p id.Path) bool {
		_, inUse := sqlite.Inspect(f, p)
		return inUse || len(sqlite.Sidecars(f, p)) > 0
	}
}

// setOrphansAside moves the sidecars of a missing database to vfs.RevertedDir.
func (p *Puller) setOrphansAside(f vfs.FS, db id.Path) error {
	orphans := sqlite.Sidecars(f, db)
	if len(orphans) == 0 {
		return nil
	}
	st, err := f.Lstat(db)
	if err != nil {
		return err
	}
	if st.Kind != vfs.Absent {
		return nil
	}
	dir, err := vfs.NewRevertedDir(f, "")
	if err != nil {
		return err
	}
	for _, from := range orphans {
		to := dir + "/" + from
		if err := vfs.Mkdirs(f, to.Dir()); err != nil {
			return err
		}
		if err := f.Rename(from, to, vfs.NoReplace); err != nil {
			return err
		}
		p.ws.Log.Warn("a file of a deleted database was moved aside", "path", from, "at", to)
	}
	return f.SyncDir(db.Dir())
}
