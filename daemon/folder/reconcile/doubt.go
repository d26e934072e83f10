package reconcile

import (
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A directory that takes the path of another also takes its ID. That gives the right tree, but a login or link for
// the old directory would show the new one. The planner therefore marks such a change as Doubtful. It does so for
// every directory, because a machine that is offline does not know which ones are shared.

// doubt sets at.doubtful and at.new.Unchecked. st is the stat of the site's path.
func (p *localPlanner) doubt(at *site, st vfs.Stat) {
	if st.Kind != vfs.Dir || at.wait != 0 {
		return
	}
	if p.ReceiveOnly { // Nothing is proposed, so the question must last until the mode changes.
		if !at.old.Exists() || p.mayBeAnother(at, st) {
			at.new.Unchecked = true
		}
		return
	}
	at.new.Unchecked = false
	if p.Guest { // A guest cannot suspend the owner's shares.
		return
	}
	switch {
	case !at.old.Exists() && !at.silent:
		// Another machine may commit a directory of this name first, and the rules would merge the two.
		at.doubtful = true
	case at.old.Exists() && p.mayBeAnother(at, st):
		// A copy, as on a new disk, is as good as the original. Without files, only its time shows that it is one.
		switch p.compareContents(at.path, at.new.ID) {
		case hasNews:
			at.doubtful = true
		case hasNoFiles:
			at.doubtful = !isCopiedTime(st.MTime, at.old.Stat.MTime)
		case hasKnownFiles:
		}
		at.new.Stat.CTime = st.CTime // This settles the question for later plans.
	case !at.old.Exists(), at.old.Unchecked: // It has adopted the ID, now or earlier.
		at.doubtful = p.compareContents(at.path, at.new.ID) == hasNews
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

// contents says how all that is below a path compares with what is known of a directory. The greatest value of
// its parts is that of the whole.
type contents uint8

const (
	hasNoFiles    contents = iota // there are at most known directories
	hasKnownFiles                 // there are files, and all of them are known
	hasNews                       // syncing it would add or change something
)

type comparedDir struct {
	path id.Path
	dir  entry.ID
}

// compareContents compares all that is below path with what is known of the directory dir.
func (p *localPlanner) compareContents(path id.Path, dir entry.ID) contents {
	key := comparedDir{path, dir}
	if result, ok := p.compared[key]; ok {
		return result
	}
	stats, ok := p.local.List(path)
	if !ok {
		return hasNews
	}
	result := hasNoFiles
	for name, st := range stats {
		result = max(result, p.compareChild(path.Join(name), entry.Location{Parent: dir, Name: name}, st))
		if result == hasNews {
			break
		}
	}
	p.compared[key] = result
	return result
}

// compareChild compares one entry of a directory with its record and with the head. The head counts because
// a file is installed before it is recorded.
func (p *localPlanner) compareChild(path id.Path, l entry.Location, st vfs.Stat) contents {
	if st.Kind != vfs.File && st.Kind != vfs.Dir { // No share shows it.
		return hasNoFiles
	}
	record := p.Synced.At(l)
	hasRecord := record.Stat.Kind == st.Kind
	var head entry.Version
	if e, ok := p.Remote.Child(l); ok {
		head = p.Remote.Head(e)
	}
	isInHead := head.Kind == KindOf(st)
	isFile := st.Kind == vfs.File
	switch {
	case hasRecord && !isFile:
		return p.compareContents(path, record.ID)
	case hasRecord && st.Size == record.Stat.Size && isCopiedTime(st.MTime, record.Stat.MTime):
		return hasKnownFiles
	case isInHead && isFile && st.Size == head.Size && isCopiedTime(st.MTime, head.ModTime):
		return hasKnownFiles
	case !hasRecord && !p.maySync(path):
		return hasNoFiles
	case isInHead && !isFile:
		return p.compareContents(path, head.ID)
	}
	return hasNews
}

// isCopiedTime reports whether t is the original time, perhaps cut to microseconds or seconds, as many copies are.
func isCopiedTime(t, original entry.Time) bool {
	fractionFits := t.Nanos == 0 || t.Nanos/1000 == original.Nanos/1000
	return t.Seconds == original.Seconds && fractionFits
}

// maySync reports whether a path that has no record can get one, now or later. Files that this machine has not
// selected count, because a directory is judged only once, and would not be judged again when they start to sync.
func (p *localPlanner) maySync(path id.Path) bool {
	kind := p.local.Stat(path).Kind
	if kind == vfs.Absent {
		return false
	}
	if ruleFile, ok := p.local.IgnoredBy(path); ok {
		return ruleFile != "" && p.rulesWillChange(path.Dir(), ruleFile.Base())
	}
	if kind != vfs.Dir {
		return true
	}
	// A directory that has only ignored entries does not sync.
	children, ok := p.local.List(path)
	for name := range children {
		if p.maySync(path.Join(name)) {
			return true
		}
	}
	return !ok || len(children) == 0
}

// rulesWillChange reports whether the head is about to create, replace or delete an ignore file that applies in dir.
// name is that of all ignore files.
func (p *localPlanner) rulesWillChange(dir id.Path, name string) bool {
	willChange, isKnown := p.changingRules[dir]
	if !isKnown {
		changesAbove := dir != "" && p.rulesWillChange(dir.Dir(), name)
		willChange = changesAbove || p.isBehindHead(dir.Join(name))
		p.changingRules[dir] = willChange
	}
	return willChange
}

// isBehindHead reports whether syncing will create, replace or delete the file at path on this machine.
func (p *localPlanner) isBehindHead(path id.Path) bool {
	parent := entry.Root
	for name := range strings.SplitSeq(string(path.Dir()), "/") {
		if name == "" { // The file is at the top.
			break
		}
		child, ok := p.Remote.Child(entry.Location{Parent: parent, Name: name})
		if !ok {
			return false
		}
		parent = child
	}
	location := entry.Location{Parent: parent, Name: path.Base()}
	record := p.Synced.At(location)
	file, isInHead := p.Remote.Child(location)
	if !isInHead {
		// The head also lacks a file that this machine has made and not committed yet, but has never heard of that.
		return record.Exists() && p.Remote.Head(record.ID).Exists()
	}
	have := record.Content
	if onDisk, _, isRead := p.local.Content(path); isRead {
		have = onDisk
	}
	return have != p.Remote.Head(file).Content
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
