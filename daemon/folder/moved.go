package folder

import (
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// movedBatch bounds how many records are changed as one.
const movedBatch = 10000

// leftBehindPlacements drops what a killed daemon was bringing, where the root is on
// another disk now: placements are told by inodes, which mean nothing there. On the same
// disk Recover settles them, before settleMoved looks: a file that was exchanged is no
// copy, and what it displaced may be history's last.
func (e *Engine) leftBehindPlacements() (err error) {
	m, ok, err := e.o.Local.Folder(e.o.ID)
	if err != nil || !ok || !m.Moved {
		return err
	}
	list, err := e.o.Local.Placements(e.o.ID)
	if err != nil || len(list) == 0 {
		return err
	}
	was := uint64(0)
	err = e.o.Local.Below(e.o.ID, "", func(_ id.Path, r local.Row) error {
		if was = r.Stat.Dev; was != 0 {
			return errStop
		}
		return nil
	})
	if err != nil && !errors.Is(err, errStop) {
		return err
	}
	f, err := e.openFS()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if st, err := f.Lstat(id.ReservedName); err != nil || st.Dev == was {
		return err
	}
	b := e.o.Local.NewBatch()
	for _, p := range list {
		b.DropPlacement(e.o.ID, p.Path)
	}
	return b.Commit(true)
}

// settleMoved makes the records right for a root that the user says was moved, before
// anything is compared with it. What is not there was left behind by whoever moved it,
// and deleted by nobody: it comes back from history. What was copied, to another disk
// say, has another inode and perhaps other times: it is read again, and only other bytes
// count as a change. What was renamed with its directory is as it was.
func (e *Engine) settleMoved() (err error) {
	m, ok, err := e.o.Local.Folder(e.o.ID)
	if err != nil || !ok || !m.Moved {
		return err
	}
	f, err := e.openFS()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	e.mu.Lock()
	defer e.mu.Unlock()
	s := &moving{e: e, f: f, b: e.o.Local.NewBatch()}
	if err := e.o.Local.Below(e.o.ID, "", s.one); err != nil {
		s.b.Discard()
		return err
	}
	m.Moved = false
	s.b.SetFolder(m)
	e.log.Info("the folder was moved", "root", e.o.Root, "copied", s.copied, "missing", s.missing)
	return s.b.Commit(true)
}

// moving is a pass over all records after a move.
type moving struct {
	e       *Engine
	f       vfs.FS
	b       *local.Batch
	n       int
	copied  bool
	missing int
}

func (s *moving) one(p id.Path, r local.Row) error {
	st, err := lstat(s.f, p)
	if err != nil || st.Same(r.Stat) {
		return nil // the scan lists what cannot be looked at
	}
	switch {
	case st.Kind == vfs.Absent:
		s.missing++
		s.e.dropRow(s.b, p, r)
	case st.Ino == r.Stat.Ino && st.Dev == r.Stat.Dev:
		return nil // changed, on the same disk: the scan finds it
	default:
		s.copied = true
		old := r
		if st.Kind == r.Stat.Kind {
			// A copy's attributes are not what the user did.
			switch st.Kind {
			case vfs.File:
				r.Entry.Mode, r.Entry.MTime = st.Mode, st.MTime
			case vfs.Dir:
				r.Entry.Mode = st.Mode
			}
		}
		r.Stat = vfs.Stat{Kind: r.Stat.Kind} // copied, of a file
		s.e.putRow(s.b, p, r, &old)
	}
	if s.n++; s.n%movedBatch != 0 {
		return nil
	}
	b := s.b
	s.b = s.e.o.Local.NewBatch()
	return b.Commit(false)
}

// copied is what settleMoved leaves of a file's stat.
var copied = vfs.Stat{Kind: vfs.File}

// stale makes a copied file that holds an older version of its path, for the copy was
// made before the newest came, that version and no change back to it. So too one that a power cut
// may have taken back. mu is held.
func (s *snap) stale(p id.Path, c *choice) error {
	lost := c.had && lostToCut(c.row)
	if c.Action != reconcile.Propose || !c.had || c.row.Stat != copied && !lost || c.disk.Entry.Kind != meta.File {
		return nil
	}
	var old meta.Version
	older := func(v meta.Version) error {
		before := v.Revision < c.row.Base.Revision || c.row.Stat.Size == sizeBack || lost && c.row.Base.Own != 0
		if before && v.Entry.SameContent(c.disk.Entry) {
			old = v
			return errStop
		}
		return nil
	}
	err := s.past(p, older)
	if err == nil && c.row.Stat.Size == sizeBack { // perhaps it went to another path, and was changed there
		old.Revision = s.e.recent[versionOf(c.disk.Entry)]
	}
	if err != nil && !errors.Is(err, errStop) || old.Revision == 0 {
		return err
	}
	made, ok, err := s.view.Commit(s.e.o.ID, old.Revision)
	if err != nil || !ok {
		return err
	}
	c.Decision = reconcile.Decision{Action: reconcile.Adopt, Base: made.Base(), Entry: c.disk.Entry}
	return nil
}

// past calls fn with the versions of what is at p, newest first, also with those from before renames.
func (s *snap) past(p id.Path, fn func(meta.Version) error) error {
	before := s.head.Revision + 1
	for range maxMoves {
		from, at := id.Path(""), id.Revision(0)
		err := s.view.History(s.e.o.ID, p, func(v meta.Version) error {
			if v.Revision >= before {
				return nil
			}
			if err := fn(v); err != nil {
				return err
			}
			if v.From != "" {
				from, at = v.From, v.Revision
				return errMoved
			}
			return nil
		})
		if !errors.Is(err, errMoved) {
			return err
		}
		p, before = from, at
	}
	return nil
}

// errMoved ends an iteration where the versions before are of another path.
var errMoved = errors.New("moved")

// untouched reports, for a directory that others have renamed, that nothing below it is under way, and that what is recorded
// there is on the disk as it was. Otherwise the directory must not be renamed whole:
// what the user changed in it would be carried along, and missing at its old path,
// where its record is, it would look like deleted there; so too what is to be let go. What others have
// deleted or taken out of it, and could not be removed yet, would be new where it came to.
// The answer is remembered, for what is below. mu is held.
func (s *snap) untouched(f lstater, dir, to id.Path) (bool, error) {
	e := s.e
	for d := dir; d != ""; d = d.Dir() {
		if s.whole[d] {
			return true, nil
		}
	}
	if e.pendingBelow(dir) || e.st.lettingGo(dir) {
		return false, nil
	}
	for _, p := range e.st.postponedWithin(dir) {
		if head, err := s.version(p); err != nil || p != dir && head.Entry.Kind == meta.Absent && head.To != p.Rebase(dir, to) {
			return false, err
		}
	}
	err := e.o.Local.Below(e.o.ID, dir, func(p id.Path, r local.Row) error {
		if s.upTo != "" && p > s.upTo {
			return errStop // it may be one that is let go of
		}
		if st, err := lstat(f, p); err != nil || !st.Same(r.Stat) {
			return errStop
		}
		return nil
	})
	if errors.Is(err, errStop) {
		return false, nil
	}
	s.whole[dir] = err == nil
	return err == nil, err
}

// pendingBelow reports whether an own change below dir is under way. mu is held.
func (e *Engine) pendingBelow(dir id.Path) bool {
	for p := range e.pending {
		if p.Below(dir) {
			return true
		}
	}
	return false
}
