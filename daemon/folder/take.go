package folder

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/materialize"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/watcher"
)

// localLoop takes what the user did.
func (e *Engine) localLoop(ctx context.Context) error {
	defer e.beginBeside(ctx)()
	e.firstPass(ctx)
	for {
		select {
		case <-ctx.Done():
			return nil
		case b, ok := <-e.watch.Batches():
			if !ok {
				return nil
			}
			err := e.take(ctx, b)
			b.Done()
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return fmt.Errorf("ingest local changes in %q: %w", e.o.Root, err)
			}
			e.st.touch()
		}
	}
}

// firstPassFor is how long what the user did while nothing ran waits for the follower's first pass.
const firstPassFor = 2 * time.Second

// firstPass waits for that pass, unless there is much to bring: before it this node does not know
// with which revision the whole disk was equal, and a directory that was renamed meanwhile could not
// be told to others as one.
func (e *Engine) firstPass(ctx context.Context) {
	t := time.NewTimer(e.firstFor)
	defer t.Stop()
	for {
		e.st.mu.Lock()
		done, changed := e.st.passDone > 0 || e.st.ahead.files > 0, e.st.changed
		e.st.mu.Unlock()
		if done {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			return
		case <-changed:
		}
	}
}

// take hashes and proposes one batch of settled paths.
func (e *Engine) take(ctx context.Context, b watcher.Batch) error {
	began := time.Now()
	if err := e.o.Room(); err != nil {
		return err
	}
	defer e.o.Chunks.Lease()() // until what is stored is named by the queue
	f, err := e.openFS()
	if err != nil {
		return err
	}
	defer f.Close()
	all := make([]*found, 0, len(b.Paths))
	for _, d := range b.Paths {
		e.trace.MarkAt(d.Path, trace.Event, d.Seen)
		e.trace.MarkAt(d.Path, trace.Settled, d.Settled)
		if d.Blocked != "" {
			continue
		}
		all = append(all, &found{path: d.Path, told: d.Stat, disk: reconcile.Disk{Stat: d.Stat}, seen: d.Seen, settled: d.Settled,
			ended: d.SupersededAt, overdue: d.Overdue, tries: d.Tries, wasPutOff: d.Deferred, turn: b.Seq})
	}
	if all, err = e.withWaiting(f, all); err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b *found) int { return strings.Compare(string(a.path), string(b.path)) })
	if err := e.takeDirMoves(f, all); err != nil {
		return err
	}
	all, err = e.stillDirty(f, all)
	if err != nil || len(all) == 0 {
		return err
	}
	defer e.dropUnused(slices.Clone(all))
	defer e.hashing.endAll()
	defer e.takeBeside(all)()
	if err := e.hashAll(ctx, f, all); err != nil {
		return err
	}
	if err := e.o.Chunks.Sync(ctx); err != nil {
		return err
	}
	if err := e.knowRotten(f, all); err != nil {
		return err
	}
	e.findChanged(f, all)
	keepOrder(all)
	all, err = e.holdSuspects(ctx, f, e.setAside(all))
	if err != nil || len(all) == 0 {
		return err
	}
	all, err = e.checkBrake(f, all, e.watch.Status().Dirty-len(b.Paths), began)
	if err != nil {
		return err
	}
	defer e.askRecount()
	inTurn(all)
	for len(all) > 0 {
		if all, err = e.proposeAll(f, all); err != nil {
			return err
		}
	}
	return nil
}

// stillDirty leaves out what is as recorded, and looks at directories and
// symlinks, which need no hashing.
func (e *Engine) stillDirty(f vfs.FS, all []*found) ([]*found, error) {
	out := all[:0]
	var returned []*found
	for _, fd := range all {
		row, had, err := e.o.Local.Get(e.o.ID, fd.path)
		if err != nil {
			return nil, err
		}
		if had && row.Stat.Same(fd.disk.Stat) {
			if row.Stat.MayHaveMoved(fd.disk.Stat) {
				returned = append(returned, fd)
			}
			e.st.unkeep(fd.path) // put back as it was
			continue
		}
		if k, ok := e.st.keptAt(fd.path); ok && k.disk.Hashed && k.disk.Stat.Same(fd.disk.Stat) {
			continue
		}
		fd.fresh = !had
		fd.was = row.Stat
		if k := fd.disk.Stat.Kind; k == vfs.Dir || k == vfs.Symlink {
			fd.disk = look(f, fd.path)
			fd.early = k == vfs.Symlink && fd.newer(fd.disk.Stat)
		}
		out = append(out, fd)
	}
	return out, e.softenReturned(returned)
}

