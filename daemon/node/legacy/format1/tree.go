package format1

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// change is a version of a path. Moving a directory changes both paths of each descendant.
type change struct {
	entry.Entry                   // without a location
	state             entry.State // Live, Hidden or Deleted
	commit            *meta.Commit
	gap               id.Revision // see history.Record
	movedFrom, copyOf id.Path

	id     entry.ID
	source id.Path // where the entry was before, or "" if it is new
}

func (x *change) record(e entry.ID, state entry.State, value entry.Entry) history.Record {
	r := x.commit.Revision
	v := entry.Version{ID: e, Version: derive("version", r, e.String()), State: state, Entry: value, Saved: entry.TimeOf(x.commit.Time)}
	return history.Record{Version: v, Revision: r, Gap: x.gap}
}

func derive(purpose string, r id.Revision, name string) [16]byte {
	sum := id.Sum(fmt.Appendf(nil, "%s %d %s", purpose, r, name))
	return [16]byte(sum[:])
}

// tree holds the entries at a retained revision. It includes deleted ones, because they can return.
type tree map[id.Path]entry.Version

// identify gives each change the entry that moved to its path, or else the one that was there, or
// else a new one. It returns the paths whose entries survive.
func (t tree) identify(changes map[id.Path]*change) map[id.Path]bool {
	survives := map[id.Path]bool{}
	inherit := func(x *change, from id.Path) {
		if x.source == "" && x.Kind != entry.Absent && x.Kind == t[from].Kind && changes[from] != nil && !survives[from] {
			x.id = t[from].ID
			x.source = from
			survives[from] = true
		}
	}
	for _, p := range slices.Sorted(maps.Keys(changes)) {
		inherit(changes[p], changes[p].movedFrom)
	}
	replacedDirs := map[entry.ID]*meta.Commit{}
	for p, x := range changes {
		inherit(x, p)
		if x.source == "" {
			x.id = derive("entry", x.commit.Revision, string(p))
		}
		if x.Kind == entry.Dir && t[p].Kind == entry.Dir && t[p].IsLive() && x.source != p {
			replacedDirs[t[p].ID] = x.commit
		}
	}
	if len(replacedDirs) > 0 { // Children that keep their paths move to the new directory.
		for p, v := range t {
			if commit := replacedDirs[v.Parent]; commit != nil && changes[p] == nil && v.IsLive() {
				changes[p] = &change{Entry: v.WithoutLocation(), state: entry.Live, commit: commit}
				inherit(changes[p], p)
			}
		}
	}
	return survives
}

// apply advances t to the next retained revision, and returns the versions that lead there.
func (t tree) apply(changes map[id.Path]*change) (records []history.Record) {
	survives := t.identify(changes)
	next := tree{}
	idAt := func(p id.Path) entry.ID {
		if x := changes[p]; x != nil && x.state != entry.Deleted {
			return x.id
		}
		return t[p].ID
	}
	previous := map[entry.Location]int{} // the record of the entry that had a location
	add := func(before entry.Version, r history.Record) {
		records = append(records, r)
		if before.IsLive() {
			previous[before.Location] = len(records) - 1
		}
	}
	for p, x := range changes {
		if before := t[p]; before.IsLive() && !survives[p] {
			r := x.record(before.ID, entry.Deleted, before.Entry)
			if x.commit.Origin == command.OriginForget {
				r.State = entry.Forgotten
			}
			add(before, r)
			next[p] = r.Version
		}
		if x.state == entry.Deleted {
			continue
		}
		location := entry.Location{Parent: idAt(p.Dir()), Name: p.Base()}
		r := x.record(x.id, x.state, x.At(location))
		before := t[x.source]
		if x.source == "" {
			r.CopyOf = idAt(x.copyOf)
		}
		next[p] = r.Version
		if x.source == p || r.Entry != before.Entry || r.State != before.State {
			add(before, r) // Otherwise it only moved with its directory.
		}
	}
	// A pruned move is dated by the entry's last edit. Its name must not be reused before then.
	for again := true; again; {
		again = false
		for i, r := range records {
			if j, ok := previous[r.Location]; ok && r.IsLive() && records[j].Revision > r.Revision {
				records[i].Revision = records[j].Revision
				records[i].Gap = cmp.Or(r.Gap, r.Revision)
				again = true
			}
		}
	}
	for p := range changes {
		delete(t, p)
	}
	maps.Copy(t, next)
	return records
}
