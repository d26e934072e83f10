package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Directories are all alike, so two of an author's can be one in history: he makes one where others have moved his other one
// to. Versions cannot tell that, nor which of the two he has still. Each outcome therefore keeps the names by which its
// proposal put or moved directories, and those that it gave up.

// dirName says that an author has the directory at a path of history, by a name.
type dirName struct {
	by, at id.Path
	// moved: he has moved it to that name, so he has the directories in it too.
	moved bool
	// since is the head after the proposal that says so. It is not stored.
	since id.Revision
	// own: the commit under way says so.
	own bool
}

// dirNames are the names of one proposal, or all that a commit under way knows of.
type dirNames struct {
	has []dirName // oldest first
	// ended: what earlier proposals say of names within these is over.
	ended []id.Path
	// seen: so is all that those say whose outcomes this revision has, which was on his disk; 0 if all are acknowledged.
	seen id.Revision
	// short: the name of a move has made room for newer ones.
	short bool
}

// maxDirNames is how many names count, the newest. For want of an older one an empty directory may go.
const maxDirNames = 256

func (n *dirNames) add(x dirName) {
	if len(n.has) == maxDirNames {
		n.short = n.short || n.has[0].moved && n.has[0].own
		n.has = n.has[1:]
	}
	n.has = append(n.has, x)
}

// end gives up the names within p, and returns them.
func (n *dirNames) end(p id.Path) (were []dirName) {
	n.has = slices.DeleteFunc(n.has, func(x dirName) bool {
		if x.by.Within(p) {
			were = append(were, x)
		}
		return x.by.Within(p)
	})
	return were
}

// stored is what the outcome of the commit keeps.
func (n *dirNames) stored() dirNames {
	return dirNames{slices.DeleteFunc(n.has, func(x dirName) bool { return !x.own }), n.ended, n.seen, n.short}
}

// neverSeen is unheard without what an earlier proposal had on its disk: after a restart an author does not say what he has seen.
func (c *commit) neverSeen() ([]*ownOutcome, error) { return notSeenSince(c.unheard()) }

// notSeenSince leaves out the outcomes that a later one of them had seen.
func notSeenSince(earlier []*ownOutcome, err error) ([]*ownOutcome, error) {
	var seen id.Revision
	for i, o := range slices.Backward(earlier) {
		if seen != 0 && o.head.Revision <= seen {
			return earlier[i+1:], err
		}
		seen = max(seen, o.dirs.seen)
	}
	return earlier, err
}

// ownDirs is outcomeUpTo for who needs only the names of directories: a queue of large commits can have very many conflicts.
func (c *commit) ownDirs(s id.Sequence, room int) (*ownOutcome, error) {
	var o outcome
	if read := c.earlier[s]; read != nil {
		o = read.outcome
	} else if brief, ok, err := (reads{c.t}).briefOutcome(c.node, c.folder, s); ok {
		o = brief
	} else {
		return nil, err
	}
	if weight := o.dirs.weight(); weight <= room {
		return &ownOutcome{outcome: o, weight: weight}, nil
	}
	return nil, nil
}

// readDirNames adds the names of the author's proposals whose outcomes he may not have heard of, each with the place that
// its directory has at the head. It comes before a commit moves or removes a directory.
func (c *commit) readDirNames() error {
	if c.dirNamesRead {
		return nil
	}
	c.dirNamesRead = true
	earlier, err := notSeenSince(c.lookBack(c.ownDirs))
	if err != nil {
		return err
	}
	var all dirNames
	for _, o := range earlier {
		for _, p := range o.dirs.ended {
			all.end(p)
		}
		for _, x := range o.dirs.has {
			x.since = o.head.Revision
			all.add(x)
		}
	}
	for i, x := range all.has {
		end, found, err := c.ended(x.at, x.since)
		if found && err == nil {
			all.has[i].at, _, err = c.movedTo(end)
		}
		if err != nil {
			return err
		}
	}
	for _, x := range c.dirNames.has {
		all.add(x)
	}
	c.dirNames.has = all.has
	return nil
}