// dropUnused drops the chunk locations of files that no record names after all.
func (e *Engine) dropUnused(all []*found) {
	b := e.o.Local.NewBatch()
	for _, fd := range all {
		keep, done := e.keepBeside(fd)
		defer done()
		if fd.file != 0 && !fd.used && !keep {
			e.dropFile(b, fd.file)
		}
	}
	if err := b.Commit(false); err != nil {
		e.log.Warn("failed to remove unused chunk locations", "error", err)
	}
}

// setAside takes out what could not be read: what changed meanwhile comes back
// when it has settled again, the rest is listed as blocked.
func (e *Engine) setAside(all []*found) []*found {
	return slices.DeleteFunc(all, func(fd *found) bool {
		switch {
		case fd.known:
			e.st.unkeep(fd.path)
		case fd.again:
			e.watch.Requeue(fd.path)
		case fd.early:
			e.comesNext(fd)
		case fd.problem != nil:
			e.st.block(fd.path, ioReason(reason.ReadFailed, fd.problem))
		default:
			e.st.unblock(fd.path)
			return false
		}
		return true
	})
}

// comesAgain has a path that is not as it was read come again, with what was written after it.
func (p *proposal) comesAgain(e *Engine, fd *found) {
	p.early = true
	e.watch.Requeue(fd.path)
}

// proposeOne decides on one path. mu is held.
func (e *Engine) proposeOne(s *snap, f vfs.FS, n vfs.DirCache, p *proposal, fd *found) error {
	now, err := lstat(n, fd.path)
	if err == nil && now.Kind == vfs.Dir && fd.disk.Stat.Kind == vfs.Dir && !now.Same(fd.disk.Stat) {
		// It has another mode by now, say. It is known by looking, and what is in it must not
		// go without it: history may have a file here.
		if d := look(f, fd.path); d.Stat.Kind == vfs.Dir {
			fd.disk, now = d, d.Stat
		}
	}
	if err != nil || !now.Same(fd.disk.Stat) {
		if err != nil || !e.readBefore(n, fd, now) {
			p.comesAgain(e, fd)
			return nil
		}
		if fd.beside != nil {
			p.since = append(p.since, fd)
		} else {
			p.changed = append(p.changed, fd.path)
		}
		now = fd.disk.Stat
	}
	if now.Kind == vfs.Absent {
		if fd.told.Kind != vfs.Absent {
			e.watch.Requeue(fd.path)
			return nil
		}
		p.gone = append(p.gone, fd)
		return nil
	}
	if at, row, ok, err := e.misplaced(fd.path, now); err != nil {
		return err
	} else if ok {
		return e.unplace(p, f, fd, at, row)
	}
	c, err := e.decide(s, f, fd.path, fd.disk)
	if err != nil {
		return err
	}
	if e.torn(fd.path, c) {
		if e.leaveTorn(f, fd) {
			return nil
		}
		moved, err := e.setTorn(f, materialize.DisplacedFile{Path: fd.path, Stat: now, Was: fd.disk.Entry, WasVersion: c.row.Base}, nil)
		if err != nil || !moved {
			p.comesAgain(e, fd)
			return err
		}
		row := c.row
		row.File, row.Unpacked = 0, false
		e.putRow(p.rows, fd.path, row, &c.row) // what the user writes there before it is back is an edit
		e.st.postpone(fd.path, postponed{why: whyFollow})
		e.lookAgain()
		return nil
	}
	if e.o.Mode != ModeReceive && now.Kind != vfs.Dir && c.had && c.row.Stat.Kind == vfs.Dir {
		p.gone = append(p.gone, fd)
		return nil
	}
	return e.apply(p, fd, c)
}

// leftFor is how long ago a file must have settled for what was read of it to be
// committed though it is another now. Programs make and remove files within less all day.
const leftFor = time.Second

// readBefore reports whether the version that was read of a path is proposed though the
// user has changed or removed it since: he had left it alone, and a large file of the same
// batch, or a count of what is missing, came between. Its record has the stat of then, so
// what is there now is a change of this version. So is one that he changes all the time. Not what is only in the file.
func (e *Engine) readBefore(n vfs.DirCache, fd *found, now vfs.Stat) bool {
	if !fd.disk.Hashed || fd.disk.Stat.Kind != vfs.File || fd.file != 0 {
		return false
	}
	if now.Kind == vfs.File && fd.holds() {
		return true
	}
	if e.o.Mode == ModeReceive {
		return false
	}
	if fd.fresh && now.SameFile(fd.disk.Stat) {
		return true // git sets the times of objects that it would write again
	}
	if time.Since(fd.settled) < e.leftFor {
		return false
	}
	if now.Kind != vfs.Absent || fd.path.Dir() == "" {
		return now.Kind == vfs.File || now.Kind == vfs.Absent
	}
	dir, err := lstat(n, fd.path.Dir())
	return err == nil && dir.Kind == vfs.Dir // else it would come back, empty, for this
}

