package folder

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/materialize"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

const (
	// firmAfter is how long what the user wrote may be recorded and not durable on his disk.
	firmAfter = 20 * time.Second
	// firmIdle is after how much rest it is made durable.
	firmIdle = 2 * time.Second
)

// keepFirm makes durable what was recorded, if it is time to, and returns when to ask again at
// the latest. last is when it was done last.
func (e *Engine) keepFirm(last *time.Time) (time.Duration, error) {
	touched := e.o.Local.LastTouched(e.o.ID)
	if touched.IsZero() {
		return time.Minute, nil
	}
	if time.Since(touched) < firmIdle && time.Since(*last) < firmAfter {
		return firmIdle, nil
	}
	*last = time.Now()
	_, err := e.makeFirm(false)
	return time.Minute, err
}

// makeFirm makes durable on the disk what is recorded of it. Programs seldom sync what they
// write, and after a power cut nobody could tell what the disk has lost from what the user did.
// With few it leaves that undone, and says so, where much was recorded.
func (e *Engine) makeFirm(few bool) (done bool, err error) {
	e.mu.Lock() // so that no record is between its epoch and its commit
	seen := e.seen.Revision
	ended, t, ok, err := e.o.Local.EndEpoch(e.o.ID)
	e.mu.Unlock()
	if err != nil || !ok {
		return err == nil, err
	}
	defer func() {
		if !done {
			e.o.Local.TouchAll(e.o.ID)
		}
	}()
	if few && t.Many {
		return false, nil
	}
	f, err := e.openFS()
	if err != nil {
		return false, nil // the watcher says what is wrong with the root
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	bad, serr := syncTouched(f, t)
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(bad) > 0 || serr != nil {
		e.log.Warn("failed to flush files to disk; they are committed and will be checked after a power loss", "paths", slices.Sorted(maps.Keys(bad)), "error", serr)
		if err := e.doubt(bad, serr != nil); err != nil {
			return false, err
		}
	}
	e.log.Debug("flushed indexed files to disk", "paths", len(t.Paths), "truncated", t.Many)
	e.session.Firm, e.session.Seen = ended, seen
	return true, e.keepSession()
}

// doubt notes that files may have lost what was written, or with all everything that is not firm.
// mu is held.
func (e *Engine) doubt(bad map[id.Path]vfs.Stat, all bool) error {
	b := e.o.Local.NewBatch()
	mark := func(p id.Path, r local.Row) error {
		if old := r; !e.session.Durable(r) {
			e.session.Doubt(r.Stat)
			r.Epoch = local.Doubtful
			b.Put(e.o.ID, p, r, &old)
		}
		return nil
	}
	var err error
	if all {
		err = e.o.Local.Below(e.o.ID, "", mark)
	}
	for p, st := range bad {
		e.session.Doubt(st) // it may have another name by now
		r, had, gerr := e.o.Local.Get(e.o.ID, p)
		if err = errors.Join(err, gerr); had {
			_ = mark(p, r)
		}
	}
	if err != nil {
		b.Discard()
		return err
	}
	return b.Commit(false)
}

// softenReturned notes that directories which may have had other names meanwhile are to be made durable
// under their own: the disk may lose their way back.
func (e *Engine) softenReturned(all []*found) error {
	if len(all) == 0 {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	b := e.o.Local.NewBatch()
	for _, fd := range all {
		row, had, err := e.o.Local.Get(e.o.ID, fd.path)
		if err != nil {
			b.Discard()
			return err
		}
		if had && row.Stat.Same(fd.disk.Stat) {
			old := row
			row.Stat, row.Firm = fd.disk.Stat, false
			b.Put(e.o.ID, fd.path, row, &old)
		}
	}
	return b.Commit(true)
}

// syncTouched returns the files that it failed for. After an error any may have lost something.
func syncTouched(f vfs.FS, t local.Touched) (bad map[id.Path]vfs.Stat, err error) {
	if t.Many {
		return nil, f.SyncAll()
	}
	bad = make(map[id.Path]vfs.Stat)
	// Batches that have ended must not be there again after a power cut, to be finished once more.
	dirs := map[id.Path]bool{id.ReservedName + "/tmp": true}
	for p := range t.Paths {
		dirs[p.Dir()] = true
		st, err := lstat(f, p)
		switch {
		case err != nil:
			return bad, f.SyncAll() // it may be there, and not for us to open
		case st.Kind == vfs.Dir:
			dirs[p] = true
		case st.Kind == vfs.File:
			h, err := f.Open(p)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			} else if err != nil {
				return bad, f.SyncAll()
			}
			if errors.Join(h.Sync(), h.Close()) != nil {
				bad[p] = st
			}
		}
	}
	for p := range dirs {
		if err := f.SyncDir(p); errors.Is(err, fs.ErrPermission) {
			return bad, f.SyncAll()
		} else if err != nil && !isGone(err) {
			return bad, err
		}
	}
	return bad, nil
}

// firmItems makes durable what the user wrote and is about to be moved away or elsewhere: after a
// power cut it would look as if he had written to it meanwhile.
func (e *Engine) firmItems(f vfs.FS, items []materialize.Item) {
	e.mu.Lock()
	firm := e.session.Firm
	e.mu.Unlock()
	soft := func(r *local.Row) bool { return !r.Firm && r.Epoch > firm }
	var t local.Touched
	for _, it := range items {
		x := it.Tag.(tag)
		if x.had && soft(x.row) {
			t.Add(it.Path)
		}
		if it.MoveFrom != "" && soft(x.from) {
			t.Add(it.MoveFrom)
		}
	}
	if len(t.Paths) == 0 {
		return
	}
	// What the disk lost then looks written to, and nothing worse. But it tells of a failure once.
	if bad, serr := syncTouched(f, t); len(bad) > 0 || serr != nil {
		e.mu.Lock()
		defer e.mu.Unlock()
		if err := errors.Join(e.doubt(bad, serr != nil), e.keepSession()); err != nil {
			e.log.Warn("failed to record a disk write error", "error", err)
		}
	}
}

// beginSession looks whether the power was cut since this node kept the folder last, and if so
// has what the disk may have lost read again.
func (e *Engine) beginSession() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	s, had, err := e.o.Local.Session(e.o.ID)
	if err != nil {
		return err
	}
	e.session = s
	boot := e.boot(e.o.Root)
	if had && mayBeCut(s, boot) {
		if err := e.afterCut(); err != nil {
			return err
		}
		if err := e.endDoubts(s.Boot, boot); err != nil {
			return err
		}
	}
	if e.unclean = had && !s.Clean; e.unclean {
		if err := e.returnTorn(); err != nil {
			return err
		}
	}
	e.o.Local.TouchAll(e.o.ID) // what was done since then may not be durable, though it is as recorded: see sweepLoop
	e.session.Boot, e.session.Clean = boot, false
	e.begun = true
	return e.keepSession()
}

