package meta

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// trees is the rules of renames where directories are renamed too, with all that is in them.
// As in renames, an author does things to files and directories, not to paths: each has a
// name in a directory, wherever others have put that one. Two may choose one name unaware of
// each other, and the name of what was deleted is used again, by a file for a directory too. The
// name of what was renamed is not: what others put into such a directory, unaware of it, goes to
// where the last directory of that name is, which is not always theirs.
type trees struct {
	now     map[*inode]Entry
	heirs   map[*inode]*inode   // of directories that were deleted, and made again
	disks   []map[string]placed // by revision, the last one is the head
	bases   []Base
	records []string
	last    map[int]int
	were    map[*inode]place // where directories are, or were last
	// Of the change under way:
	by     int               // its author
	names  map[*inode]string // what he calls directories
	beside map[string]*inode // directories made beside files, by the paths of those
}

// inode is a file or a directory under all its names.
type inode struct {
	in   *inode // nil at the top
	name string // the last one, of what is deleted
}

// place is where an inode was.
type place struct {
	path string
	at   inode
}

func (f *inode) within(d *inode) bool { return f != nil && (f == d || f.in.within(d)) }

// placed is an inode as a disk had it.
type placed struct {
	f  *inode
	at inode
	e  Entry
}

// path is where f is, or would be.
func (m *trees) path(f *inode) string {
	if f.in == nil {
		return f.name
	}
	return m.path(m.heir(f.in)) + "/" + f.name
}

// heir returns d, or what was made in its place after its deletion.
func (m *trees) heir(d *inode) *inode {
	for m.heirs[d] != nil {
		d = m.heirs[d]
	}
	return d
}

// at returns what is at a path.
func (m *trees) at(p string) (*inode, Entry, bool) {
	for f, e := range m.now {
		if m.path(f) == p {
			return f, e, true
		}
	}
	return nil, Entry{}, false
}

// named returns what a change of f means whose author had it at p: what is there, else f where
// it is now, or what was made there after its deletion.
func (m *trees) named(p string, f *inode) (*inode, Entry, bool) {
	if g, e, there := m.at(p); there {
		return g, e, true
	}
	if g, e, there := m.at(m.path(f)); there {
		return g, e, true
	}
	return f, Entry{}, false
}

// put makes a file or a directory, and those above it that are gone. A directory that is there
// already is the same one.
func (m *trees) put(in *inode, name string, e Entry) *inode {
	f := &inode{m.dir(in), name}
	if over, was, taken := m.at(m.path(f)); taken {
		if was == e {
			return over
		}
		if e.Kind == Dir {
			m.beside[m.path(f)] = f // for what the same change puts into it
		}
		f.name = m.clash(name, was, e)
	}
	m.now[f] = e
	return f
}

// had reports whether what an author puts at name, which is p, is nothing new: the same was there since
// he looked, if he knew the name, or ever, if others have something there and he did not. What was at p
// before others moved his file there is another one.
func (m *trees) had(p, name string, e Entry, seen int) bool {
	if _, _, taken := m.at(p); !taken && seen == 0 {
		return false
	}
	for d := above(p); d != ""; d = above(d) {
		if _, e, there := m.at(d); there && e.Kind != Dir {
			return false // it goes beside that, where nothing ever was
		}
	}
	for i := len(m.disks) - 1; i > seen; i-- {
		now := m.disks[i][p]
		if now.e == e {
			return true
		}
		if p != name && now.f != nil && now.f != m.disks[i-1][p].f && m.has(m.disks[i-1], now.f) {
			return false
		}
	}
	return false
}

func (m *trees) has(disk map[string]placed, f *inode) bool {
	for _, x := range disk {
		if x.f == f {
			return true
		}
	}
	return false
}

// inherit notes where directories are, and gives those that were deleted the ones as heirs that have
// their paths now.
func (m *trees) inherit(newID map[string]placed) {
	for p, x := range newID {
		if x.e.Kind == Dir {
			m.were[x.f] = place{p, x.at}
		}
	}
	for f := range m.were {
		d := m.heir(f)
		at := m.were[d].at
		if next := newID[m.path(&at)]; m.now[d].Kind != Dir && next.e.Kind == Dir {
			m.heirs[d] = next.f
		}
	}
}

// clash is the name of e where name is taken, and notes the conflict.
func (m *trees) clash(name string, over, e Entry) string {
	kind := "create/create open"
	if over.Kind != e.Kind {
		kind = "kind open"
	}
	m.records = append(m.records, kind)
	return m.copyName(name)
}

func (m *trees) copyName(name string) string {
	stem, _, _ := strings.Cut(name, " (")
	return fmt.Sprintf("%s (conflict %c r%d)", stem, 'a'+rune(m.by), len(m.disks))
}

// dir returns the directory that has the name which d has for the author, else d wherever it is, or
// its heir, which is made now if need be: beside a file that has taken its place.
func (m *trees) dir(d *inode) *inode {
	if d == nil {
		return nil
	}
	last, p := place{at: *d}, m.names[d]
	next, e, there := m.at(p)
	if !there {
		if d = m.heir(d); m.now[d].Kind == Dir {
			return d
		}
		if was, ok := m.were[d]; ok {
			last = was
			m.names[last.at.in] = above(last.path)
		}
		p = m.path(&last.at)
		next, e, there = m.at(p)
	}
	switch {
	case there && e.Kind == Dir:
		return next
	case !there:
		return m.put(last.at.in, last.at.name, dir())
	case m.beside[p] == nil:
		f := &inode{next.in, m.clash(next.name, e, dir())}
		m.now[f], m.beside[p] = dir(), f
	}
	return m.beside[p]
}

