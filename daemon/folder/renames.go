package folder

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// rename is a file or a symlink whose inode is recorded at another path. Its content was read, since a
// rename changes the ctime that would prove it unchanged.
type rename struct {
	fd   *found
	from id.Path
	row  local.Row // of from
	base meta.Base
	// over is the row of where it is now, nil if there is none; taken: something is
	// on the disk where it was. Both can only be where other files were renamed too.
	over  *local.Row
	taken bool
	done  bool // proposed
	// unsure: a power cut may have torn it, and it moved with its directory. It keeps its record, and is
	// looked at under its new name.
	unsure bool
	// saved: it is the old version of what took its place.
	saved bool
	// moving: what took its place came from elsewhere too, from came, and that a moment ago, since:
	// the user's program may be at it. late: so it is left for the next batch.
	moving, late bool
	came         id.Path
	since        int64
}

// renames are those of one batch, by both of their paths.
type renames struct{ from, to map[id.Path]*rename }

// findRenames recognises renamed files by their inodes, those too that changed places or
// moved up in a row. mu is held.
func (e *Engine) findRenames(s *snap, f vfs.FS, p *proposal, all []*found) (renames, error) {
	rs := renames{from: make(map[id.Path]*rename), to: make(map[id.Path]*rename)}
	var list []*rename
	for _, fd := range all {
		r, err := e.findRename(s, f, p, fd)
		if err != nil {
			return rs, err
		}
		if r != nil && rs.from[r.from] == nil {
			list = append(list, r)
			rs.from[r.from], rs.to[fd.path] = r, r
		}
	}
	for _, r := range list {
		rs.sift(r, false)
	}
	for _, r := range list {
		if r.saved && rs.to[r.fd.path] == r && !rs.round(r) {
			r.late = r.moving
			rs.drop(r)
		}
	}
	for _, r := range list {
		if r.late {
			e.wait(p, r.fd.path, r.since)
		}
		if r.late && r.moving {
			if st, err := lstat(f, r.came); err == nil && st.Kind == vfs.Absent {
				e.wait(p, r.came, r.since) // else it would be deleted
			}
		}
	}
	return rs, nil
}

// isLeaf reports whether it is a file or a symlink, and known what it holds.
func (fd *found) isLeaf() bool { return fd.disk.Hashed && fd.disk.Stat.Kind != vfs.Dir }

// isRecorded reports whether what was found is what a row with its inode number has, though perhaps with other
// attributes, and not a new one that was given the number again. With another content it is not: that may be a download
// that got its name when it was complete, and a move would bring the half that was recorded to that name.
func isRecorded(f vfs.FS, fd *found, row local.Row) bool {
	switch {
	case !row.Entry.SameContent(fd.disk.Entry):
		return false
	case row.Stat.Kind == vfs.Symlink: // its entry has no time
		return row.Stat.MTime == fd.disk.Stat.MTime
	case row.Entry == fd.disk.Entry:
		return true
	case lostToCut(row) || row.Stat.Same(fd.disk.Stat):
		return false // what differs may be the work of a power cut, or of the disk
	}
	if same, known := vfs.IsSameInode(f, fd.path, row.Stat); known {
		return same
	}
	return row.Entry.Size > 0
}

// findRename looks at one path. mu is held.
func (e *Engine) findRename(s *snap, f vfs.FS, p *proposal, fd *found) (*rename, error) {
	if !fd.isLeaf() {
		return nil, nil
	}
	r := &rename{fd: fd}
	var ok bool
	var err error
	if r.from, r.row, ok, err = e.wasAt(fd.path, fd.disk.Stat); err != nil {
		return nil, err
	}
	if !ok {
		r.unsure, err = e.unsureWithDir(f, r.from, fd, r.row)
	}
	if err != nil || !r.unsure && (!ok || !isRecorded(f, fd, r.row)) {
		return nil, err
	}
	over, had, err := e.o.Local.Get(e.o.ID, fd.path)
	if err != nil {
		return nil, err
	}
	if had {
		r.over = &over
	}
	if now, err := lstat(f, fd.path); err != nil || !now.Same(fd.disk.Stat) {
		return nil, nil // proposeOne sends it back
	}
	old, err := lstat(f, r.from)
	if err != nil {
		return nil, nil
	}
	if old.Kind == vfs.Dir {
		// If others have made a directory there too it is only to be recorded.
		if there, err := s.version(r.from); err != nil || there.Entry.Kind != meta.Dir || e.pendingSeq(r.from) != 0 {
			return nil, err
		}
		old = vfs.Stat{}
		p.changed = append(p.changed, r.from)
	}
	if r.taken = old.Kind != vfs.Absent; r.taken && old.Kind != vfs.File || had && over.Stat.Kind != vfs.File {
		return nil, nil
	}
	if r.taken {
		r.saved = e.saved(r.from, fd.path, old.CTime-fd.disk.Stat.CTime)
		if r.since = max(old.CTime, fd.disk.Stat.CTime); e.justNow(r.since) {
			if r.came, _, r.moving, err = e.wasAt(r.from, old); err != nil {
				return nil, err
			}
		}
	}
	if !had {
		if since, ok := e.saving(f, r.from, r.row, fd.path); ok && !r.taken {
			e.wait(p, r.from, since)
			e.wait(p, fd.path, since)
			return nil, nil
		}
		// What this node has under way there took away what was there: nothing is recorded.
		if e.pendingSeq(fd.path) == 0 {
			if target, err := s.version(fd.path); err != nil || target.Entry.SameContent(fd.disk.Entry) {
				return nil, err
			}
		}
	}
	rec, err := s.recorded(r.row, true)
	if err != nil {
		return nil, err
	}
	r.base = r.row.Base
	if seq := restsOn(e.pendingSeq(r.from), r.row); seq != 0 {
		r.base = meta.Base{Own: seq}
	} else if rec.Lineage != reconcile.Held || r.base.IsNone() {
		return nil, nil // without a base it would be a move of what the user never saw
	}
	return r, nil
}

