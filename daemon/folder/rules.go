package folder

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control/reason"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/materialize"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// reasonInTheWay is for a head that cannot come because only ignored files, which are
// not in history, are where it belongs.
var reasonInTheWay = reason.New(reason.IgnoredFilesInWay)

// reasonNotKept is for a directory that leads to what this node keeps and cannot come.
var reasonNotKept = reason.New(reason.ExcludedFilesInWay)

// headOf is the head as the watcher asks for it: watcher.Head.
type headOf struct{ e *Engine }

// Live returns those of the paths that the head has.
func (h headOf) Live(paths []id.Path) (map[id.Path]bool, error) {
	s, err := h.e.snap()
	if err != nil {
		return nil, err
	}
	defer s.Close()
	out := make(map[id.Path]bool)
	for _, p := range paths {
		v, err := s.version(p)
		if err != nil {
			return nil, err
		}
		if v.Entry.Kind != meta.Absent {
			out[p] = true
		}
	}
	return out, nil
}

// AwaitingPull reports that the head has a rule file at p that was never on this disk.
func (h headOf) AwaitingPull(p id.Path) bool {
	e := h.e
	e.st.mu.Lock()
	noted := e.st.coming[p]
	e.st.mu.Unlock()
	if !noted {
		return false
	}
	_, had, err := e.o.Local.Get(e.o.ID, p)
	live, lerr := h.Live([]id.Path{p})
	if err != nil || lerr != nil || !had && live[p] {
		if e.o.Mode == ModeSend && e.dirIsHere(p.Dir()) && e.st.takeUpSkipped(p) { // it was not when that was decided
			e.lookAgain()
		}
		return true // or it cannot be told
	}
	e.st.mu.Lock()
	defer e.st.mu.Unlock()
	delete(e.st.coming, p)
	return false
}

// findComing notes the rule files of the head that this disk has not had, before the
// watcher looks: what they ignore must not be taken for new on the first day.
func (e *Engine) findComing() error {
	s, err := e.snap()
	if err != nil {
		return err
	}
	defer s.Close()
	return s.view.Tree(e.o.ID, "", s.head.Revision, func(v meta.Version) error {
		if v.Path.Base() != ignore.Name {
			return nil
		}
		_, err := e.noteComing(v.Path)
		return err
	})
}

// noteComing notes a rule file of the head if this disk has not had it.
func (e *Engine) noteComing(p id.Path) (noted bool, err error) {
	_, had, err := e.o.Local.Get(e.o.ID, p)
	if err != nil || had {
		return false, err
	}
	e.st.mu.Lock()
	defer e.st.mu.Unlock()
	noted = !e.st.coming[p]
	e.st.coming[p] = true
	return noted, nil
}

// stillComing notes those of the paths that are rule files and could not be brought.
func (e *Engine) stillComing(paths []id.Path) error {
	for _, p := range paths {
		if p.Base() != ignore.Name {
			continue
		}
		live, err := headOf{e}.Live([]id.Path{p})
		if err != nil {
			return err
		}
		if !live[p] {
			continue
		}
		noted, err := e.noteComing(p)
		if err != nil {
			return err
		}
		if noted && e.dirIsHere(p.Dir()) { // else its first scan asks
			e.watch.Reread(p.Dir())
		}
	}
	return nil
}

// dirIsHere reports whether a directory is on the disk, as far as can be told.
func (e *Engine) dirIsHere(dir id.Path) bool {
	f, err := e.openFS()
	if err != nil {
		return true
	}
	defer f.Close()
	return hasDir(f, dir)
}

// hasDir reports whether a directory is on the disk, or cannot be looked at.
func hasDir(f lstater, dir id.Path) bool {
	if dir == "" {
		return true
	}
	st, err := lstat(f, dir)
	return err != nil || st.Kind == vfs.Dir
}

// bringsRules reports whether a path is brought though the node only sends: others' rule
// files are, into directories that are here, for what somebody ignores must not be sent from
// here. One that others deleted stays, and in force: with a directory that they deleted, what
// it ignores there would be new.
func bringsRules(f lstater, p id.Path, c choice) bool {
	return p.Base() == ignore.Name && c.head.Entry.Kind != meta.Absent && hasDir(f, p.Dir())
}