// proposeRemoval decides on what proposeOne left for the end: a path that is gone, or a
// directory in whose place is something else. mu is held.
func (e *Engine) proposeRemoval(s *snap, f vfs.FS, p *proposal, fd *found) error {
	waits := e.brake.on && !p.allowed
	if fd.disk.Stat.Kind == vfs.Absent {
		if since, ok := e.savedSoon(f, p, fd.path); ok {
			p.pauses.add(fd.path, since)
			return nil
		}
		if waits {
			return e.goneWhileHeld(s, p, fd.path)
		}
		return e.proposeGone(s, f, p, fd.path)
	}
	if waits {
		return nil // it waits for what is held below it
	}
	if e.diskOutside(fd.path, fd.disk.Stat) {
		return e.proposeGone(s, f, p, fd.path) // what took its place is nobody's business
	}
	// What was below the directory is gone.
	p.away = append(p.away, fd.path)
	stays, err := e.deleteBelow(s, p, fd.path, true)
	if err != nil {
		return err
	}
	c, err := e.decide(s, f, fd.path, fd.disk)
	if err != nil {
		return err
	}
	if stays { // but not what never was on this disk: it clashes
		c.Change.Base = meta.Base{}
	}
	return e.apply(p, fd, c)
}

// apply carries a decision on something that is on the disk into the proposal.
// mu is held.
func (e *Engine) apply(p *proposal, fd *found, c choice) error {
	var old *local.Row
	if c.had {
		old = &c.row
	}
	switch c.Action {
	case reconcile.Propose:
		if e.o.Mode == ModeReceive {
			e.keepHere(fd.path, fd.disk, c)
			return nil
		}
		e.st.hasten(fd.path)
		e.st.unkeep(fd.path)
		ch := c.Change
		r := local.Row{Base: meta.Base{Own: p.tx.Sequence()}, Entry: ch.Entry, Stat: fd.recorded(), File: fd.file, Unpacked: fd.file != 0}
		fd.used = true
		if ch.Entry.Kind == meta.Dir && (!c.had || c.row.Entry.Kind != meta.Dir) {
			p.changes.dirs = append(p.changes.dirs, ch)
			p.count(ch)
			e.putRow(p.rows, fd.path, r, old)
		} else {
			if !c.had {
				e.brake.born(fd.path, r.Stat.CTime)
			}
			p.put(e.sound(ch), r, old)
		}
		if r.Unpacked {
			e.wakePacker()
		}
	case reconcile.Adopt:
		r := local.Row{Base: c.Base, Entry: c.Entry, Stat: fd.recorded(), File: fd.file, Unpacked: fd.file != 0}
		fd.used = true
		if c.had && c.row.Entry.SameContent(c.Entry) && fd.file == 0 {
			r.File, r.Unpacked = c.row.File, c.row.Unpacked
		}
		e.putRow(p.rows, fd.path, r, old)
		e.st.settle(fd.path)
		p.adopted = true
		if !c.head.Entry.SameContent(c.Entry) || c.head.Entry != c.Entry {
			e.st.postpone(fd.path, postponed{why: whyAttributes})
			e.lookAgain()
		}
	case reconcile.Materialize, reconcile.LetGo:
		e.st.postpone(fd.path, postponed{why: whyFollow})
		e.lookAgain()
	case reconcile.Wait:
		if c.Why == reconcile.ForHash {
			e.watch.Requeue(fd.path)
		} else if c.Why == reconcile.ForOutcome || c.Why == reconcile.ForLog {
			e.st.postpone(fd.path, postponed{why: whyOutcome})
		} else if c.Why == reconcile.ForIgnored {
			e.inTheWay(fd.path, c.disk)
		}
	}
	return nil
}

// putRow records a path; chunk locations in a file that the user replaced are
// dropped, for its bytes are gone.
func (e *Engine) putRow(b *local.Batch, p id.Path, r local.Row, old *local.Row) {
	if old != nil && old.File != 0 && old.File != r.File {
		e.dropFile(b, old.File)
	}
	b.Put(e.o.ID, p, r, old)
}

func (e *Engine) dropFile(b *local.Batch, file uint64) {
	b.DropFile(file)
	if err := e.o.Chunks.Files().Drop(file); err != nil {
		// A location that stays behind fails its verification and goes then.
		e.log.Debug("failed to remove chunk locations", "file", file, "error", err)
	}
}