// unsureWithDir reports whether what a power cut may have torn at from is in the same directory as it was, and
// that has another name now. It could not be recognised as a whole, for something has taken its old one. mu is held.
func (e *Engine) unsureWithDir(f vfs.FS, from id.Path, fd *found, r local.Row) (bool, error) {
	st := fd.disk.Stat
	if from == "" || st.Kind != vfs.File || from.Base() != fd.path.Base() || r.Stat.Size != sizeUnsure || r.Stat.Kind != st.Kind || r.Stat.Ino != st.Ino {
		return false, nil
	}
	was, had, err := e.o.Local.Get(e.o.ID, from.Dir())
	if err != nil || !had || was.Stat.Kind != vfs.Dir {
		return false, err
	}
	dir, err := lstat(f, fd.path.Dir())
	return err == nil && dir.Kind == vfs.Dir && dir.Ino == was.Stat.Ino, nil
}

// wait leaves a path at which a program was at that time for another batch, and with it what may name it. mu is held.
func (e *Engine) wait(p *proposal, path id.Path, since int64) {
	p.handled[path], p.early = true, true
	p.pauses.add(path, since)
	e.waiting.add(path)
}

// sift drops r if it cannot be a rename: where the file went that was there before, or where
// the one came from that is at the old path now, is not known. late: not yet.
func (rs *renames) sift(r *rename, late bool) {
	if r == nil || rs.to[r.fd.path] != r {
		return
	}
	unknown := r.taken && rs.to[r.from] == nil
	if unknown || r.over != nil && rs.from[r.fd.path] == nil {
		r.late = late || unknown && r.moving
		rs.drop(r)
	}
}

// drop takes r out, and what cannot be without it.
func (rs *renames) drop(r *rename) {
	if rs.to[r.fd.path] != r {
		return
	}
	delete(rs.to, r.fd.path)
	delete(rs.from, r.from)
	rs.sift(rs.from[r.fd.path], r.late)
	rs.sift(rs.to[r.from], r.late)
}

// round reports whether r is one of some that go round: names were exchanged.
func (rs *renames) round(r *rename) bool {
	next := rs.from[r.fd.path]
	for next != nil && next != r {
		next = rs.from[next.fd.path]
	}
	return next == r
}

// proposeRename adds r to the proposal with all that it makes room for, and that make room for
// it. Where they go round, one file steps aside meanwhile, within the commit: history does
// not have that name. mu is held.
func (e *Engine) proposeRename(p *proposal, rs *renames, r *rename) {
	if rs.round(r) {
		aside := id.Path(fmt.Sprintf("%s-%d-%d", id.ReservedName, p.tx.Sequence(), len(p.changes.moves)))
		p.move(r.from, aside, r.base)
		for prev := rs.to[r.from]; prev != r; prev = rs.to[prev.from] {
			p.move(prev.from, prev.fd.path, prev.base)
			e.recordRename(p, prev)
		}
		p.move(aside, r.fd.path, meta.Base{Own: p.tx.Sequence()})
		e.recordRename(p, r)
		return
	}
	for next := rs.from[r.fd.path]; next != nil; next = rs.from[r.fd.path] {
		r = next
	}
	for ; r != nil; r = rs.to[r.from] {
		p.move(r.from, r.fd.path, r.base)
		e.recordRename(p, r)
	}
}

// weight is that of the moves of r's chain or ring, which go into one commit.
func (rs *renames) weight(r *rename) (sum int) {
	one := func(x *rename) int { return meta.Change{Path: x.fd.path, From: x.from}.Weight() }
	x := r
	for ; x != nil && (x != r || sum == 0); x = rs.to[x.from] {
		sum += one(x)
	}
	for next := rs.from[r.fd.path]; x == nil && next != nil; next = rs.from[next.fd.path] {
		sum += one(next)
	}
	return sum
}

func (p *proposal) move(from, to id.Path, base meta.Base) {
	ch := meta.Change{Op: meta.OpMove, Path: to, From: from, Base: base, Mask: meta.MoveGivesWay}
	p.changes.moves = append(p.changes.moves, ch)
	p.count(ch)
}

// recordRename records r at its new path. mu is held.
func (e *Engine) recordRename(p *proposal, r *rename) {
	r.done, p.handled[r.from], p.handled[r.fd.path] = true, true, true
	if !r.taken {
		p.rows.Delete(e.o.ID, r.from, r.row)
	}
	e.brake.moved(r.from, r.fd.path)
	if r.unsure || r.row.Entry != r.fd.disk.Entry { // it keeps its record, so it is not as recorded
		row := r.row
		row.Base, row.Firm = meta.Base{Own: p.tx.Sequence()}, false
		p.rows.Put(e.o.ID, r.fd.path, row, r.over)
		if r.unsure {
			p.changed = append(p.changed, r.fd.path)
		} else {
			e.watch.Recheck(r.fd.path) // its attributes: a put in the move's commit would take the move's place in history
		}
		return
	}
	file, unpacked := r.row.File, r.row.Unpacked
	if r.fd.file != 0 {
		if file != 0 {
			e.dropFile(p.rows, file)
		}
		file, unpacked, r.fd.used = r.fd.file, true, true
	}
	row := local.Row{Base: meta.Base{Own: p.tx.Sequence()}, Entry: r.fd.disk.Entry, Stat: r.fd.disk.Stat, File: file, Unpacked: unpacked}
	p.rows.Put(e.o.ID, r.fd.path, row, r.over)
}
