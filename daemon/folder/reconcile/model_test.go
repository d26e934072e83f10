package reconcile_test

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// This file models a disk and a synced tree in memory.

// file is a file or directory. The content of a file is one number.
type file struct {
	vfs.Stat
	content int
	born    int64
}

// disk reuses inode numbers at once, as ext4 does.
type disk struct {
	files map[id.Path]*file
	clock *int64
	// noBirthTimes and noInodes imitate simpler filesystems.
	noBirthTimes, noInodes bool
}

func (d *disk) paths() []id.Path { return slices.Sorted(maps.Keys(d.files)) }

func (d *disk) within(dir id.Path) []id.Path {
	return slices.DeleteFunc(d.paths(), func(p id.Path) bool { return !p.Within(dir) })
}

func (d *disk) stat(p id.Path) vfs.Stat {
	if f := d.files[p]; f != nil {
		return f.Stat
	}
	return vfs.Stat{}
}

func (d *disk) hasParent(p id.Path) bool { return p.Dir() == "" || d.stat(p.Dir()).Kind == vfs.Dir }

func (d *disk) tick() int64 {
	*d.clock += 1e6
	return *d.clock
}

// create puts a new inode at p.
func (d *disk) create(p id.Path, kind vfs.Kind, content int) *file {
	used := map[uint64]bool{0: !d.noInodes}
	for _, f := range d.files {
		used[f.Ino] = !d.noInodes
	}
	now := d.tick()
	f := &file{Stat: vfs.Stat{Kind: kind, Mode: 0o755, MTime: filetime.Unix(0, now), CTime: now}, content: content, born: now}
	for used[f.Ino] {
		f.Ino++
	}
	d.files[p] = f
	return f
}

func (d *disk) rename(from, to id.Path) {
	d.files[from].CTime = d.tick()
	for _, p := range d.within(from) {
		d.files[p.Rebase(from, to)] = d.files[p]
		delete(d.files, p)
	}
}

// run carries out an operation if the disk is as it expects, and returns the stat to record.
func (d *disk) run(op reconcile.Op) (vfs.Stat, bool) {
	if op.Kind == reconcile.Move {
		st := d.stat(op.From)
		if st.Kind != op.Old.Stat.Kind || st.Ino != op.Old.Stat.Ino || d.files[op.Path] != nil || !d.hasParent(op.Path) {
			return st, false
		}
		if d.rename(op.From, op.Path); !st.Same(op.Old.Stat) {
			return op.Old.Stat, true
		}
		return d.stat(op.Path), true
	}
	f := d.files[op.Path]
	switch {
	case !d.stat(op.Path).Same(op.Old.Stat) || !d.hasParent(op.Path), op.Kind == reconcile.Remove && len(d.within(op.Path)) > 1:
		return vfs.Stat{}, false
	case op.Kind == reconcile.Remove:
		delete(d.files, op.Path)
		return vfs.Stat{}, true
	case f == nil || op.Old.Content != op.New.Content:
		f = d.create(op.Path, vfs.Kind(op.New.Kind), int(op.New.Size))
	}
	f.Mode, f.MTime, f.CTime = op.New.Mode, op.New.ModTime, d.tick()
	return f.Stat, true
}

// String lists the tree with all that is synced.
func (d *disk) String() string {
	var b strings.Builder
	for _, p := range d.paths() {
		if f := d.files[p]; f.Kind == vfs.Dir {
			fmt.Fprintf(&b, "%s/ %o\n", p, f.Mode)
		} else {
			fmt.Fprintf(&b, "%s %o #%d at %d\n", p, f.Mode, f.content, f.MTime.UnixNano()/1e6)
		}
	}
	return b.String()
}

// localTree implements reconcile.Local.
type localTree struct {
	*disk
	unread map[id.Path]bool
}

func (l localTree) Stat(p id.Path) vfs.Stat { return l.stat(p) }

// Ignored is true for the files named hidden. Their rule is in the top-level file named rules.
func (l localTree) Ignored(p id.Path) bool { return p.Base() == "hidden" }

func (l localTree) IgnoredBy(p id.Path) (id.Path, bool) { return "rules", l.Ignored(p) }

func (l localTree) Content(p id.Path) (entry.Content, reconcile.Storage, bool) {
	if l.files[p] == nil {
		return entry.Content{}, reconcile.Storage{}, false
	}
	return entry.Content{Size: int64(l.files[p].content)}, reconcile.Storage{}, !l.unread[p]
}

func (l localTree) List(dir id.Path) (map[string]vfs.Stat, bool) {
	stats := map[string]vfs.Stat{}
	for p, f := range l.files {
		if p.Dir() == dir {
			stats[p.Base()] = f.Stat
		}
	}
	return stats, true
}

func (l localTree) Born(p id.Path) int64 {
	if l.noBirthTimes {
		return 0
	}
	return l.files[p].born
}

// syncedTree implements reconcile.Synced. The newest record is last.
type syncedTree struct{ records []reconcile.Record }

func (s *syncedTree) find(match func(*reconcile.Record) bool) reconcile.Record {
	for i := len(s.records) - 1; i >= 0; i-- {
		if match(&s.records[i]) {
			return s.records[i]
		}
	}
	return reconcile.Record{}
}

func (s *syncedTree) Get(e entry.ID) reconcile.Record {
	return s.find(func(r *reconcile.Record) bool { return r.ID == e })
}

func (s *syncedTree) At(l entry.Location) reconcile.Record {
	return s.find(func(r *reconcile.Record) bool { return r.Location == l })
}

func (s *syncedTree) ByInode(ino uint64) reconcile.Record {
	return s.find(func(r *reconcile.Record) bool { return r.Stat.Ino == ino })
}

func (s *syncedTree) Children(dir entry.ID) iter.Seq[reconcile.Record] {
	var children []reconcile.Record
	for _, r := range s.records {
		if r.Parent == dir {
			children = append(children, r)
		}
	}
	slices.SortFunc(children, func(a, b reconcile.Record) int { return strings.Compare(a.Name, b.Name) })
	return slices.Values(children)
}

func (s *syncedTree) update(updates ...reconcile.Update) {
	for _, u := range updates {
		s.records = slices.DeleteFunc(s.records, func(r reconcile.Record) bool { return r == u.Old })
		if u.New.Exists() {
			s.records = append(s.records, u.New)
		}
	}
}

func (s *syncedTree) rebind(rebind reconcile.Rebind) {
	for i := range s.records {
		for _, e := range []*entry.ID{&s.records[i].ID, &s.records[i].Parent} {
			if *e == rebind.From {
				*e = rebind.To
			}
		}
	}
}

// paths returns the records by path. It has fewer than there are records if the tree is invalid.
func (s *syncedTree) paths() map[id.Path]reconcile.Record {
	paths, seen := make(map[id.Path]reconcile.Record, len(s.records)), make(map[entry.ID]bool, len(s.records))
	var walk func(entry.ID, id.Path)
	walk = func(dir entry.ID, p id.Path) {
		for i := range s.records {
			r := &s.records[i]
			if r.Parent != dir || seen[r.ID] {
				continue
			}
			path := p.Join(r.Name)
			seen[r.ID] = true
			paths[path] = *r
			if r.Kind == entry.Dir {
				walk(r.ID, path)
			}
		}
	}
	walk(entry.Root, "")
	return paths
}
