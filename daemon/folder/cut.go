package folder

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/materialize"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// What a power cut leaves. A disk may have lost what was written and not synced: files are older,
// empty, have zeros in them, are gone, or are back where they were renamed away or removed. None
// of that did the user do, and none of it may travel. So records that were not firm (see makeFirm)
// get a size that no file has, which has the file read again:
//
//   - it is as recorded, or an older version of its path: that is what is known to be there, and
//     the head comes to the disk as always;
//   - it is gone: it comes back, and if its inode is under a name that nobody knows, that goes: it
//     had that name for a moment, before its program renamed it;
//   - it is anything else, and not newer than its record: it is torn, and goes to tornName.
//
// What is newer than its record is the user's: but see holdSuspects.
const (
	sizeUnsure = -1
	// sizeBack is that of a record of what was removed or renamed, where something is again: if it
	// is not exactly that, it is new.
	sizeBack = -2
)

// tornName is the directory, in the folder's own, for what a power cut has torn.
const tornName = id.ReservedName + "/torn"

// lostToCut reports whether a power cut may have taken what is recorded.
func lostToCut(r local.Row) bool { return r.Stat.Size < 0 }

// sinceCut puts the record of a path that the disk may have lost into the reconciler's words.
func sinceCut(r reconcile.Recorded, d reconcile.Disk) reconcile.Recorded {
	switch {
	case r.Stat.Size >= 0:
	case d.Stat.Kind == vfs.Absent:
		r.Lineage = reconcile.Foreign // nobody is known to have deleted it
	case r.Stat.Size == sizeBack && d.Hashed && !d.Entry.SameContent(r.Entry):
		return reconcile.Recorded{}
	}
	return r
}

// cut is the pass over a folder after the power was cut.
type cut struct {
	e    *Engine
	s    *snap
	f    vfs.FS
	b    *local.Batch
	n    int
	lost int
	seen map[id.Path]bool // by isBack: the newest version counts
	gone map[id.Path]bool // directories that the disk has lost
	// moved is when directories that are not firm, or some above them, got their names: the files in them
	// do not say so.
	moved  map[id.Path]int64
	last   int64           // the newest ctime that is recorded
	placed map[uint64]bool // inodes of directories that have their names again
}

// afterCut marks the records of what the disk may have lost. It can be cut short and done again.
// mu is held.
func (e *Engine) afterCut() (err error) {
	f, err := e.openFS()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	s, err := e.snap()
	if err != nil {
		return err
	}
	defer s.Close()
	c := &cut{e: e, s: s, f: f, b: e.o.Local.NewBatch(), seen: make(map[id.Path]bool), gone: make(map[id.Path]bool), placed: make(map[uint64]bool), moved: make(map[id.Path]int64)}
	defer func() { c.b.Discard() }()
	if err := c.placeDirs(); err != nil {
		return err
	}
	if err := c.back(); err != nil {
		return err
	}
	if err := e.o.Local.Below(e.o.ID, "", c.one); err != nil {
		return err
	}
	if e.session.Cut, err = diskTime(f); err != nil {
		return err
	}
	b := c.b
	c.b = e.o.Local.NewBatch()
	if c.lost > 0 {
		e.log.Warn("power loss detected; rereading recently written files", "paths", c.lost)
	}
	return b.Commit(true)
}

// diskTime is what the disk's clock says, in nanoseconds since 1970.
func diskTime(f vfs.FS) (int64, error) {
	p := id.Path(id.ReservedName + "/tmp/now")
	if err := vfs.Mkdirs(f, p.Dir()); err != nil {
		return 0, err
	}
	if err := f.Unlink(p); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	h, err := f.Create(p, 0o600)
	if err != nil {
		return 0, err
	}
	st, err := h.Stat()
	return max(st.CTime, st.MTime), errors.Join(err, h.Close(), f.Unlink(p))
}

// one looks at what was recorded and not synced.
func (c *cut) one(p id.Path, r local.Row) error {
	firm := c.e.session.Durable(r)
	if (firm || lostToCut(r)) && r.Stat.Kind != vfs.Dir && !c.gone[p.Dir()] {
		return nil
	}
	since := c.moved[p.Dir()]
	if !firm {
		since = max(since, r.Stat.CTime)
	}
	if r.Stat.Kind == vfs.Dir && since != 0 {
		c.moved[p] = since
	}
	st, err := lstat(c.f, p)
	if err != nil {
		return nil // the scan lists what cannot be looked at
	}
	if r.Stat.Kind == vfs.Dir && st.Kind == vfs.Absent && (!firm || lostToCut(r) || c.gone[p.Dir()]) {
		c.gone[p] = true // with all that is in it, however durable that was made
	}
	if lostToCut(r) || firm && !c.gone[p.Dir()] {
		return nil
	}
	old := r
	if st.Ino != r.Stat.Ino { // else it was written where it is
		r.Stat.CTime = max(r.Stat.CTime, since)
	}
	switch {
	case st.Kind != r.Stat.Kind:
		if c.isNew(p, p, st, r) {
			break
		}
		if _, err := c.setTorn(p, st, r); err != nil {
			return err
		}
	case c.givenSince(p, st, r):
	case st.Kind == vfs.Dir:
		r.Entry.Mode = st.Mode
	case st.Kind == vfs.File:
		r.Entry.Mode, r.Entry.MTime = st.Mode, st.MTime
	case st.Kind == vfs.Symlink && !newer(st, r):
		if to, err := c.f.Readlink(p); err != nil || to != r.Entry.Target {
			if _, err := c.setTorn(p, st, r); err != nil {
				return err
			}
		}
	}
	r.Stat = vfs.Stat{Kind: r.Stat.Kind, Size: sizeUnsure, Ino: r.Stat.Ino, CTime: r.Stat.CTime}
	return c.put(p, r, &old)
}