// missingReason says what waits for a path whose content nobody online has; first: nothing is
// at the path.
func missingReason(p id.Path, first bool) *reason.Reason {
	switch {
	case p.Base() != ignore.Name:
		return reason.New(reason.ContentUnavailable)
	case first:
		return reason.New(reason.IgnoreFileUnavailable)
	}
	return reason.New(reason.IgnoreUpdateUnavailable)
}

// leftOut fills in whether ignore rules leave out what is at a path of which nothing
// is recorded.
func (e *Engine) leftOut(f vfs.FS, p id.Path, c *choice) {
	if !c.had && f != nil {
		c.disk.Ignored = e.watch.Ignores(f, p, c.disk.Stat)
		c.disk.Outside = e.diskOutside(p, c.disk.Stat)
	}
}

// leftBehind deals with directories that could not go because something is in them.
// One that holds only ignored names counts as absent: it stays, without a record, and
// its path is as the head says, or blocked where the head has something else there. It
// returns the paths that are dealt with. mu is held.
func (e *Engine) leftBehind(results []materialize.Result) map[id.Path]bool {
	var busy []materialize.Result
	for _, r := range results {
		if r.State == materialize.Busy && r.Expect.Kind == vfs.Dir && r.Want.Kind != meta.Dir {
			busy = append(busy, r)
		}
	}
	if len(busy) == 0 {
		return nil
	}
	f, err := e.openFS()
	if err != nil {
		return nil
	}
	defer f.Close()
	slices.SortStableFunc(busy, func(a, b materialize.Result) int { return cmp.Compare(b.Path.Depth(), a.Path.Depth()) })
	out := make(map[id.Path]bool)
	for _, r := range busy {
		if !e.watch.HasOnlyIgnored(f, r.Path) {
			continue
		}
		if r.Want.Kind != meta.Absent {
			e.st.postpone(r.Path, postponed{why: reasonInTheWay, blocked: reasonInTheWay, at: time.Now().Add(retryBlocked)})
			out[r.Path] = true
			continue
		}
		t := r.Tag.(tag)
		b := e.o.Local.NewBatch()
		if t.had {
			e.dropRow(b, r.Path, *t.row)
		}
		if err := b.Commit(false); err != nil {
			e.log.Warn("failed to untrack a directory of ignored files", "path", r.Path, "error", err)
			continue
		}
		e.st.settle(r.Path)
		out[r.Path] = true
	}
	return out
}

// awaitsRule returns the rule file for which a forgotten path waits: the path is not ignored
// here, and may be once that file is on this disk as the head has it. "" where there is none.
func (e *Engine) awaitsRule(s *snap, f vfs.FS, p id.Path, row local.Row, fresh map[id.Path]bool) (id.Path, error) {
	if d := p.Dir(); !fresh[d] {
		e.watch.Refresh(f, p)
		fresh[d] = true
	}
	if e.watch.Rule(p, row.Stat.Kind == vfs.Dir).Ignored() {
		return "", nil
	}
	return e.rulesBehind(s, p)
}

// untilRule postpones a forgotten path until a rule file is here.
func (e *Engine) untilRule(file id.Path) postponed {
	if d, _, _ := e.st.of(file); d.blocked != nil {
		cause := &reason.Reason{Code: reason.IgnoreFileBlocked, Path: string(file), Cause: d.blocked}
		return postponed{why: cause, blocked: cause, letGo: true, at: time.Now().Add(retryBlocked)}
	}
	return postponed{why: reason.New(reason.AwaitingIgnoreFile), letGo: true, at: time.Now().Add(retryLocal)}
}

// rulesBehind returns a rule file at or above the path's directory that is to come to this
// disk, or to go from it, for the head has another version; "" where there is none.
func (e *Engine) rulesBehind(s *snap, p id.Path) (id.Path, error) {
	for d := p; d != ""; {
		d = d.Dir()
		q := d.Join(ignore.Name)
		v, err := s.version(q)
		if err != nil {
			return "", err
		}
		row, had, err := e.o.Local.Get(e.o.ID, q)
		if err != nil {
			return "", err
		}
		live := v.Entry.Kind != meta.Absent
		if !live && had && e.o.Mode != ModeSend { // there it stays
			// One that was forgotten itself stays, and waits for nothing.
			if had, err = s.forgotten(v); err != nil {
				return "", err
			}
			if had {
				continue
			}
			return q, nil
		}
		if live && (!had || row.Entry != v.Entry) {
			return q, nil
		}
	}
	return "", nil
}