// pathOf is where dir looks for d.
func (m *trees) pathOf(d *inode) string {
	if _, _, there := m.at(m.names[d]); there {
		return m.names[d]
	}
	d = m.heir(d)
	if last, ok := m.were[d]; ok && m.now[d].Kind != Dir {
		return m.path(&last.at)
	}
	return m.path(d)
}

// deleted notes that what f was in had the name that counts when f was deleted.
func (m *trees) deleted(f *inode) {
	for _, disk := range slices.Backward(m.disks) {
		for p, x := range disk {
			if x.f == f {
				m.names[f.in] = above(p)
				return
			}
		}
	}
}

// above is the path of the directory of p.
func above(p string) string { return strings.TrimSuffix(path.Dir(p), ".") }

// edit is a new content for the file that a disk had at p.
func (m *trees) edit(p string, was placed, e Entry) {
	f, now, there := m.named(p, was.f)
	switch {
	case !there:
		n := len(m.records)
		m.deleted(f)
		if m.put(f.in, f.name, e); len(m.beside) == 0 { // else that says it
			m.records = append(m.records[:n], "edit/delete automatic")
		}
	case now == was.e && (f == was.f || m.path(f) == p):
		m.now[f] = e
	default:
		kind := "edit/edit open"
		switch {
		case now.Kind != e.Kind:
			kind = "kind open"
		case f != was.f && m.path(f) != p:
			kind = "create/create open" // made anew where his was deleted
		}
		m.records = append(m.records, kind)
		m.put(f.in, m.copyName(f.name), e)
	}
}

// remove deletes what disk has at p. A rename is an edit too: what has another name, or is in
// another directory of those, stays.
func (m *trees) remove(disk map[string]placed, p string) {
	top, _, there := m.named(p, disk[p].f)
	if !there || m.path(top) != p && (top != disk[p].f || *top != disk[p].at) {
		return // both deleted it, or it has another name
	}
	kept := map[*inode]bool{}
	for f, e := range m.now {
		if !f.within(top) {
			continue
		}
		was, had := disk[p+strings.TrimPrefix(m.path(f), m.path(top))]
		if had && (was.f == f && was.e == e || e.Kind == Dir && was.e.Kind == Dir) {
			continue
		}
		if had {
			m.records = append(m.records, "edit/delete automatic")
		}
		for ; f != nil; f = f.in {
			kept[f] = true
		}
	}
	maps.DeleteFunc(m.now, func(f *inode, _ Entry) bool { return f.within(top) && !kept[f] })
}

// below returns the directory at rel, which begins with a slash, below d.
func (m *trees) below(d *inode, rel string) *inode {
	for _, name := range strings.Split(rel, "/") {
		if name != "" {
			d = &inode{d, name}
		}
	}
	return d
}

// move renames what disk has at p.
func (m *trees) move(disk map[string]placed, p string, to inode) {
	was := disk[p]
	switch now, there := m.now[was.f]; {
	case !there:
		m.records = append(m.records, "edit/delete automatic")
		top := m.put(to.in, to.name, was.e)
		for _, q := range slices.Sorted(maps.Keys(disk)) {
			x := disk[q]
			if e, moved := m.now[x.f]; strings.HasPrefix(q, p+"/") && !(moved && e == x.e && e.Kind == File) {
				m.put(m.below(top, path.Dir(q[len(p):])), path.Base(q), x.e)
			}
		}
	case m.path(was.f) == m.path(&to): // both gave it one name
	case *was.f != was.at:
		m.records = append(m.records, "rename/rename automatic")
		if now != was.e {
			m.put(to.in, to.name, was.e)
		}
	case to.in == nil || now.Kind != Dir || !strings.HasPrefix(m.pathOf(to.in)+"/", m.path(was.f)+"/"): // else others have moved the one into the other
		to.in = m.dir(to.in)
		m.settle(was.f, to)
	}
}

// settle gives f, which is there, another place. Where that is taken it goes beside, but two
// directories become one.
func (m *trees) settle(f *inode, to inode) {
	over, there, taken := m.at(m.path(&to))
	e := m.now[f]
	switch {
	case !taken:
	case f.within(over): // others have moved it into what has its new name
		return
	case there == e:
		m.join(f, over)
		return
	default:
		to.name = m.clash(to.name, there, e)
	}
	*f = to
}

// join makes f one with over, and all that is in it with what is there of the same name.
func (m *trees) join(f, over *inode) {
	delete(m.now, f)
	for _, disk := range m.disks {
		for p, x := range disk {
			if x.f == f {
				x.f = over
			}
			if x.at.in == f {
				x.at.in = over
			}
			disk[p] = x
		}
	}
	var in []*inode
	for g := range m.now {
		if g.in == f {
			in = append(in, g)
		}
	}
	for _, g := range in {
		m.settle(g, inode{over, g.name})
	}
	m.heirs[f] = over // only now: until then what is in f is not in the other
}

// name draws one for something new in a directory: one of a few, if it is free on the author's
// disk and nobody has renamed what had it.
func (m *trees) name(d *dice, disk map[string]placed, in string, step int) string {
	name := oneOf(d, "name", fmt.Sprint("n", step), "k", "l")
	if _, has := disk[strings.TrimPrefix(in+"/"+name, "/")]; has {
		return fmt.Sprint("n", step)
	}
	if f := (inode{disk[in].f, name}); m.left(m.path(&f), f) {
		return fmt.Sprint("n", step)
	}
	return name
}

// left reports whether what was at p, which is f, has gone on under another name.
func (m *trees) left(p string, f inode) bool {
	for i, disk := range m.disks[1:] {
		for q, was := range m.disks[i] {
			if q != p && was.at != f {
				continue
			}
			for now, x := range disk {
				if x.f == was.f && (now != q && q == p || x.at != was.at) {
					return true
				}
			}
		}
	}
	return false
}