// newer reports whether what is on the disk was changed after it was recorded. Programs set
// other times than the ctime as they like.
func newer(st vfs.Stat, r local.Row) bool { return st.Kind != vfs.Absent && st.CTime > r.Stat.CTime }

// givenSince reports whether a mode or time that is not as recorded is the user's, and not an older one. A directory
// is also newer for what was done in it, so a mode that it has had before counts as older.
func (c *cut) givenSince(p id.Path, st vfs.Stat, r local.Row) bool {
	given := st.Kind != vfs.Symlink && r.Stat.CTime != 0 && newer(st, r) && !c.placed[st.Ino]
	if given && st.Kind == vfs.Dir && st.Mode != r.Entry.Mode {
		_ = c.s.view.History(c.e.o.ID, p, func(v meta.Version) error { // whoever reads history next meets its error
			if given = v.Entry.Kind != meta.Dir || v.Entry.Mode != st.Mode; !given {
				return errStop
			}
			return nil
		})
	}
	return given
}

func (c *cut) put(p id.Path, r local.Row, old *local.Row) error {
	c.lost++
	c.e.putRow(c.b, p, r, old)
	if c.n++; c.n%movedBatch != 0 {
		return nil
	}
	b := c.b
	c.b = c.e.o.Local.NewBatch()
	return b.Commit(false)
}

// fileVersion names a file's content and time: two files seldom have both in common by chance.
type fileVersion struct {
	content id.Digest
	mtime   int64
}

func versionOf(e meta.Entry) fileVersion { return fileVersion{e.Content, e.MTime} }

// back looks for what somebody had removed or renamed, and this disk has not.
func (c *cut) back() error {
	e, s := c.e, c.s
	e.recent = make(map[fileVersion]id.Revision)
	for rev, left := s.head.Revision, maxReplay; rev > e.session.Seen && left > 0; rev, left = rev-1, left-1 {
		made, ok, err := s.view.Commit(e.o.ID, rev)
		if err != nil || !ok {
			return err
		}
		err = s.view.Changes(e.o.ID, rev, func(v meta.Version) error {
			if v.Entry.Kind == meta.File {
				e.recent[versionOf(v.Entry)] = rev
			}
			if v.Entry.Kind != meta.Absent {
				return nil
			}
			was, ok, err := s.view.At(e.o.ID, v.Path, rev-1)
			if err != nil || !ok {
				return err
			}
			return c.isBack(was, made.Time)
		})
		if err != nil {
			return err
		}
	}
	return (&queued{c: c, made: make(map[id.Path]local.Row)}).back()
}

// clockSlack is how much later by the disk's clock than by the leader's something may have been removed.
const clockSlack = 10 * time.Second

// isBack records a version that was removed at a time, if something is at its path that has no record
// and is no newer: that the user put there himself.
func (c *cut) isBack(was meta.Version, at time.Time) error {
	if was.Entry.Kind == meta.Absent || c.seen[was.Path] {
		return nil
	}
	made, ok, err := c.s.view.Commit(c.e.o.ID, was.Revision)
	if err != nil || !ok {
		return err
	}
	return c.mayBeBack(was.Path, made.Base(), was.Entry, at)
}

func (c *cut) mayBeBack(p id.Path, base meta.Base, was meta.Entry, at time.Time) error {
	if _, had, err := c.e.o.Local.Get(c.e.o.ID, p); err != nil || had || c.seen[p] {
		return err
	}
	st, err := lstat(c.f, p)
	if err != nil || !sameKind(st.Kind, was.Kind) || st.CTime > at.Add(clockSlack).UnixNano() {
		return nil
	}
	c.seen[p] = true
	r := local.Row{Base: base, Entry: was, Stat: vfs.Stat{Kind: st.Kind, Size: sizeBack}}
	if st.Kind == vfs.Dir {
		r.Entry.Mode = st.Mode
	}
	return c.put(p, r, nil)
}

// isNew reports whether the user has made what is at p, or something in it, where another kind of thing is
// recorded. What is newer than that may be old all the same: its directory may have been moved there, which
// leaves no trace in its ctime. It may have been moved from p to at.
func (c *cut) isNew(at, p id.Path, st vfs.Stat, r local.Row) bool {
	return newer(st, r) && !c.had(at, p, st) || st.Kind == vfs.Dir && c.newWithin(at, p, r)
}

