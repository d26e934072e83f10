package reconcile

import (
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A directory that takes the path of another also takes its ID. That gives the right tree, but a login or link for
// the old directory would show the new one. The planner therefore marks such a change as Doubtful. It does so for
// every directory, because a machine that is offline does not know which ones are shared.

// doubt sets at.doubtful. st is the stat of the site's path.
func (p *localPlanner) doubt(at *site, st vfs.Stat) {
	if st.Kind != vfs.Dir || at.wait != 0 || p.ReceiveOnly || p.Doubts == nil || !p.Doubts() {
		return
	}
	switch {
	case !at.old.Exists() && !at.silent:
		// Another machine may commit a directory of this name first, and the rules would merge the two.
		at.doubtful = true
	case !at.old.Exists(): // It has adopted the ID of the head's directory.
		_, hasNews := p.compareContents(at.path, at.new.ID, p.committedChild)
		at.doubtful = hasNews
	case p.mayBeAnother(at, st):
		// A copy, as on a new disk, is as good as the original. Without files, only its time shows that it is one.
		hasFiles, hasNews := p.compareContents(at.path, at.old.ID, p.syncedChild)
		hasSameTime := isCopiedTime(st.MTime, at.old.Stat.MTime)
		isCopy := hasFiles || hasSameTime
		at.doubtful = hasNews || !isCopy
		at.new.Stat.CTime = st.CTime // This settles the question for later plans.
	}
	if !at.doubtful || !at.silent {
		return
	}
	if p.fits(at.new.Entry, at.new.Entry) {
		p.size += weight(at.new.Entry, at.new.Entry)
	} else {
		at.wait = PlanFull
	}
}

// mayBeAnother reports whether the directory at a site may not be the one that at.old was recorded from.
func (p *localPlanner) mayBeAnother(at *site, st vfs.Stat) bool {
	switch {
	case st.Ino != at.old.Stat.Ino:
		return true
	case st.Ino == 0 && at.arrives(): // Without inode numbers, a move is only a guess.
		return true
	case st.CTime == at.old.Stat.CTime:
		return false
	case st.Ino == 0:
		return p.hasLostAllChildren(at)
	}
	reused, _ := p.matcher.reused(at.old, at.path)
	return reused
}

// hasLostAllChildren reports whether a directory had entries, and none of the first ones is left.
func (p *localPlanner) hasLostAllChildren(at *site) bool {
	count := 0
	for child := range p.Synced.Children(at.old.ID) {
		if p.local.Stat(at.path.Join(child.Name)).Kind != vfs.Absent {
			return false
		}
		count++
		if count == maxEvidence {
			break
		}
	}
	return count > 0
}

// childFinder returns the entry at a location with the stat that it should have, or zero values.
type childFinder func(entry.Location) (entry.ID, vfs.Stat)

func (p *localPlanner) syncedChild(l entry.Location) (entry.ID, vfs.Stat) {
	r := p.Synced.At(l)
	return r.ID, r.Stat
}

func (p *localPlanner) committedChild(l entry.Location) (entry.ID, vfs.Stat) {
	e, ok := p.Remote.Child(l)
	if !ok {
		return entry.ID{}, vfs.Stat{}
	}
	v := p.Remote.Head(e)
	kinds := map[entry.Kind]vfs.Kind{entry.File: vfs.File, entry.Dir: vfs.Dir, entry.Symlink: vfs.Symlink}
	return e, vfs.Stat{Kind: kinds[v.Kind], Size: v.Size, MTime: v.ModTime}
}

// compareContents compares all that is below path with what is known of the directory dir. hasNews is true if
// syncing it would add or change something. Otherwise hasFiles says whether it has any known file.
func (p *localPlanner) compareContents(path id.Path, dir entry.ID, find childFinder) (hasFiles, hasNews bool) {
	stats, ok := p.local.List(path)
	if !ok {
		return false, true
	}
	for name, st := range stats {
		child := path.Join(name)
		childID, known := find(entry.Location{Parent: dir, Name: name})
		switch {
		case st.Kind != vfs.File && st.Kind != vfs.Dir: // No share shows it.
		case known.Kind != st.Kind:
			if p.wouldSync(child) {
				return false, true
			}
		case st.Kind == vfs.Dir:
			filesBelow, newsBelow := p.compareContents(child, childID, find)
			if newsBelow {
				return false, true
			}
			hasFiles = hasFiles || filesBelow
		case st.Size != known.Size || !isCopiedTime(st.MTime, known.MTime):
			return false, true
		default:
			hasFiles = true
		}
	}
	return hasFiles, false
}

// isCopiedTime reports whether t is the original time, perhaps cut to microseconds or seconds, as many copies are.
func isCopiedTime(t, original entry.Time) bool {
	fractionFits := t.Nanos == 0 || t.Nanos/1000 == original.Nanos/1000
	return t.Seconds == original.Seconds && fractionFits
}

// wouldSync reports whether a path that has no record would get one.
func (p *localPlanner) wouldSync(path id.Path) bool {
	st := p.local.Stat(path)
	return st.Kind != vfs.Absent && p.includes(path, KindOf(st)) && !p.local.Ignored(path)
}

// addDoubt marks the change that has just been added for a site. For a silent site, it adds one without an effect.
func (p *localPlanner) addDoubt(at *site) {
	if at.silent {
		value := at.new.shared()
		p.plan.Changes = append(p.plan.Changes, entry.Change{
			ID: at.new.ID, Version: p.NewID(), Base: at.new.Version, Old: value, New: value, Saved: timeOf(p.Now),
		})
	}
	p.plan.Changes[len(p.plan.Changes)-1].Doubtful = true
}