// mayBeCut reports whether the disk may have lost something since the session s: boot is what Options.Boot says now.
func mayBeCut(s local.Session, boot string) bool {
	return (!s.Clean || len(s.Doubted) > 0) && (boot == "" || boot != s.Boot)
}

// endDoubts forgets that syncs have failed, once the machine was started anew: what is read then is what the disk has. Another
// mount may be of the same memory. Then it forgets the files that are gone. mu is held.
func (e *Engine) endDoubts(before, now string) (err error) {
	was, _, _ := strings.Cut(before, "/")
	is, _, _ := strings.Cut(now, "/")
	e.session.Doubted = slices.DeleteFunc(e.session.Doubted, func(ino uint64) bool {
		_, there, berr := e.o.Local.ByInode(e.o.ID, ino)
		err = errors.Join(err, berr)
		return was != is && was != "" && is != "" || !there && berr == nil
	})
	return err
}

// endSession notes that the folder is left in order, if it is: what is still to be synced is
// little, or this node's end would wait for a large copy of the user's.
func (e *Engine) endSession() {
	done, err := e.makeFirm(true)
	if err == nil && done {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.session.Clean = true
		err = e.keepSession()
	}
	if err != nil {
		e.log.Warn("failed to flush the folder to disk during shutdown", "error", err)
	}
}

// keepSession writes the session down. mu is held.
func (e *Engine) keepSession() error {
	b := e.o.Local.NewBatch()
	b.SetSession(e.o.ID, e.session)
	return b.Commit(true)
}
