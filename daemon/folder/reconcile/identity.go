package reconcile

import (
	"slices"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// matcher decides which synced entry each path on disk is.
//
// A file keeps the ID of its path, so saving by renaming is an edit. It has moved only if its old
// path is vacant and its new one was, or if names were swapped. A directory follows its inode.
// Inodes are only hints: a wrong match makes larger changes, but gives the same tree.
type matcher struct {
	synced Synced
	local  Local
	// seen maps the inodes of the paths under examination, and of their ancestors, to those paths.
	seen map[uint64]id.Path
	// homes caches dirPath, and swapped caches isSwapped.
	homes   map[entry.ID]id.Path
	swapped map[entry.ID]bool
	// missing has the records that may have moved, if there are no inode numbers.
	missing map[appearance][]Record
}

func newMatcher(synced Synced, local Local, paths []id.Path) *matcher {
	m := &matcher{
		synced: synced, local: local, seen: make(map[uint64]id.Path, len(paths)),
		homes: map[entry.ID]id.Path{entry.Root: ""}, swapped: map[entry.ID]bool{},
	}
	for _, p := range paths {
		for ; p != ""; p = p.Dir() {
			if ino := local.Stat(p).Ino; ino != 0 {
				if m.seen[ino] == p {
					break
				}
				m.seen[ino] = p
			}
		}
	}
	return m
}

// match returns the record of what is at path, or zero if it is new. occupant is the record with that
// path's location. ok is false if a directory was seen in two places.
func (m *matcher) match(path id.Path, st vfs.Stat, occupant Record) (_ Record, ok bool) {
	if occupant.Kind != KindOf(st) {
		occupant = Record{} // An entry never changes its kind.
	} else if occupant.Stat.Ino == st.Ino {
		return occupant, true
	}
	if m.missing != nil && !occupant.Exists() { // The filesystem has no inode numbers.
		return m.byAppearance(path, st), true
	}
	source := m.byInode(st)
	switch {
	case st.Kind != vfs.Dir && occupant.Exists():
		// Another file has taken the name. That is how editors save, so it is an edit, except in a swap.
		if source.Exists() && m.isSwapped(source) {
			return source, true
		}
	case st.Kind != vfs.Dir:
		// The name is new. If the old name still has a file, this one is a hard link or the backup that an
		// editor has made, and the ID stays with the old name.
		if source.Exists() && m.atHome(source).Kind != st.Kind && m.isSameFile(source, path, st) {
			return source, true
		}
	case source.Exists() && m.isSameDir(source, path, occupant.Exists()):
		// The disk is not a snapshot, so a directory that is being moved can appear at both ends.
		seenTwice := m.atHome(source).Ino == st.Ino && m.home(source) != path
		return source, !seenTwice
	case occupant.Exists() && m.movedTo(occupant) != "":
		// The occupant has taken its ID elsewhere, and a new directory has its name.
		return Record{}, true
	}
	return occupant, true
}

func (m *matcher) byInode(st vfs.Stat) Record {
	if st.Ino != 0 {
		if r := m.synced.ByInode(st.Ino); r.Kind == KindOf(st) {
			return r
		}
	}
	return Record{}
}

// appearance is what a rename preserves on every filesystem.
type appearance struct {
	kind  vfs.Kind
	size  int64
	mtime entry.Time
}

func appearanceOf(st vfs.Stat) appearance {
	if st.Kind == vfs.Dir {
		return appearance{kind: vfs.Dir}
	}
	return appearance{st.Kind, st.Size, st.MTime}
}

// findMissing sets m.missing to the roots of the missing trees among paths.
func (m *matcher) findMissing(paths []id.Path) {
	m.missing = map[appearance][]Record{}
	for _, p := range paths {
		if !m.isMissingRoot(p) {
			continue
		}
		var r Record
		for name := range strings.SplitSeq(string(p), "/") {
			if r = m.synced.At(entry.Location{Parent: r.ID, Name: name}); !r.Exists() {
				break
			}
		}
		if a := appearanceOf(r.Stat); a.kind != vfs.Absent && len(m.missing[a]) < maxEvidence {
			m.missing[a] = append(m.missing[a], r)
		}
	}
}

// isMissingRoot reports whether p is absent from a directory that exists.
func (m *matcher) isMissingRoot(p id.Path) bool {
	if m.local.Stat(p).Kind != vfs.Absent {
		return false
	}
	return p.Dir() == "" || m.local.Stat(p.Dir()).Kind == vfs.Dir
}

// byAppearance returns the missing record that the new path p resembles, unless that is ambiguous.
func (m *matcher) byAppearance(p id.Path, st vfs.Stat) Record {
	similar := slices.DeleteFunc(slices.Clone(m.missing[appearanceOf(st)]), func(r Record) bool {
		if r.Kind == entry.Dir {
			return !m.hasChildrenOf(r, p)
		}
		content, _, ok := m.local.Content(p)
		return ok && content != r.Content
	})
	if len(similar) != 1 {
		return Record{}
	}
	return similar[0]
}

// hasChildrenOf reports whether most of the first children of dir appear to be in p.
func (m *matcher) hasChildrenOf(dir Record, p id.Path) bool {
	count, found := 0, 0
	for child := range m.synced.Children(dir.ID) {
		if !child.OffDisk() && appearanceOf(m.local.Stat(p.Join(child.Name))) == appearanceOf(child.Stat) {
			found++
		}
		count++
		if count == maxEvidence {
			break
		}
	}
	return 2*found > count
}

// home returns the path that r has on disk, unless r itself was moved.
func (m *matcher) home(r Record) id.Path { return m.dirPath(r.Parent).Join(r.Name) }

func (m *matcher) atHome(r Record) vfs.Stat { return m.local.Stat(m.home(r)) }

func (m *matcher) dirPath(dir entry.ID) id.Path {
	p, ok := m.homes[dir]
	if !ok {
		r := m.synced.Get(dir)
		if p = m.home(r); m.local.Stat(p).Ino != r.Stat.Ino && m.movedTo(r) != "" {
			p = m.movedTo(r)
		}
		m.homes[dir] = p
	}
	return p
}

// movedTo returns the path at which a directory's inode was seen, or "".
func (m *matcher) movedTo(dir Record) id.Path {
	if p, ok := m.seen[dir.Stat.Ino]; ok && m.local.Stat(p).Kind == vfs.Dir && m.isSameDir(dir, p, true) {
		return p
	}
	return ""
}

// reused reports whether the inode at p is younger than r, which has the same inode number.
func (m *matcher) reused(r Record, p id.Path) (reused, known bool) {
	born := m.local.Born(p)
	known = born != 0 && r.Stat.CTime != 0
	return known && born > r.Stat.CTime, known
}

func unmodified(r Record, st vfs.Stat) bool {
	return r.Stat.Size == st.Size && r.Stat.MTime == st.MTime
}

func (m *matcher) isSameFile(r Record, p id.Path, st vfs.Stat) bool {
	if reused, known := m.reused(r, p); known {
		return !reused
	}
	return unmodified(r, st)
}

// maxEvidence is the number of children that isSameDir looks for.
const maxEvidence = 16

// isSameDir reports whether the directory at p, which has r's inode number, is r. To override a
// match by path, it must still have one of its children, because some filesystems renumber inodes.
func (m *matcher) isSameDir(r Record, p id.Path, overridesPath bool) bool {
	reused, known := m.reused(r, p)
	if reused {
		return false
	}
	if known && !overridesPath {
		return true
	}
	count := 0
	for child := range m.synced.Children(r.ID) {
		if st := m.local.Stat(p.Join(child.Name)); st.Kind != vfs.Absent && st.Ino == child.Stat.Ino {
			return true
		}
		count++
		if count == maxEvidence {
			break
		}
	}
	if count > 0 {
		return false
	}
	// An empty directory has no other evidence than its times. Moving it does not change its mtime.
	return known || m.local.Stat(p).MTime == r.Stat.MTime
}

// isSwapped reports whether file is in a cycle of files under examination that took each other's names.
func (m *matcher) isSwapped(file Record) bool {
	// Follow each file to the one that now has its name, until that leads to a file that was visited
	// before.
	var chain []entry.ID
	for file.Exists() {
		if _, visited := m.swapped[file.ID]; visited {
			break
		}
		m.swapped[file.ID] = false // This marks it as visited, and is the answer if the chain breaks.
		chain = append(chain, file.ID)
		st, home := m.atHome(file), m.home(file)
		file = m.byInode(st)
		if m.seen[st.Ino] != home || st.Kind == vfs.Dir || !unmodified(file, st) {
			return false
		}
	}
	if len(chain) == 0 { // An earlier call has the answer.
		return m.swapped[file.ID]
	}
	// A chain of one is a file that still has its own name.
	isCycle := len(chain) > 1 && file.ID == chain[0]
	for _, member := range chain {
		m.swapped[member] = isCycle
	}
	return isCycle
}

// saveWindow is how long an editor may take to write a file after renaming it, in nanoseconds.
const saveWindow = 1e9

// isBeingSaved reports whether the file r has just been given a backup name, such as "NAME~".
func (m *matcher) isBeingSaved(r Record, now int64) bool {
	if r.Kind != entry.File || r.Stat.Ino == 0 {
		return false
	}
	home := m.home(r)
	backup, ok := m.seen[r.Stat.Ino]
	if !ok {
		backup = home + "~" // This name is often ignored, and then it is not reported.
	}
	st := m.local.Stat(backup)
	if !unmodified(r, st) {
		return false // Editors do not write to their backups, and after a write the ctime does not date the rename.
	}
	justRenamed := st.Ino == r.Stat.Ino && max(now-st.CTime, st.CTime-now) < saveWindow
	if !justRenamed || m.atHome(r).Kind != vfs.Absent {
		return false
	}
	return backup.Dir() == home.Dir() && strings.HasPrefix(backup.Base(), home.Base())
}