func (c *cut) newWithin(at, p id.Path, r local.Row) bool {
	names, _ := c.f.ReadDir(at) // the scan lists what cannot be looked at
	return slices.ContainsFunc(names, func(n string) bool {
		st, err := lstat(c.f, at.Join(n))
		return err == nil && c.isNew(at.Join(n), p.Join(n), st, r)
	})
}

// setTorn is the engine's, for what is in the place of what is recorded.
func (c *cut) setTorn(p id.Path, st vfs.Stat, r local.Row) (moved bool, err error) {
	return c.e.setTorn(c.f, materialize.DisplacedFile{Path: p, Stat: st, WasVersion: r.Base}, func(at id.Path) bool {
		return st.Kind == vfs.Dir && c.newWithin(at, p, r)
	})
}

// had reports whether what was at p, and is at at, is a version that history had there, or what is recorded
// elsewhere. Of files their time tells.
func (c *cut) had(at, p id.Path, st vfs.Stat) (had bool) {
	if other, ok, err := c.e.o.Local.ByInode(c.e.o.ID, st.Ino); err == nil && ok && other != p {
		if r, ok, err := c.e.o.Local.Get(c.e.o.ID, other); err == nil && ok && !newer(st, r) { // else the number is used again
			return true
		}
	}
	to := ""
	if st.Kind == vfs.Symlink {
		to, _ = c.f.Readlink(at)
	}
	_ = c.s.view.History(c.e.o.ID, p, func(v meta.Version) error {
		if had = sameKind(st.Kind, v.Entry.Kind) && (st.Kind != vfs.File || st.MTime == v.Entry.MTime) && to == v.Entry.Target; had {
			return errStop
		}
		return nil
	})
	return had
}

func sameKind(k vfs.Kind, e meta.Kind) bool { return uint8(k) == uint8(e) }

// torn reports whether what was decided to be the user's change is what a power cut has left of
// the recorded version. While that waits in its place, a new mode or link makes it no edit. mu is held.
func (e *Engine) torn(p id.Path, c choice) bool {
	return c.Action == reconcile.Propose && c.had && c.row.Stat.Size == sizeUnsure && c.disk.Stat.Kind == vfs.File &&
		(!newer(c.disk.Stat, c.row) || e.tornWaits[p].was == versionOf(c.disk.Entry))
}

// misplaced returns the path of what was found at p, where p is only a name that it had before.
// mu is held.
func (e *Engine) misplaced(p id.Path, st vfs.Stat) (at id.Path, row local.Row, ok bool, err error) {
	if e.recent == nil || st.Ino == 0 || st.Kind != vfs.File && st.Kind != vfs.Dir {
		return "", row, false, nil
	}
	at, ok, err = e.o.Local.ByInode(e.o.ID, st.Ino)
	if err != nil || !ok || at == p {
		return "", row, false, err
	}
	if here, had, err := e.o.Local.Get(e.o.ID, p); err != nil || had && here.Stat.Size != sizeBack {
		return "", row, false, err
	}
	row, ok, err = e.o.Local.Get(e.o.ID, at)
	return at, row, ok && row.Stat.Size == sizeUnsure && row.Stat.Ino == st.Ino && row.Stat.Kind == st.Kind && !newer(st, row), err
}

// unplace has what is misplaced removed like a version that history has removed; if it is torn it
// is moved away. mu is held.
func (e *Engine) unplace(p *proposal, f vfs.FS, fd *found, at id.Path, row local.Row) error {
	if !fd.disk.Entry.SameContent(row.Entry) {
		if e.leaveTorn(f, fd) {
			return nil
		}
		moved, err := e.setTorn(f, materialize.DisplacedFile{Path: fd.path, Stat: fd.disk.Stat, Was: fd.disk.Entry}, nil)
		if !moved {
			p.comesAgain(e, fd)
		}
		return err
	}
	here := local.Row{Base: row.Base, Entry: fd.disk.Entry, Stat: fd.disk.Stat, File: row.File, Unpacked: row.Unpacked}
	there := row
	there.Stat.Ino, there.File, there.Unpacked = 0, 0, false // its bytes are here
	p.rows.Put(e.o.ID, at, there, &row)
	p.rows.Put(e.o.ID, fd.path, here, nil)
	e.st.postpone(fd.path, postponed{why: whyFollow})
	e.lookAgain()
	return nil
}

// ownLost reports whether a path is missing that this node's user put there himself: a power cut has
// taken it, and it comes back also where nothing of others is brought. mu is held.
func (e *Engine) ownLost(s *snap, c choice) bool {
	if c.disk.Stat.Kind != vfs.Absent || c.had && !lostToCut(c.row) {
		return false
	}
	made, ok, err := s.view.Commit(e.o.ID, c.head.Revision)
	return err == nil && ok && mine(s.view, e.o.Self, made.Node) && made.Origin == meta.OriginEdit
}
