package folder

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/materialize"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/trace"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// tag is what an item carries through the executor. Its records are only read; where there is none it is noRow.
type tag struct {
	row  *local.Row
	had  bool
	from *local.Row // of MoveFrom
	page *page
}

// noRow is shared: most of a large page is new.
var noRow local.Row

// bring compares the paths with the snap's head and brings what differs. A page of new
// things is put on the belt; any other one waits for what is on it.
func (e *Engine) bring(ctx context.Context, s *snap, paths []id.Path, b *belt) error {
	f, err := e.openFS()
	if err != nil {
		return err
	}
	defer f.Close()
	items, err := e.plan(s, f, paths)
	if err != nil || len(items) == 0 {
		return err
	}
	if err := e.o.Room(); err != nil {
		return err
	}
	defer e.haste.bringing()()
	if onlyNew(items) {
		return e.stage(ctx, s, items, b)
	}
	if b.busy() {
		if err := b.wait(); err != nil {
			return err
		}
		if items, err = e.plan(s, f, paths); err != nil || len(items) == 0 {
			return err
		}
	}
	e.firmItems(f, items)
	return e.stage(ctx, s, items, nil)
}

// plan decides on each path and returns items for the executor.
func (e *Engine) plan(s *snap, f vfs.FS, paths []id.Path) (items []materialize.Item, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(s.whole)
	b := e.o.Local.NewBatch()
	defer func() {
		if b != nil {
			b.Discard()
		}
	}()
	near, from := vfs.NewDirCache(f), vfs.NewDirCache(f) // from: where things are moved from
	defer near.Close()
	defer from.Close()
	for i, p := range paths {
		c, err := e.decide(s, f, p, e.seenHere(f, near, p))
		if err != nil {
			return nil, err
		}
		switch c.Action {
		case reconcile.Nothing:
			if c.had && behind(c.row, c.head) {
				// What the user builds on from here is the head, wherever the own version
				// went, and whatever others did to the path and took back.
				c.Base, c.Entry = s.head.Base(), c.row.Entry
				e.adopt(b, p, c)
			}
			e.st.settle(p)
		case reconcile.Adopt:
			if err := e.adoptKnown(s, b, f, p, c); err != nil {
				return nil, err
			}
		case reconcile.Materialize:
			if e.o.Mode == ModeSend && !e.ownLost(s, c) && !e.isRotten(c.row) && !bringsRules(near, p, c) {
				e.skip(p)
				break
			}
			if open, err := e.placeFor(s, b, f, p, c); err != nil {
				return nil, err
			} else if !open {
				break
			}
			it, err := e.item(s, from, p, c)
			if err != nil {
				return nil, err
			}
			if e.keepOpen(s, &it) {
				items = appendItem(items, it, len(paths)-i)
			}
		case reconcile.LetGo: // it was not yet when letGo looked
			e.st.postpone(p, postponed{why: whyFollow, letGo: true, at: time.Now().Add(retryLocal)})
		default:
			if c.Action == reconcile.Propose && c.had && c.row.Stat.Same(c.disk.Stat) {
				// Recorded as a version that this history does not hold: without the
				// record the local loop sees the user's bytes in it, and proposes them.
				e.dropRow(b, p, c.row)
			}
			e.undecided(f, p, c)
		}
	}
	reuse(items)
	rows := b
	b = nil
	return items, rows.Commit(false)
}

// behind reports whether a record that is as the head names another version than the head as its base.
func behind(row local.Row, head meta.Version) bool {
	return row.Base.Own != 0 || row.Base.Revision < head.Revision
}

// adoptKnown records what is there, unless the local loop has to look at it first. mu is held.
func (e *Engine) adoptKnown(s *snap, b *local.Batch, f vfs.FS, p id.Path, c choice) error {
	if e.takeUpKept(p, c) {
		return nil
	}
	if lostToCut(c.row) && c.disk.Stat.Kind == vfs.Absent {
		e.dropRow(b, p, c.row)
		e.st.settle(p)
		return nil
	}
	lost := c.row.Base.Own != 0 && c.row.Stat.Kind == vfs.File && !c.row.Stat.Same(c.disk.Stat) && !e.brake.on
	if lost || c.forgotten && c.disk.Stat.Kind == vfs.Absent {
		// Perhaps it was renamed here: then its record goes along, for what history
		// has of it is still to be packed, or is elsewhere and gets that name.
		e.watch.Pause(0, p)
		e.st.postpone(p, postponed{why: whyLocal, at: time.Now().Add(retryLocal)})
		return nil
	}
	if both, err := e.renamedToo(f, p, c); err != nil || both {
		return err
	}
	if with, err := e.goneWithDir(s, f, p, c); err != nil || with {
		return err
	}
	e.adopt(b, p, c)
	if c.Entry == c.head.Entry {
		e.st.settle(p)
		return nil
	}
	e.st.postpone(p, postponed{why: whyAttributes})
	e.lookAgain()
	return nil
}

