package folder

import (
	"context"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

// brake holds a mass deletion. What is held is every recorded path that is missing
// from the disk: its record stays, and nothing is proposed of it, until the user says
// what it is or it is back. Guarded by Engine.mu.
type brake struct {
	on     bool
	held   local.Held
	recent recently
	// paths is how many files and symlinks were recorded when they were last counted,
	// less those of which the record was dropped since, by whatever, and with those
	// that were brought. Never more than there are: else a part would look small.
	paths int
	// few is since when so few were missing, and always the same number, that they are
	// no mass deletion any more; zero while they are one.
	few time.Time
	// waits is for which count deletions wait.
	waits counting
	// let are the topmost paths, in order, that were missing when a count last stood still, at
	// letAt: for brakeWindow they go without another one.
	let   []id.Path
	letAt time.Time
	// young are files that were recorded first while others were being deleted, the last at gone, with their
	// ctimes. Those of the last moments are no part of a mass deletion, which takes what was there when it
	// began: a program may make and remove files all the time, as in a queue.
	young map[id.Path]int64
	gone  time.Time
	// counted is when everything was counted last, took how long that took.
	counted time.Time
	took    time.Duration
}

// mayBeMore decides whether deletions that are few so far are counted too, with so many
// changes still on their way: the start of a mass deletion looks like that. The first
// deletions after a start always are, for the scan that finds them may find more. A
// folder for which counting takes long is counted less often.
func (b *brake) mayBeMore(now time.Time, behind int) bool {
	return b.counted.IsZero() || behind >= brakeBehind && now.Sub(b.counted) >= brakeRest*b.took
}

// lets reports whether what is missing at p was so when a count stood still.
func (b *brake) lets(p id.Path, now time.Time) bool {
	if now.Sub(b.letAt) > brakeWindow {
		b.let = nil
	}
	for ; p != ""; p = p.Dir() {
		if _, is := slices.BinarySearch(b.let, p); is {
			return true
		}
	}
	return false
}

// goes notes that deletions go without a count: if others wait for one, those must not
// look fewer for it.
func (b *brake) goes(now time.Time, w weight) {
	b.recent.add(now, w)
	b.waits.files -= w.gone - w.moved
}

// counting is a count of what is missing that did not stand still yet. Deletions wait
// for the next one, and nothing else does: the user may leave a version alone and write the
// next one meanwhile.
type counting struct {
	from  time.Time // when the batch of the first such count was taken
	since time.Time // of that count
	at    time.Time // of the last; zero: there is none
	files int       // were missing then
	// gone are missing or went just before, by that count, of so many; let went just before, or since with
	// directories whose places files took.
	gone, of, let int
}

// checkBrake looks whether what a batch deletes is part of a mass deletion, and then
// holds all of it, before any deletion is proposed. A program that is deleting is waited
// for: its batches come one after the other, and each alone looks small. Until then what
// a batch takes off the disk or moves goes back to the watcher; the rest is returned.
// behind is how many changes are still on their way, began when the batch was taken.
func (e *Engine) checkBrake(f vfs.FS, all []*found, behind int, began time.Time) ([]*found, error) {
	if e.o.Mode == ModeReceive {
		return all, nil
	}
	w, count, err := e.weigh(f, all, behind, began)
	if err != nil || !count {
		return all, err
	}
	done, err := e.decideBrake(f, w, all, began)
	if err != nil || done {
		return all, err
	}
	dirs := make(map[id.Path]*found) // whose places files took
	for _, fd := range all {
		if fd.disk.Hashed && fd.below.gone > 0 {
			dirs[fd.path] = fd
		}
	}
	for _, fd := range all {
		if d := above(fd.from, dirs); d != nil {
			d.below.moved++
		}
	}
	for _, fd := range all {
		if dirs[fd.path] != nil && !e.replaces(fd) {
			delete(dirs, fd.path)
		}
	}
	return slices.DeleteFunc(all, func(fd *found) bool {
		if !fd.counts || dirs[fd.path] != nil || above(fd.from, dirs) != nil {
			return false // what was moved out of a directory goes with it
		}
		e.watch.Requeue(fd.path)
		return true
	}), nil
}

// above returns which of the directories p is below, nil for none.
func above(p id.Path, dirs map[id.Path]*found) *found {
	for ; p != ""; p = p.Dir() {
		if fd := dirs[p]; fd != nil {
			return fd
		}
	}
	return nil
}

// replaces lets a file go that took the place of a directory, while deletions wait for a count: its
// user may write over it next, and history has no place for it beside the directory. Where over half of
// the folder is missing it waits: the next count holds that, or finds less.
func (e *Engine) replaces(fd *found) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	c, gone := &e.brake.waits, fd.below.gone-fd.below.moved
	if braked(max(c.gone, c.let+gone), c.of, e.least) {
		return false
	}
	c.let += gone
	e.brake.goes(time.Now(), fd.below)
	return true
}

