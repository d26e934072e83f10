package history

import (
	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/rules"
)

// Write adds new head versions and aliases to b. It calls replaced with each version and its
// predecessor. An entry can have one version per revision. To read the rows, commit b and open
// another Tree.
func (t *Tree) Write(b *kv.Batch, records []Record, aliases []rules.Alias, replaced func(before, after entry.Version)) {
	var value []byte
	var arrivals []*Record
	for i := range records {
		x := &records[i]
		old := t.Head(x.ID)
		replaced(old, x.Version)
		value = x.appendRow(value[:0])
		b.Set(t.versionKey(x.ID, x.Revision), value)
		if old.IsLive() && x.IsLive() && old.Location == x.Location {
			continue
		}
		if old.IsLive() && !t.wasTaken(old, x.Revision) {
			b.Set(t.nameKey(old.Location, x.Revision), nil)
		}
		if x.IsLive() || x.State == entry.Hidden {
			arrivals = append(arrivals, x)
		}
	}
	for _, x := range arrivals { // An arrival overwrites the row of a departure.
		value = append(append(value[:0], byte(x.State)), x.ID[:]...)
		b.Set(t.nameKey(x.Location, x.Revision), value)
	}
	for i := range records { // The store inserts runs of adjacent keys faster.
		b.Set(t.revisionKey(Position{records[i].Revision, records[i].ID}), nil)
	}
	for _, a := range aliases {
		value = append(value[:0], a.ID[:]...)
		for _, l := range []entry.Location{a.Proposed, a.Actual} {
			value = fields.AppendText(append(value, l.Parent[:]...), l.Name)
		}
		b.Set(t.aliases.key(a.Version), value)
	}
}

// wasTaken reports whether an earlier part of revision r has given the name of old to another entry.
func (t *Tree) wasTaken(old entry.Version, r id.Revision) bool {
	if r > t.head {
		return false
	}
	b := t.binding(old.Location, r)
	return b.state != 0 && b.id != old.ID
}

// Discard deletes the rows of a version whose revision was never published.
func (t *Tree) Discard(b *kv.Batch, p Position) {
	b.Delete(t.nameKey(t.Get(p).Location, p.Revision))
	b.Delete(t.nameKey(t.At(p.ID, p.Revision-1).Location, p.Revision))
	t.erase(b, p)
}

func (t *Tree) erase(b *kv.Batch, p Position) {
	b.Delete(t.versionKey(p.ID, p.Revision))
	b.Delete(t.revisionKey(p))
}

// Prune deletes the versions that precede x, back to revision first, and updates x.Gap. It returns
// false if it stopped because b has reached limit bytes. The caller must then commit b and call it
// again.
func (t *Tree) Prune(b *kv.Batch, x *Record, first id.Revision, limit int) (done bool) {
	gap, next := x.Gap, x.Revision
	if gap != 0 {
		next = gap
	}
	done = true
	for old := range t.Records(x.ID, next-1) {
		if old.Revision < first {
			break
		}
		t.erase(b, Position{old.Revision, old.ID})
		x.Gap = old.Gap
		if x.Gap == 0 {
			x.Gap = old.Revision
		}
		done = b.Len() < limit
		if !done {
			break
		}
	}
	if x.Gap != gap {
		b.Set(t.versionKey(x.ID, x.Revision), x.appendRow(nil))
	}
	return done
}

// Purge rewrites a stored version with Purged set.
func (t *Tree) Purge(b *kv.Batch, x Record) {
	x.Purged = true
	b.Set(t.versionKey(x.ID, x.Revision), x.appendRow(nil))
}