// appendItem appends an item, after which at most left-1 more come. Growing by and by would
// copy megabytes.
func appendItem(items []materialize.Item, it materialize.Item, left int) []materialize.Item {
	if items == nil {
		items = make([]materialize.Item, 0, min(left, firstPagePaths))
	}
	return append(items, it)
}

// reuseLeast is the size from which a file is moved for its content: a small one is as soon
// written, and may have a name that is needed until others are there (git's refs).
const reuseLeast = 512

// reuse takes the content of new files from files that the same page deletes: a
// rollback over a rename, say, moves files instead of copying them.
func reuse(items []materialize.Item) {
	type content struct {
		sum  id.Digest
		size int64
	}
	free := make(map[content][]int)
	for i, it := range items {
		if it.Want.Kind == meta.Absent && it.Was.Kind == meta.File && it.Was.Size >= reuseLeast && it.Expect.Kind == vfs.File {
			k := content{it.Was.Content, it.Was.Size}
			free[k] = append(free[k], i)
		}
	}
	for i := range items {
		it := &items[i]
		if it.Want.Kind != meta.File || it.MoveFrom != "" || it.Expect.Kind != vfs.Absent {
			continue
		}
		k := content{it.Want.Content, it.Want.Size}
		from := free[k]
		if len(from) == 0 {
			continue
		}
		src := &items[from[0]]
		free[k] = from[1:]
		t := it.Tag.(tag)
		t.from = src.Tag.(tag).row
		it.MoveFrom, it.ExpectFrom, it.Tag = src.Path, src.Expect, t
	}
}

// undecided postpones a path on which nothing can be done now. mu is held.
func (e *Engine) undecided(f vfs.FS, p id.Path, c choice) {
	switch {
	case e.leftAlone(p, c):
	case c.Action == reconcile.Propose || c.Why == reconcile.ForHash:
		// Nothing has happened to it: asked for again and again, a file that a program keeps
		// open would never have been quiet for long enough.
		e.watch.Pause(0, p)
		e.st.postpone(p, postponed{why: whyLocal, at: time.Now().Add(retryLocal)})
	case c.Why == reconcile.ForAccess:
		cause := whyUnreadable(f, p)
		if c.disk.Stat.Kind == vfs.Other {
			cause = reason.New(reason.SpecialFileInWay)
		}
		e.st.postpone(p, postponed{why: cause, blocked: cause, at: time.Now().Add(retryBlocked)})
	case c.Why == reconcile.ForIgnored:
		e.inTheWay(p, c.disk)
	default:
		e.st.postpone(p, postponed{why: whyOutcome, blocked: e.flight[e.pendingSeq(p)].blocked})
	}
}

// inTheWay blocks a path at which ignored bytes are. mu is held.
func (e *Engine) inTheWay(p id.Path, d reconcile.Disk) {
	cause := reasonInTheWay
	if d.Outside {
		cause = reasonNotKept
	}
	e.st.postpone(p, postponed{why: cause, blocked: cause, at: time.Now().Add(retryBlocked)})
}

func (e *Engine) adopt(b *local.Batch, p id.Path, c choice) {
	if c.Entry.Kind == meta.Absent {
		e.dropRow(b, p, c.row)
		return
	}
	r := local.Row{Base: c.Base, Entry: c.Entry, Stat: c.disk.Stat}
	var old *local.Row
	if c.had {
		old = &c.row
		if c.row.Entry.SameContent(c.Entry) {
			r.File, r.Unpacked, r.Firm = c.row.File, c.row.Unpacked, c.row.Firm
		}
	}
	e.putRow(b, p, r, old)
}