// weigh counts what a batch takes off the disk, and what of that it only moves. It
// says whether everything missing is to be counted; otherwise the batch may go.
func (e *Engine) weigh(f vfs.FS, all []*found, behind int, began time.Time) (w weight, count bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.brake.on {
		return w, false, nil
	}
	if began.Sub(e.brake.waits.at) > max(brakeWindow, 2*e.calm) {
		e.brake.waits = counting{} // what waited is back; reading the batch may have taken longer than that
	}
	e.brake.grow()
	packs := newGitPacks(f)
	defer packs.close()
	now, known := time.Now(), true // known: a count has seen all that is gone
	for _, fd := range all {
		was := w
		if err := e.weighOne(f, packs, fd, &w); err != nil {
			return w, false, err
		}
		n := w.gone - was.gone
		fd.counts = n+w.moved-was.moved > 0
		if fd.disk.Stat.Kind != vfs.Absent {
			fd.below = weight{gone: n, paths: w.paths[len(was.paths):]}
		}
		known = known && (n == 0 || e.brake.lets(fd.path, now))
	}
	if w.gone <= w.moved {
		return w, false, nil
	}
	if known {
		e.brake.goes(now, w)
		return w, false, nil
	}
	recent := e.brake.recent.sum(now)
	if !e.brake.waits.at.IsZero() || worthCounting(w.gone-w.moved+recent, e.brake.paths+recent, e.least) || e.brake.mayBeMore(now, behind) {
		return w, true, nil
	}
	e.brake.recent.add(now, w)
	return w, false, nil
}

// dropped notes that a record was dropped.
func (b *brake) dropped(p id.Path, r local.Row) {
	delete(b.young, p)
	if r.Stat.Kind == vfs.File || r.Stat.Kind == vfs.Symlink {
		b.paths = max(0, b.paths-1)
	}
}

// weighOne adds to w what one path takes off the disk. mu is held.
func (e *Engine) weighOne(f vfs.FS, packs *gitPacks, fd *found, w *weight) error {
	row, had, err := e.o.Local.Get(e.o.ID, fd.path)
	if err != nil || e.isLeft(fd.path, row.Stat.Kind == vfs.Dir) || lostToCut(row) {
		return err
	}
	if had && row.Stat.Kind == vfs.Dir && fd.disk.Stat.Kind != vfs.Dir {
		return e.o.Local.Below(e.o.ID, fd.path, func(p id.Path, r local.Row) error {
			if r.Stat.Kind != vfs.Dir && !packs.has(p) && !lostToCut(r) {
				e.brake.lose(p, w)
			}
			return nil
		})
	}
	if fd.told.Kind == vfs.Absent {
		if had && !packs.has(fd.path) {
			e.brake.lose(fd.path, w)
		}
		return nil
	}
	if !fd.isLeaf() {
		return nil
	}
	from, row, ok, err := e.movedFrom(f, fd.path, fd.disk.Stat)
	if err == nil && ok && !e.brake.isYoung(from) && isRecorded(f, fd, row) {
		w.moved++
		fd.from = from
	}
	return err
}

// decideBrake counts what is missing now, and holds it if it is too much. It is done
// too if the first count shows nothing but the batch, and that is not much, or a later one no
// more than the one before.
func (e *Engine) decideBrake(f vfs.FS, w weight, all []*found, began time.Time) (done bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	last := e.brake.waits
	if !last.at.IsZero() && time.Since(last.at) < e.calm {
		return false, nil
	}
	m, err := e.countMissing()
	if err != nil {
		return false, err
	}
	at := time.Now()
	recent := e.brake.recent.still(at, func(p id.Path) bool { return e.isBack(f, p) })
	if last.at.IsZero() {
		last.from = began // to read a batch may take longer than brakeWindow
	}
	elsewhere, err := e.elsewhere(m, last.from.Add(-brakeWindow), all)
	if err != nil {
		return false, err
	}
	deleted := m.files - w.moved
	gone, of := deleted+recent-elsewhere, m.paths+recent
	if braked(gone, of, e.least) {
		if last.at.IsZero() {
			// It may be coming back right now, or under other names: git removes first, and writes then.
			e.brake.waits = counting{from: began, since: at, at: at, files: m.files, gone: gone, of: of, let: recent}
			return false, nil
		}
		return true, e.hold(local.Held{Since: last.from, Deletes: deleted, Paths: of})
	}
	if last.at.IsZero() {
		last = counting{from: began, since: at, files: w.gone}
		if w.gone-w.moved+recent >= e.least {
			last.files = -1 // so many may be how more begins: this number has to stand still as well
		}
	}
	if m.files > last.files && at.Sub(last.since) <= brakePatience {
		e.brake.waits = counting{from: last.from, since: last.since, at: at, files: m.files, gone: gone, of: of, let: recent}
		return false, nil
	}
	e.brake.waits = counting{}
	e.brake.paths = m.paths
	e.brake.recent.add(at, w)
	if m.files > w.gone {
		// The rest may come path by path. If each had a count of its own, for which the others
		// wait again, one would go every two seconds.
		slices.Sort(m.tops)
		e.brake.let, e.brake.letAt = m.tops, at
	}
	return true, nil
}

