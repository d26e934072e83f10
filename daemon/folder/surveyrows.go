package folder

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/daemon/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// record notes that the disk holds, at p, what a revision made. mu is held.
func (s *Survey) record(p id.Path, rev id.Revision, e meta.Entry, st vfs.Stat, file uint64) error {
	if s.o.Chunks == nil {
		return nil
	}
	base, err := s.base(rev)
	if err != nil {
		return err
	}
	return s.put(p, local.Row{Base: base, Entry: e, Stat: st, File: file})
}

// ownChange is what a path of this node became by a change that is under way.
type ownChange struct {
	sequence id.Sequence
	entry    meta.Entry
	// from is set instead of entry where history has that: it was moved, and was at from in the version seen.
	from id.Path
	seen meta.Base
}

// ownChanges returns what is in this node's queue, as it was queued last. What went along with a directory
// is not named: see newestOwn.
func ownChanges(db *local.DB, f id.Folder) (map[id.Path]ownChange, error) {
	out := make(map[id.Path]ownChange)
	err := db.Queue(f, 1, func(it local.Item) error {
		_, made, err := queuedCommit(it)
		for _, c := range made.Changes {
			now := ownChange{entry: c.Entry}
			if c.Op == meta.OpMove {
				if now = newestOwn(out, c.From); now.sequence == 0 {
					now = ownChange{from: c.From, seen: c.Base}
				}
				out[c.From] = ownChange{sequence: it.Sequence}
			}
			now.sequence = it.Sequence
			out[c.Path] = now
		}
		return err
	})
	return out, err
}

// newestOwn returns the newest of the own changes that touches the path, itself or with a directory above
// it; its sequence is 0 if there is none. A directory is moved as a whole only while nothing below it is
// under way: what went along was in history.
func newestOwn(own map[id.Path]ownChange, at id.Path) ownChange {
	c := own[at]
	for d := at.Dir(); d != ""; d = d.Dir() {
		above := own[d]
		if above.sequence <= c.sequence || above.from == "" && above.entry.Kind == meta.Dir {
			continue
		}
		c = ownChange{sequence: above.sequence}
		if above.from != "" {
			c.from, c.seen = at.Rebase(d, above.from), above.seen
		}
	}
	return c
}

// ownChange returns the newest own change of a path that is under way, with what it left there.
func (s *Survey) ownChange(at id.Path) (ownChange, error) {
	c := newestOwn(s.o.Queued, at)
	if c.from == "" {
		return c, nil
	}
	if c.seen.Own != 0 { // it is in history by now, or the queue would have it
		out, _, err := s.view.Outcome(s.o.Self, s.o.ID, c.seen.Own)
		if err != nil {
			return c, err
		}
		c.seen = meta.Base{Revision: out.Revision}
	}
	v, _, err := s.view.At(s.o.ID, c.from, c.seen.Revision)
	c.entry = v.Entry
	return c, err
}

// mineUnderWay records a path that still is what this node has proposed: history does not have that yet, and
// once it does it would look like another's.
func (s *Survey) mineUnderWay(ctx context.Context, at id.Path, st vfs.Stat, disk meta.Entry) (bool, error) {
	own, err := s.ownChange(at)
	if err != nil || own.entry.Kind == meta.Absent || !reconcile.Candidate(own.entry, disk) {
		return false, err
	}
	file := uint64(0)
	switch st.Kind { // other attributes, and another target, are an edit since
	case vfs.Symlink:
		if disk.Target != own.entry.Target {
			st.CTime = 0 // so it is looked at
		}
	case vfs.Dir:
		st.Mode = own.entry.Mode
	case vfs.File:
		var ok bool
		if disk, st, file, ok, err = s.read(ctx, at); err != nil || !ok {
			return false, err
		}
		if disk.Content != own.entry.Content {
			return false, s.dropLocations(file)
		}
		st.Mode, st.MTime = own.entry.Mode, own.entry.MTime
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return true, s.put(at, local.Row{
		Base: meta.Base{Own: own.sequence}, Entry: own.entry, Stat: st, File: file, Unpacked: file != 0 && st.Size >= chunks.LocateBytes,
	})
}

// put writes one record. mu is held.
func (s *Survey) put(p id.Path, r local.Row) error {
	if s.rows == nil {
		s.rows = s.o.Local.NewBatch()
	}
	s.rows.Put(s.o.ID, p, r, nil)
	if s.count++; s.count%surveyRows == 0 {
		return s.flush()
	}
	return nil
}

func (s *Survey) flush() error {
	b := s.rows
	s.rows = nil
	if b == nil {
		return nil
	}
	return b.Commit(false)
}

// base names a revision of the folder. mu is held.
func (s *Survey) base(rev id.Revision) (meta.Base, error) {
	if b, ok := s.bases[rev]; ok {
		return b, nil
	}
	c, ok, err := s.view.Commit(s.o.ID, rev)
	if err == nil && !ok {
		err = fmt.Errorf("%w: the header of revision %s is missing", meta.ErrCorrupt, rev)
	}
	if err == nil {
		s.bases[rev] = c.Base()
	}
	return c.Base(), err
}

// dropLocations forgets the chunks of a file that no record names.
func (s *Survey) dropLocations(file uint64) error {
	if file == 0 {
		return nil
	}
	b := s.o.Local.NewBatch()
	b.DropFile(file)
	return errors.Join(b.Commit(false), s.o.Chunks.Files().Drop(file))
}

// Undo drops every record of the folder, which this node does not keep.
func (s *Survey) Undo() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.flush(); err != nil {
		return err
	}
	return Forget(s.o.Local, s.o.Chunks, s.o.ID)
}