// item puts a decision into the executor's words. mu is held.
func (e *Engine) item(s *snap, f lstater, p id.Path, c choice) (materialize.Item, error) {
	it := materialize.Item{
		Path: p, Want: c.head.Entry, Version: s.head.Base(), Revision: c.head.Revision, Expect: c.disk.Stat,
		Was: c.row.Entry, WasVersion: c.row.Base,
	}
	t := tag{row: &noRow, had: c.had, from: &noRow}
	if row := c.row; row != noRow {
		t.row = &row
	}
	if from := c.head.From; from != "" && from != p && c.head.Entry.Kind != meta.Absent {
		row, had, err := e.o.Local.Get(e.o.ID, from)
		if err != nil {
			return it, err
		}
		old, err := s.version(from)
		if err != nil {
			return it, err
		}
		st, serr := f.Lstat(from)
		ok := had && old.Entry.Kind == meta.Absent && serr == nil && row.Stat.Same(st) && row.Entry.SameContent(c.head.Entry) && e.pendingSeq(from) == 0
		if ok && c.head.Entry.Kind == meta.Dir {
			if !e.o.Only.IncludesTree(from) || !e.o.Only.IncludesTree(p) { // what is not kept stays where it is
				it.Tag = t
				return it, nil
			}
			if ok, err = s.untouched(f, from, p); err != nil {
				return it, err
			}
		}
		if ok {
			it.MoveFrom, it.ExpectFrom, t.from = from, st, &row
		}
	}
	it.Tag = t
	return it, nil
}

// confirm is asked under mu, right before an item is moved into place: nothing
// may have been proposed or recorded of the path since it was planned.
func (e *Engine) confirm(it *materialize.Item) bool {
	t := it.Tag.(tag)
	row, had, err := e.o.Local.Get(e.o.ID, it.Path)
	if err != nil || had != t.had || row != *t.row || e.pendingSeq(it.Path) != 0 {
		return false
	}
	return it.MoveFrom == "" || e.pendingSeq(it.MoveFrom) == 0 && !(it.Want.Kind == meta.Dir && e.pendingBelow(it.MoveFrom))
}

// record keeps what the executor has done. mu is held.
func (e *Engine) record(results []materialize.Result) error {
	onDisk := time.Now()
	b := e.o.Local.NewBatch()
	for _, r := range results {
		t := r.Tag.(tag)
		if r.Displaced != "" && t.row.File != 0 {
			b.Kept(e.o.ID, r.Displaced, t.row.File)
		}
		if r.State != materialize.Done {
			if r.Displaced != "" && t.row.File != 0 {
				// The user was quick to put something in its place. The record stays, as the
				// base of that, but the file is the displaced one's: it is packed before it goes.
				row := *t.row
				row.File, row.Unpacked = 0, false
				b.Put(e.o.ID, r.Path, row, t.row)
			}
			continue
		}
		e.trace.MarkAt(r.Path, trace.OnDisk, onDisk)
		e.healed(b, *t.row)
		if r.Want.Kind == meta.Absent {
			e.brake.dropped(r.Path, *t.row)
			e.nameFreed()
			b.Delete(e.o.ID, r.Path, *t.row)
			continue
		}
		row := local.Row{Base: r.Version, Entry: r.Want, Stat: r.Stat, Firm: true}
		if r.Want.Kind == meta.File && r.Want.Size > 0 {
			switch {
			case r.MoveFrom != "" && r.Stat.Ino == r.ExpectFrom.Ino && t.from.File != 0:
				row.File, row.Unpacked, row.Firm = t.from.File, t.from.Unpacked, t.from.Firm
			case t.had && r.Stat.Ino == t.row.Stat.Ino && t.row.Entry.SameContent(r.Want):
				row.File, row.Unpacked, row.Firm = t.row.File, t.row.Unpacked, t.row.Firm // other attributes only
			default:
				var err error
				if r.MoveFrom != "" && r.Stat.Ino == r.ExpectFrom.Ino {
					row.Firm = t.from.Firm // a rename syncs none of its bytes
				}
				if row, err = e.locate(row); err != nil {
					return err
				}
				if row.File == 0 {
					e.watch.Requeue(r.Path)
				}
			}
		}
		var old *local.Row
		if t.had {
			old = t.row
		} else if r.Stat.Kind != vfs.Dir {
			e.brake.paths++
		}
		b.Put(e.o.ID, r.Path, row, old)
	}
	if err := b.Commit(true); err != nil {
		return fmt.Errorf("record %d paths: %w", len(results), err)
	}
	e.placing.end(results)
	recorded, done := time.Now(), 0
	for _, r := range results {
		if r.State == materialize.Done {
			done++
			e.trace.MarkAt(r.Path, trace.Recorded, recorded)
		}
	}
	e.st.placed(done)
	return nil
}

