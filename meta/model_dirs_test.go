package meta

import "slices"

// modelDir says that a node has, by a name, the directory that was at a path after a revision.
type modelDir struct {
	node     int
	name, at string
	since    int
}

// nameDir notes what a node has by a name after a change that went to at: the directory there, or none any more.
func (m *model) nameDir(node int, name, at string, dir bool) {
	if !dir {
		m.dirs = slices.DeleteFunc(m.dirs, func(d modelDir) bool { return d.node == node && d.name == name })
	} else if v, _ := m.newest(at); v.e.Kind == Dir {
		m.dirs = append(m.dirs, modelDir{node, name, at, m.rev})
	}
}

// sees ends the names of what a node has got from history: who takes a directory away has all of his base (world.commit).
func (m *model) sees(node int, p string, b Base) {
	if m.at(p, int(b.Revision)).e.Kind == Dir {
		m.dirs = slices.DeleteFunc(m.dirs, func(d modelDir) bool { return d.node == node && d.since <= int(b.Revision) })
	}
}

// forgets reports whether a change takes the name of a directory that its node has elsewhere, and is not built on that. No
// daemon proposes such a one.
func (m *model) forgets(node int, ch Change) bool {
	p, _, _, _ := m.resolve(node, string(ch.Path), ch.Base)
	return ch.Entry.Kind != Dir && slices.ContainsFunc(m.dirs, func(d modelDir) bool {
		at := m.place(d)
		return d.node == node && d.name == string(ch.Path) && at != "" && at != p
	})
}

// place is where the directory, or what has taken its place, is now; "" if it has gone.
func (m *model) place(d modelDir) string {
	for _, v := range m.paths[d.at] {
		if v.rev <= d.since || v.e.Kind != Absent {
			continue
		}
		if v.to == "" {
			return ""
		}
		return m.place(modelDir{at: v.to, since: v.rev})
	}
	return d.at
}

// hasElsewhere reports whether a node has the directory at p by another name than ch has for it: it is not his to take away.
// Who names it as history does, from its newest version, has got it from there, and his disk has given it that name.
func (m *model) hasElsewhere(node int, ch Change, p string, base int) bool {
	h, _ := m.newest(p)
	name := string(ch.Path)
	brought := p == name && ch.Base.Own == 0 && h.rev <= base && !m.hasBy(node, p, name)
	return slices.ContainsFunc(m.dirs, func(d modelDir) bool {
		return d.node == node && m.place(d) == p && d.name != name && !(brought && (h.node == node || h.rev > d.since))
	})
}

// hasBy reports whether a node has the directory at p by a name.
func (m *model) hasBy(node int, p, name string) bool {
	return slices.ContainsFunc(m.dirs, func(d modelDir) bool { return d.node == node && m.place(d) == p && d.name == name })
}
