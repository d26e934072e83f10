package pull

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/folder/pull/materialize"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/trace"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// Commit runs the operations for which fits, the result of reconcile.Check, is true, and durably writes
// their rows. It returns one result per operation. Only one Commit may run at a time, and nothing else
// may change the rows involved. After an error, the folder must stop until Recover has run.
func (j *Job) Commit(ctx context.Context, fits []bool) ([]materialize.Result, error) {
	defer j.ws.Installs.Begin()()
	defer j.puller.wakeSweeper()
	defer j.Discard()
	changing := &pathSet{make(map[id.Path]bool, len(j.tasks)), time.Now()}
	for i, t := range j.tasks {
		if !fits[i] || ctx.Err() != nil {
			t.fail(stale)
		}
	}
	if err := j.checkItems(); err != nil {
		return nil, err
	}
	for _, t := range j.tasks {
		if t.pending() {
			changing.paths[t.Path] = true
			changing.paths[t.Source()] = true
		}
	}
	j.failDependents()
	j.puller.installing.Store(changing)
	defer j.puller.installing.Store(nil)

	var err error
	switch pending := filter(j.tasks, (*task).pending); {
	case len(pending) == 0:
		err = j.resolveFailures()
	case pending[0].Kind == reconcile.Move:
		err = errors.Join(j.move(pending), j.resolveFailures())
	default:
		err = j.install(pending)
	}
	if err != nil {
		return nil, err
	}
	j.logIOFailure()
	return j.results(), nil
}

func (j *Job) results() []materialize.Result {
	results := make([]materialize.Result, len(j.tasks))
	for i, t := range j.tasks {
		results[i] = t.Result
	}
	return results
}

// install runs all kinds of operation except moves.
func (j *Job) install(pending []*task) error {
	for i, t := range j.items {
		if !t.pending() || t.Kind != reconcile.Install {
			continue
		}
		t.New.Stat = j.staged.Stat(i)
		if !t.writes() {
			t.New.Storage = t.Old.Storage
			continue
		}
		t.New.Fsynced = true
		if t.New.Size > 0 {
			t.New.File = j.ws.Local.NewFile()
		}
	}
	// Once the journal may exist, the inodes that it names must stay allocated until it is dropped.
	staged := j.staged
	j.staged = nil
	if err := j.writeJournal(pending); err != nil {
		return err
	}
	j.puller.trace(pending, trace.Staged)
	if staged == nil {
		return j.finish(nil)
	}
	_, err := j.puller.exec.Commit(staged, func(i int) bool { return j.items[i].pending() }, j.finish)
	return err
}

// finish records the results of the job's items.
func (j *Job) finish(results []materialize.Result) error {
	for i, r := range results {
		if t := j.items[i]; t.pending() {
			t.accept(r)
		}
	}
	for _, t := range j.tasks {
		if t.pending() { // It is an Untrack, or the first half of a replacement.
			t.State = materialize.Done
		}
	}
	if err := j.resolveFailures(); err != nil {
		return err
	}
	return j.puller.record(j.tasks)
}

// accept takes the executor's result for t.
func (t *task) accept(r materialize.Result) {
	t.previous().displaced = r.Displaced
	if r.State != materialize.Done {
		t.fail(t.withReason(r))
		return
	}
	t.Result = r
	t.New.Stat = r.Stat
}

// move renames entries. On a filesystem that folds names, a name cannot be changed to an equivalent
// one directly, so such an entry first gets a temporary name, as in a cycle of moves.
func (j *Job) move(tasks []*task) error {
	p := j.puller
	if !p.ws.FoldsNames() {
		return j.rename(tasks)
	}
	f, err := p.ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	var detours []*task
	for _, t := range tasks {
		if alias, _ := vfs.AliasOf(f, t.Path); alias == t.From { // The rename reports any error.
			d := &task{Op: t.Op, partner: t, database: t.database}
			d.New.Name = reconcile.TemporaryPrefix + t.Old.ID.String()
			d.New.RealName = t.Old.Name
			d.Path = t.Path.Dir().Join(d.New.Name)
			detours = append(detours, d)
		}
	}
	// A detour would change the paths of earlier moves below it, so it runs in its turn.
	for _, d := range detours {
		t := d.partner
		i := slices.Index(tasks, t)
		if err := j.rename(append(tasks[:i:i], d)); err != nil {
			return err
		}
		tree := p.ws.Local.Tree(p.ws.ID)
		t.From = d.Path
		t.Old = tree.Get(t.Old.ID)
		if err := tree.Err(); err != nil {
			return err
		}
		tasks = tasks[i:]
	}
	return j.rename(tasks)
}