// locate indexes the chunks of a received file under a number of its own, before the
// row that names it: a row without locations would lose the version when the file is
// replaced. Where its manifest cannot be read the file is hashed again instead.
func (e *Engine) locate(row local.Row) (local.Row, error) {
	n := e.o.Local.NewFile()
	err := e.o.Chunks.Files().Add(context.Background(), n, fileOf(row.Entry))
	switch {
	case errors.Is(err, chunks.ErrMissing), errors.Is(err, chunks.ErrCorrupt):
		e.log.Warn("failed to index the chunks of a received file", "error", err)
		row.Stat.CTime = 0
		return row, nil
	case err != nil:
		return row, fmt.Errorf("index the chunks of a received file: %w", err)
	}
	row.File = n
	return row, nil
}

// afterCommit postpones what was not done. mu is held.
func (e *Engine) afterCommit(results []materialize.Result) {
	now := time.Now()
	left := e.leftBehind(results)
	for _, r := range results {
		if left[r.Path] {
			continue
		}
		switch r.State {
		case materialize.Done:
			e.st.settle(r.Path)
			if e.ajar[r.Path] {
				e.st.postpone(r.Path, postponed{why: whyOpen, at: now.Add(retryBlocked)})
			}
			if r.Dirty {
				e.watch.Requeue(r.Path)
			}
		case materialize.Raced:
			e.watch.Requeue(r.Path)
			e.st.postpone(r.Path, postponed{why: reason.New(reason.ChangedDuringPull), at: now.Add(retryLocal)})
		case materialize.Busy:
			if e.o.Mode == ModeReceive && r.Want.Kind == meta.Absent && r.Expect.Kind == vfs.Dir {
				e.st.keep(r.Path, keptHere{cause: whyHolds, disk: reconcile.Disk{
					Stat: r.Expect, Entry: meta.Entry{Kind: meta.Dir, Mode: r.Expect.Mode}, Hashed: true,
				}})
				e.leave(r.Path, whyHolds)
				break
			}
			if cause := e.neverGoes(r); cause != nil {
				e.st.postpone(r.Path, postponed{why: cause, blocked: cause, at: now.Add(retryBlocked)})
				break
			}
			e.st.postpone(r.Path, postponed{why: busyReason(r), at: now.Add(retryBusy)})
		case materialize.Missing:
			e.st.postpone(r.Path, postponed{why: missingReason(r.Path, r.Expect.Kind == vfs.Absent), missing: true, size: r.Want.Size, at: now.Add(retryMissing)})
		default:
			if e.folds.Load() && (errors.Is(r.Err, fs.ErrExist) || errors.Is(r.Err, fs.ErrNotExist)) {
				// Staged beside another of that name: now that this one is there, it is in the way.
				e.st.postpone(r.Path, postponed{why: reason.New(reason.PossibleCollision), at: now.Add(retryLocal)})
				break
			}
			if errors.Is(r.Err, vfs.ErrEscape) || errors.Is(r.Err, syscall.ENOTDIR) {
				// The user put something else where its directory was: his change
				// is taken first.
				e.st.postpone(r.Path, postponed{why: reason.New(reason.ParentReplaced), at: now.Add(retryLocal)})
				break
			}
			cause := ioReason(reason.WriteFailed, r.Err)
			e.log.Warn("failed to install a path", "path", r.Path, "error", r.Err)
			e.st.postpone(r.Path, postponed{why: cause, blocked: cause, at: now.Add(retryBlocked)})
		}
	}
	e.st.touch()
}

// neverGoes says what keeps a directory that has to go and is never synced, so that nobody
// else removes it; nil where there is no such thing.
func (e *Engine) neverGoes(r materialize.Result) *reason.Reason {
	if r.Expect.Kind != vfs.Dir || r.Want.Kind == meta.Dir {
		return nil
	}
	for _, b := range e.watch.Blocked() {
		if neverSynced(b) && b.Path.Below(r.Path) {
			return &reason.Reason{Code: reason.ChildBlocked, Path: string(b.Path), Cause: scanReason(b)}
		}
	}
	return nil
}

func busyReason(r materialize.Result) *reason.Reason {
	if r.Want.Kind == meta.Absent && r.Expect.Kind == vfs.Dir {
		return reason.New(reason.DirectoryNotEmpty)
	}
	return reason.New(reason.FileBusy)
}

// stageFailed postpones what could not be staged: for want of room, above all.
func (e *Engine) stageFailed(ctx context.Context, items []materialize.Item, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	e.log.Error("failed to stage files", "files", len(items), "error", err)
	cause := ioReason(reason.StageFailed, err)
	for _, it := range items {
		e.st.postpone(it.Path, postponed{why: cause, blocked: cause, lacking: true, size: it.Want.Size, at: time.Now().Add(retryBlocked)})
	}
	return nil
}