// nameDirs notes what a change, which said so, did to the names of its author's directories.
func (c *commit) nameDirs(ch Change, said []ChangeOutcome) error {
	// Who takes a directory away has read the names, or it has stayed: then a deletion or a move says so, and a put is beside it.
	stayed := slices.ContainsFunc(said, func(o ChangeOutcome) bool { return ch.Op != OpPut || o.Kind == Copied })
	if (ch.Op != OpPut || ch.Entry.Kind != Dir) && (c.dirNamesRead || stayed) {
		if err := c.endDirNames(ch); err != nil {
			return err
		}
	}
	if ch.Op == OpDelete || ch.Op == OpPut && ch.Entry.Kind != Dir {
		return nil
	}
	at := ch.Path
	for _, o := range said {
		if o.Proposed == ch.Path {
			at = o.Path
		}
	}
	v, _, err := c.newest(at)
	if v.isDir() {
		x := dirName{by: ch.Path, at: at, moved: ch.Op == OpMove, since: c.rev, own: true}
		c.dirNames.add(x)
		c.called.addDir(x, c.dirNames)
	}
	return err
}

// endDirNames is nameDirs for the name that ch leaves without a directory.
func (c *commit) endDirNames(ch Change) error {
	if err := c.readDirNames(); err != nil {
		return err
	}
	from := ch.Path
	if ch.Op == OpMove {
		from = ch.From
	}
	were := c.dirNames.end(from)
	if slices.ContainsFunc(were, func(x dirName) bool { return !x.own }) {
		c.dirNames.ended = append(c.dirNames.ended, from)
	}
	for _, x := range were {
		if x.by = x.by.Rebase(from, ch.Path); ch.Op == OpMove && x.at != "" && len(x.by) <= id.MaxPath {
			x.since, x.own = c.rev, true
			c.dirNames.add(x)
		}
	}
	return nil
}

// follow is for a directory that this commit has moved. taken is what had to go beside others'.
func (n *dirNames) follow(m redirect, taken redirects) {
	for i, x := range n.has {
		if x.at != "" && x.at.Within(m.From) {
			if to := taken.apply(x.at.Rebase(m.From, m.To)); len(to) <= id.MaxPath {
				n.has[i].at = to
			}
		}
	}
}

// namesOf are the names by which the author has the directory v, each with what says so.
func (c *commit) namesOf(v version) (names []dirName, err error) {
	if err := c.readDirNames(); err != nil {
		return nil, err
	}
	for _, x := range c.dirNames.has {
		if x.moved && x.at != "" && v.Path.Below(x.at) {
			if mine, err := c.authored(v); err != nil {
				return nil, err
			} else if !mine || v.Revision <= x.since { // else he has made it since, by some name
				x.by = v.Path.Rebase(x.at, x.by)
				names = append(names, x)
			}
		} else if x.at == v.Path {
			names = append(names, x)
		}
	}
	return names, nil
}

// gaveName reports whether v is a directory that the author has put or moved to the name which the change under way has for it.
func (c *commit) gaveName(v version) (bool, error) {
	if !v.isDir() {
		return false, nil
	}
	err := c.readDirNames()
	name := c.nameOf(v.Path)
	return slices.ContainsFunc(c.dirNames.has, func(x dirName) bool { return x.at == v.Path && x.by == name }), err
}

// hasElsewhere reports whether the author has the directory v by a name outside of the one of the change under way. brought: his
// disk has got v from history, so one that he had made or that others have moved since has taken that name there.
func (c *commit) hasElsewhere(v version, brought bool) (bool, error) {
	names, err := c.namesOf(v)
	if err != nil {
		return false, err
	}
	mine, err := c.authored(v)
	return slices.ContainsFunc(names, func(x dirName) bool {
		return !x.by.Within(c.naming.To) && !(brought && (mine || v.Revision > x.since))
	}), err
}

// ownDir reports whether the author has made the directory v, by whichever name, or has it by that of the change under way.
func (c *commit) ownDir(v version) (bool, error) {
	if named, err := c.gaveName(v); err != nil || named {
		return named, err
	}
	v.copied = false
	return c.made(v)
}