func (j *Job) rename(tasks []*task) error {
	tasks = filter(tasks, (*task).pending)
	if err := j.writeJournal(tasks); err != nil {
		return err
	}
	moves := make([]materialize.Move, len(tasks))
	hasOtherParty := j.ws.HasOtherParty()
	for i, t := range tasks {
		moves[i] = materialize.Move{From: t.From, To: t.Path, Expect: t.Old.Stat, InUse: t.inUse()}
		moves[i].Check = j.puller.moveCheck(t, hasOtherParty)
	}
	return j.puller.exec.Move(moves, func(results []materialize.Result) error {
		for i, r := range results {
			tasks[i].accept(r)
		}
		return j.puller.record(tasks)
	})
}

// record atomically and durably replaces the journal with the rows of the tasks that are done.
func (p *Puller) record(tasks []*task) error {
	p.trace(tasks, trace.OnDisk)
	if err := p.indexChunks(tasks); err != nil {
		return fmt.Errorf("index the chunks of pulled files: %w", err)
	}
	p.markUnchecked(tasks)
	b := p.ws.Local.NewBatch()
	var dropped []uint64
	for _, t := range tasks {
		if t.State == materialize.Done {
			mayProposeXattrs := t.mayHaveExtraXattrs() && !p.opts.ReceiveOnly
			if p.ws.IsRacy(t.New.Stat) || mayProposeXattrs {
				t.New.Stat.CTime = 0
				t.Rescan = true
			}
			b.Update(p.ws.ID, t.Update)
		}
		switch file := t.Old.File; {
		case file == 0:
		case t.displaced != "":
			b.SetDisplaced(p.ws.ID, t.displaced, file)
			if t.State != materialize.Done { // The row remains as the base of whatever the user has put there.
				row := t.Old
				row.File = 0
				row.Unpacked = false
				b.Update(p.ws.ID, reconcile.Update{Path: t.Path, Old: t.Old, New: row})
			}
		case t.State == materialize.Done && file != t.New.File:
			b.DropFile(file)
			dropped = append(dropped, file)
		}
	}
	b.DropJournal(p.ws.ID)
	if len(dropped) > 0 {
		if err := p.ws.Chunks.Files().DropAll(dropped); err != nil {
			b.Discard()
			return err
		}
	}
	if err := b.Commit(true); err != nil {
		return fmt.Errorf("record pulled files: %w", err)
	}
	p.trace(tasks, trace.Recorded)
	return failpoint.Hit("pull/recorded")
}

// markUnchecked keeps the new stat of a directory that was moved or given a mode from hiding that it may be
// another directory than the recorded one.
func (p *Puller) markUnchecked(tasks []*task) {
	dirs := slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool {
		return t.State != materialize.Done || t.Old.Stat.Kind != vfs.Dir || t.New.Stat.Kind != vfs.Dir
	})
	if len(dirs) == 0 {
		return
	}
	f, err := p.ws.Open()
	if err == nil {
		defer f.Close()
	}
	for _, t := range dirs {
		t.New.Unchecked = err != nil || workspace.IsUnchecked(f, t.Path, t.Old, t.New.Stat)
		t.Rescan = t.Rescan || t.New.Unchecked
	}
}

// indexChunks makes the chunks of packed files durable, and makes other new files the locations of
// their chunks. It must precede their rows, or a file could be replaced without being packed. A file
// whose manifest is unreadable is hashed again instead.
func (p *Puller) indexChunks(tasks []*task) error {
	files := map[uint64]chunks.File{}
	anyPacked := false
	for _, t := range tasks {
		switch {
		case t.State != materialize.Done || t.New.File == 0 || !t.writes():
		case t.packed: // New.File was only for the journal, in case the pack did not survive a crash.
			t.New.File = 0
			anyPacked = true
		default:
			files[t.New.File] = workspace.FileOf(t.New.Content)
		}
	}
	if anyPacked {
		if err := p.ws.Chunks.Sync(context.Background()); err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return nil
	}
	incomplete, err := p.ws.Chunks.Files().AddAll(context.Background(), files)
	for _, t := range tasks {
		if slices.Contains(incomplete, t.New.File) {
			t.New.File = 0
			t.New.Stat.CTime = 0
			t.Rescan = true
		}
	}
	return err
}

func (p *Puller) trace(tasks []*task, step string) {
	now := time.Now()
	for _, t := range tasks {
		if !t.Failed() {
			p.ws.Trace.For(len(tasks)).MarkAt(t.Path, step, now)
		}
	}
}