// isBack reports whether a file that was let go is there again, or recorded again: then
// countMissing has judged it. mu is held.
func (e *Engine) isBack(f vfs.FS, p id.Path) bool {
	if row, had, err := e.o.Local.Get(e.o.ID, p); err == nil && had && row.Stat.Kind != vfs.Dir {
		return true
	}
	st, err := lstat(f, p)
	return err == nil && (st.Kind == vfs.File || st.Kind == vfs.Symlink)
}

// hold holds deletions from now on, durably: a restart does not let them go. mu is held.
func (e *Engine) hold(h local.Held) error {
	b := e.o.Local.NewBatch()
	b.SetHeld(e.o.ID, h)
	if err := b.Commit(true); err != nil {
		return err
	}
	e.setHeld(h)
	e.log.Warn("mass deletion detected; deletions are held for approval", "deletes", h.Deletes, "paths", h.Paths)
	return nil
}

// setHeld remembers what is held. mu is held.
func (e *Engine) setHeld(h local.Held) {
	e.brake.on, e.brake.held, e.brake.waits, e.brake.young = true, h, counting{}, nil
	e.st.setHeld(&h)
}

// loadHeld remembers what was held before the start. A node that proposes nothing
// holds nothing; what was held before is held again once it proposes.
func (e *Engine) loadHeld() error {
	if e.o.Mode == ModeReceive {
		return nil
	}
	h, ok, err := e.o.Local.Held(e.o.ID)
	if err != nil || !ok {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.setHeld(h)
	return nil
}

// release ends holding, with the rows that go with that, and has everything that was
// left alone looked at again. mu is held.
func (e *Engine) release(b *local.Batch, again []id.Path) error {
	b.DropHeld(e.o.ID)
	if err := b.Commit(true); err != nil {
		return err
	}
	e.brake = brake{paths: e.brake.paths, counted: e.brake.counted, took: e.brake.took}
	e.st.setHeld(nil)
	e.st.takeUp()
	e.watch.Requeue(again...)
	e.compareAll = true
	e.lookAgain()
	return nil
}

// goneWhileHeld is proposeGone while deletions are held: only what history does not
// have any more either is forgotten. mu is held.
func (e *Engine) goneWhileHeld(s *snap, p *proposal, path id.Path) error {
	c, err := e.decide(s, nil, path, reconcile.Disk{})
	if err != nil || c.Action != reconcile.Adopt || c.row.Stat.Kind == vfs.Dir {
		return err
	}
	if c.head.To != "" { // others moved it: what is held may follow
		e.st.postpone(path, postponed{why: whyFollow})
		e.lookAgain()
		return nil
	}
	return e.deleteOne(p, path, c)
}

// askRecount has what is held counted again soon.
func (e *Engine) askRecount() {
	select {
	case e.recount <- struct{}{}:
	default:
	}
}

// brakeLoop keeps count of what is held, for the user may put it back by himself.
func (e *Engine) brakeLoop(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-e.recount:
		}
		began := time.Now()
		if err := e.recountHeld(); err != nil && ctx.Err() == nil {
			e.log.Warn("failed to count held deletions", "error", err) // a root that is gone halts the watcher
		}
		e.mu.Lock()
		if !e.brake.few.IsZero() {
			time.AfterFunc(brakeWindow, e.askRecount)
		}
		e.mu.Unlock()
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(max(time.Second, 10*time.Since(began))):
		}
	}
}

// recountHeld counts what is held. When nothing is missing any more, it was put back
// or had only been moved, and there is nothing to ask the user. The same goes for a
// few, once they are so for a while: a tree was removed and made again, say.
func (e *Engine) recountHeld() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.brake.on {
		return nil
	}
	m, err := e.countMissing()
	if err != nil {
		return err
	}
	elsewhere, err := e.elsewhere(m, e.brake.held.Since.Add(-brakeWindow), nil)
	if err != nil {
		return err
	}
	if m.files-elsewhere < e.least {
		m.files -= elsewhere
	}
	now := time.Now()
	switch {
	case m.files >= e.least:
		e.brake.few = time.Time{}
	case e.brake.few.IsZero() || m.files != e.brake.held.Deletes:
		e.brake.few = now
	}
	if few := e.brake.few; m.files == 0 || !few.IsZero() && now.Sub(few) >= brakeWindow {
		e.log.Info("deletions are no longer held because the files were restored or only moved", "missing", m.files)
		if err := e.release(e.o.Local.NewBatch(), m.tops); err != nil {
			return err
		}
		slices.Sort(m.tops)
		e.brake.let, e.brake.letAt = m.tops, now // what this count has seen goes without another
		return nil
	}
	if h := e.brake.held; h.Deletes != m.files {
		h.Deletes, h.Paths = m.files, max(h.Paths, m.paths) // what is made and removed meanwhile is held too
		e.setHeld(h)
	}
	return nil
}
