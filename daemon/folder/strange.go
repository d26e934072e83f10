package folder

import (
	"math"

	"github.com/lockstep-sync/lockstep/daemon/local"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta"
)

// noHistory is the base of a record whose version this history does not hold: a number of
// this node's own that no proposal ever has.
var noHistory = meta.Base{Own: math.MaxInt64}

// settleStrange makes the records right for another history than they were made with. Those
// that name a revision which this one has not reached would wait for it, and then be taken
// for whatever it is. Of the others the revision's hash tells. The log is applied as far as
// it was known when the node took this history up.
func (e *Engine) settleStrange() error {
	m, ok, err := e.o.Local.Folder(e.o.ID)
	if err != nil || !ok || !m.Strange {
		return err
	}
	v := e.o.Machine.View()
	defer v.Close()
	head, err := v.Head(e.o.ID)
	if err != nil {
		return err
	}
	s, had, err := e.o.Local.Session(e.o.ID)
	if err != nil {
		return err
	}
	cut := had && mayBeCut(s, e.boot(e.o.Root))
	e.mu.Lock()
	defer e.mu.Unlock()
	b, n := e.o.Local.NewBatch(), 0
	err = e.o.Local.Below(e.o.ID, "", func(p id.Path, r local.Row) error {
		switch old := r; {
		case m.Ahead && r.Base.Revision != 0 && !lostToCut(r) && (!cut || s.Durable(r)): // what may be torn is no edit
			if held, err := v.HasRevision(e.o.ID, r.Base); err != nil || held {
				return err
			}
			if err := e.recordAhead(v, b, head, p, r); err != nil {
				return err
			}
		case r.Base.Revision <= head.Revision:
			return nil
		default:
			r.Base = noHistory
			e.putRow(b, p, r, &old)
		}
		if n++; n%movedBatch != 0 {
			return nil
		}
		full := b
		b = e.o.Local.NewBatch()
		return full.Commit(false)
	})
	if err != nil {
		b.Discard()
		return err
	}
	m.Strange, m.Ahead = false, false
	b.SetFolder(m)
	e.log.Info("reconciled the index with a diverged history", "head", head.Revision, "diverged_entries", n)
	return b.Commit(true)
}

// recordAhead is for the record of a version that came after all that is left of history: the disk was made from the head's
// version of the path, and is read again, as an edit of that or as something new. mu is held.
func (e *Engine) recordAhead(v *meta.View, b *local.Batch, head meta.Commit, p id.Path, old local.Row) error {
	was, _, err := v.At(e.o.ID, p, head.Revision)
	if err != nil {
		return err
	}
	if was.Entry.Kind == meta.Absent {
		if old.File != 0 {
			e.dropFile(b, old.File)
		}
		b.Delete(e.o.ID, p, old)
		return nil
	}
	r := local.Row{Base: head.Base(), Entry: was.Entry, Stat: vfs.Stat{Kind: old.Stat.Kind, Ino: old.Stat.Ino}, File: old.File}
	if was.Entry.Kind != old.Entry.Kind {
		r.Stat, r.File = vfs.Stat{Kind: vfs.Kind(was.Entry.Kind)}, 0
	}
	e.putRow(b, p, r, &old)
	return nil
}

// mine reports whether node is self, under a key that it has or had.
func mine(v *meta.View, self, node id.Node) bool {
	same, err := v.SameNode(self, node)
	return err == nil && same
}
