package reconcile

import (
	"cmp"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Local is the disk. It need not be a snapshot, but each answer must stay the same during a plan.
type Local interface {
	// Stat returns a path's stat. Its kind is vfs.Other if the path cannot be examined.
	Stat(id.Path) vfs.Stat
	// Content returns the content that belongs to Stat, if the file or symlink has been read.
	Content(id.Path) (entry.Content, Storage, bool)
	// Born returns when a path's inode was created, in Unix nanoseconds, or 0 if that is unknown.
	Born(id.Path) int64
	// List returns the stats of a directory's entries by name, and false if it cannot. Its answer may change.
	List(id.Path) (map[string]vfs.Stat, bool)
	// Ignored reports whether ignore rules would exclude a path if it were new.
	Ignored(id.Path) bool
	// IgnoredBy reports whether a rule on disk ignores a path, and returns the synced file that has the rule, if any.
	// Unlike Ignored, it is false for a path that is left out only because the machine has not selected it, or because
	// an ignore file is missing or unreadable.
	IgnoredBy(id.Path) (ruleFile id.Path, ok bool)
}

// LocalPlan is the result of PlanLocal. Its changes and updates must be stored atomically.
type LocalPlan struct {
	Changes []entry.Change
	Updates []Update
	// Waiting has the paths that must be planned again.
	Waiting map[id.Path]Reason
	// Deleted lists the roots of the trees that the plan deletes.
	Deleted []id.Path
}

// PlanLocal compares the given paths and their ancestors with the synced tree. A missing directory
// stands for its whole subtree. The caller must rescan a directory whose location or inode changes.
// If holdDelete returns true for the root of a missing tree, that tree is not deleted.
func PlanLocal(s State, local Local, paths []id.Path, holdDelete func(id.Path) bool) LocalPlan {
	if s.Within != "" || len(s.Reserved) > 0 || s.Withholding.Name != nil {
		// The copy of a withheld entry cannot move in the head, so under another name it is a new file.
		isOffLimits := func(p id.Path, kind entry.Kind) bool {
			return s.isOffLimits(p) || s.Withholding.coversName(p, kind)
		}
		s.Synced = confined{s.Synced, SyncedPaths(s.Synced), isOffLimits}
	}
	if s.Guest {
		s.Capabilities.NoPermissions = true
	}
	p := &localPlanner{
		State: s, local: local, matcher: newMatcher(s.Synced, local, paths),
		byPath: make(map[id.Path]*site, len(paths)), byID: make(map[entry.ID]*site),
		plan: LocalPlan{Waiting: map[id.Path]Reason{}}, compared: map[comparedDir]contents{},
		changingRules: map[id.Path]bool{},
	}
	if s.NewGate != nil {
		p.gate = s.NewGate()
		p.syncedPaths = SyncedPaths(s.Synced)
	}
	if s.Capabilities.NoInodes {
		p.matcher.findMissing(paths)
	}
	// The root has no record. It always counts as an unchanged directory.
	root := Record{Entry: entry.Entry{Kind: entry.Dir}}
	p.byPath[""] = &site{old: root, new: root}
	for _, path := range paths {
		p.examine(path)
	}
	// Only when every path has been examined is it known which occupants have moved. The others are gone.
	for _, at := range p.sites {
		if at.occupant.Exists() && p.byID[at.occupant.ID] == nil {
			p.planRemoval(at, holdDelete)
		}
	}
	// Nothing is emitted before the waits are final, because part of a change could leave an invalid tree.
	p.spreadWaits()
	p.planDirTimes(paths)
	p.plan.Changes = make([]entry.Change, 0, p.size)
	p.plan.Updates = make([]Update, 0, p.size)
	for _, at := range p.sites {
		p.emit(at)
	}
	return p.plan
}

// confined keeps the records that are off limits from being taken for the sources of moves.
type confined struct {
	Synced
	paths       Paths
	isOffLimits func(id.Path, entry.Kind) bool
}

// ByInode implements Synced.
func (c confined) ByInode(ino uint64) Record {
	if r := c.Synced.ByInode(ino); r.Exists() && !c.isOffLimits(c.paths.Of(r.Location), r.Kind) {
		return r
	}
	return Record{}
}

type localPlanner struct {
	State
	local   Local
	matcher *matcher
	sites   []*site // parents first
	byPath  map[id.Path]*site
	byID    map[entry.ID]*site // where each known entry was found
	size    int                // number of changes so far
	plan    LocalPlan
	// gate may be nil. syncedPaths is set if it is not.
	gate        Gate
	syncedPaths Paths
	// compared caches compareContents, so that a tree is not listed again for each of its levels.
	compared map[comparedDir]contents
	// changingRules caches rulesWillChange.
	changingRules map[id.Path]bool
}

// site is a path under examination.
type site struct {
	path   id.Path
	parent *site
	// occupant is the record that has this location. old is the record of what is here now, and
	// new replaces it.
	occupant, old, new Record
	// silent is true if new is recorded without proposing a change.
	silent bool
	// wait, if set, keeps new from being recorded.
	wait Reason
	// doubtful is true if a Doubtful change is proposed, even if the site is silent.
	doubtful bool
	// removal is set if the occupant was not found anywhere.
	removal *removal
}

// removal is the deletion of a tree.
type removal struct {
	records []*Update // children first; pointers, because the list grows long
	// movedOut lists the entries of the tree that were found elsewhere.
	movedOut []*site
	// wait is set if records does not cover the whole tree.
	wait Reason
	// returning has the entries inside the tree that a guest may not delete. They only lose their
	// records, so they are installed again.
	returning map[entry.ID]bool
}

func (s *site) arrives() bool { return s.new.Exists() && s.new.Location != s.old.Location }

// examine returns the site of a path, or nil if the path is not in a synced directory.
func (p *localPlanner) examine(path id.Path) *site {
	if at, ok := p.byPath[path]; ok {
		return at
	}
	// The parent comes first. If it has moved, it still has its ID, so its children keep their locations.
	parent := p.examine(path.Dir())
	st := p.local.Stat(path)
	if parent == nil || parent.new.Kind != entry.Dir || st.Kind == vfs.Other {
		p.byPath[path] = nil
		return nil
	}
	at := &site{path: path, parent: parent}
	p.byPath[path] = at
	p.sites = append(p.sites, at)
	location := entry.Location{Parent: parent.new.ID, Name: path.Base()}
	if parent.old.Exists() { // A new directory has no records in it.
		at.occupant = p.Synced.At(location)
	}
	if p.isOffLimits(path) { // It counts as unchanged.
		at.old = at.occupant
		at.new = at.occupant
		at.occupant = Record{}
		return at
	}
	if st.Kind == vfs.Absent || !p.includes(path, KindOf(st)) {
		// With nothing here, the occupant is removed unless it turns up elsewhere.
		return at
	}
	// Ignore rules keep only new paths out. What already has a record stays in sync.
	if !at.occupant.Exists() && p.local.Ignored(path) && !p.admitsIgnored(at, location, st) {
		return at
	}
	p.identify(at, st)
	p.moveReserved(at)
	p.read(at, location, st)
	p.observe(at, st)
	p.applyPolicy(at)
	p.doubt(at, st)
	return at
}

// admitsIgnored reports whether an ignored path without a record is planned nevertheless. It must be
// the same as the head's entry, so that nothing is revealed, not even as a conflict copy.
func (p *localPlanner) admitsIgnored(at *site, l entry.Location, st vfs.Stat) bool {
	committed := p.committedAt(at, l)
	if committed.Kind != KindOf(st) || p.isPrivate(at.path, committed.Kind, committed.ID) {
		return false
	}
	if committed.Kind == entry.Dir {
		return true
	}
	content, _, ok := p.local.Content(at.path)
	if !ok {
		p.plan.Waiting[at.path] = Unread
		return false
	}
	return content == committed.Content && p.isUnclaimed(committed.ID)
}

// isUnclaimed reports whether an entry of the head has neither a record nor a queued change.
func (p *localPlanner) isUnclaimed(e entry.ID) bool {
	return !p.Synced.Get(e).Exists() && p.Queued(e) == QueuedNothing
}

// moveReserved also reserves the new paths of the reserved subtrees in a moved directory.
func (p *localPlanner) moveReserved(at *site) {
	if len(p.Reserved) == 0 || at.old.Kind != entry.Dir || at.old.ID == at.occupant.ID {
		return
	}
	from := SyncedPaths(p.Synced).Of(at.old.Location)
	for _, root := range p.Reserved {
		if root.Below(from) {
			p.Reserved = append(slices.Clip(p.Reserved), root.Rebase(from, at.path))
		}
	}
}

func (p *localPlanner) committedAt(at *site, l entry.Location) entry.Version {
	if !at.parent.old.Exists() && !at.parent.silent {
		return entry.Version{}
	}
	e, ok := p.Remote.Child(l)
	if !ok {
		return entry.Version{}
	}
	v := p.Remote.Head(e)
	if p.Withholding.Covers(at.path, v.Kind) {
		return entry.Version{}
	}
	return v
}

// identify sets at.old.
func (p *localPlanner) identify(at *site, st vfs.Stat) {
	old, stable := at.occupant, true
	if !p.ReceiveOnly {
		old, stable = p.matcher.match(at.path, st, at.occupant)
	}
	switch {
	case !stable:
		at.wait = Unstable
	case old.Kind == KindOf(st) && p.byID[old.ID] == nil:
		at.old = old
		p.byID[old.ID] = at
		if old.ID != at.occupant.ID && p.matcher.isBeingSaved(old, p.Now) {
			at.wait = Saving
		}
	}
}

// read sets at.new from the disk.
func (p *localPlanner) read(at *site, location entry.Location, st vfs.Stat) {
	next := &at.new
	*next = at.old
	if next.Location != location { // It is new or has moved.
		next.Kind = KindOf(st)
		next.Location = location
		next.RealName = ""
		next.Fsynced = false
		if p.Capabilities.NoInodes {
			next.Stat.Invalidate() // The move is only a guess, so the content must be read.
		}
	}
	if st.Kind != vfs.Dir {
		content, storage, wasRead := p.local.Content(at.path)
		switch {
		case !wasRead && !at.old.Exists():
			at.wait = Unread
			return
		case !wasRead && !st.Same(next.Stat):
			p.plan.Waiting[at.path] = Unread // A move need not wait for the content.
			return
		case !wasRead: // It is unchanged.
		case content != next.Content || next.File == 0:
			next.Content = content
			next.Storage = storage
		default:
			// The content is the same, and the chunk index refers to it by the file number that it has.
			next.Overlay = storage.Overlay
		}
	}
	// Same ignores a directory's times, so a directory that has moved needs its new ctime recorded
	// explicitly.
	if !st.Same(next.Stat) || at.arrives() || next.Stat.MayHaveMoved(st) {
		if st.Kind == vfs.Dir && at.old.Exists() {
			st.MTime = next.Stat.MTime // See planDirTimes.
		}
		// Comparing stats ignores what the filesystem could not store exactly.
		attributes := AttributesOf(st)
		next.Attributes = next.With(attributes.Diff(AttributesOf(next.Stat)), attributes)
		next.Stat = st
		next.Fsynced = false
	}
	// A write to an overlay modifies the file, and merging an overlay into the file does not.
	involvesOverlay := next.HasOverlay() || at.old.HasOverlay()
	if next.Content == at.old.Content && involvesOverlay {
		next.ModTime = at.old.ModTime
	} else if next.HasOverlay() {
		next.ModTime = next.Overlay.MTime
	}
	if !at.old.Exists() {
		p.assignID(at)
	} else {
		next.Attributes = KeepUnstorable(p.Capabilities, next.Entry, at.old.Entry)
	}
}

// observe adds the attributes that a stat does not have, if they may have changed.
func (p *localPlanner) observe(at *site, st vfs.Stat) {
	if p.Observe == nil || at.wait != 0 || at.silent || !st.Same(at.new.Stat) {
		return
	}
	if st.CTime != at.old.Stat.CTime || !st.Same(at.old.Stat) {
		at.new.Stat.CTime = st.CTime
		at.new.Attributes = p.Observe(at.path, at.new, !at.old.Exists())
	}
}

// assignID gives a new entry the ID of an identical one in the head, or else a new ID.
func (p *localPlanner) assignID(at *site) {
	const ownerBits, groupAndOtherBits = 0o700, 0o077
	isPrivate := at.new.Mode&groupAndOtherBits == 0
	switch {
	case p.Capabilities.LocalPermissions && isPrivate && !p.Guest: // It must not become readable on other machines.
		at.new.Mode = guestMode(at.new.Kind) & ownerBits
	case p.Guest, p.Capabilities.LocalPermissions:
		at.new.Mode = guestMode(at.new.Kind)
	}
	v := p.committedAt(at, at.new.Location)
	if v.Kind == at.new.Kind { // A conflict copy of a private file must be private too.
		at.new.Attributes = KeepUnstorable(p.Capabilities, at.new.Entry, v.Entry)
	}
	if v.Kind == at.new.Kind && v.Content == at.new.Content && p.isUnclaimed(v.ID) {
		at.new.ID = v.ID
		at.new.Version = v.Version
		at.silent = true
	} else {
		at.new.ID = p.NewID()
	}
}

// applyPolicy decides whether the difference between at.old and at.new is proposed.
func (p *localPlanner) applyPolicy(at *site) {
	sameAsDisk := func(e entry.Entry) bool { return e.Content == at.new.Content && e.Mode == at.new.Mode }
	switch {
	case at.wait != 0 || at.silent:
	case at.new.shared() == at.old.shared():
		// Only what other nodes never see has changed, such as the stat.
		at.silent = true
	case !p.ReceiveOnly && !p.fits(at.old.Entry, at.new.Entry):
		at.wait = PlanFull
	case !p.ReceiveOnly:
		if at.wait = p.refusal(at); at.wait == 0 {
			p.size += weight(at.old.Entry, at.new.Entry)
		}
	case !at.old.Exists(): // From here on, the node is receive-only.
		at.wait = CreatedLocally
	case sameAsDisk(at.old.Entry) || sameAsDisk(p.Remote.Head(at.old.ID).Entry):
		// The file has only been touched, or already is what the head wants. There is no change to report.
		at.silent = true
	default:
		at.wait = ChangedLocally
	}
}

// weight returns how many changes one with these values counts as, so that Limit also bounds bytes.
func weight(values ...entry.Entry) int {
	const unit = 512
	bytes := 0
	for _, e := range values {
		bytes += len(e.Target) + len(e.User) + len(e.Group) + len(e.Xattrs)
	}
	return 1 + (bytes+unit-1)/unit
}

func (p *localPlanner) fits(values ...entry.Entry) bool { return p.size+weight(values...) <= p.Limit }

// planRemoval plans the deletion of a site's occupant, which was not found anywhere on disk.
func (p *localPlanner) planRemoval(at *site, hold func(id.Path) bool) {
	gone := at.occupant
	// An entry that is off disk is missing without the user having deleted it.
	awaitsReinstall := gone.OffDisk() && !at.new.Exists()
	if awaitsReinstall || at.wait == Unstable {
		return
	}
	at.removal = &removal{}
	// A file that was renamed over another is deleted together with the update of that one.
	target := p.matcher.seen[gone.Stat.Ino]
	switch {
	case p.Withholding.coversName(at.path, gone.Kind): // The gate forbids that, so only the records go.
		p.collectInside(at.removal, at.path, gone)
	case p.ReceiveOnly && p.Remote.Head(gone.ID).IsLive(): // If the head has lost it too, the record can go.
		at.removal.wait = DeletedLocally
	case p.plan.Waiting[target] == Unread && unmodified(gone, p.local.Stat(target)):
		at.removal.wait = Dependency
	case hold(at.path):
		at.removal.wait = DeleteHeld
	case p.matcher.isBeingSaved(gone, p.Now):
		at.removal.wait = Saving
	default:
		if at.removal.wait = p.askGate(Update{Path: at.path, Old: gone}); at.removal.wait == 0 {
			p.collect(at.removal, at.path, gone)
		}
	}
}

// collect adds a tree to a removal, as far as the limit allows.
func (p *localPlanner) collect(rm *removal, path id.Path, r Record) {
	if r.Kind == entry.Dir {
		for child := range p.Synced.Children(r.ID) {
			if found := p.byID[child.ID]; found != nil {
				rm.movedOut = append(rm.movedOut, found)
				continue
			}
			p.collectInside(rm, path.Join(child.Name), child)
			if rm.wait != 0 {
				return
			}
		}
	}
	if !p.fits(r.Entry) {
		rm.wait = PlanFull
		return
	}
	p.size += weight(r.Entry)
	rm.records = append(rm.records, &Update{Path: path, Old: r})
}

// collectInside is like collect for a tree inside the one that is deleted.
func (p *localPlanner) collectInside(rm *removal, path id.Path, r Record) {
	switch why := p.askGate(Update{Path: path, Old: r}); why {
	case 0:
	case Forbidden, Withheld:
		if rm.returning == nil {
			rm.returning = map[entry.ID]bool{}
		}
		rm.returning[r.ID] = true
	default:
		rm.wait = why
		return
	}
	p.collect(rm, path, r)
}

// spreadWaits makes sites wait for their ancestors to arrive, and for their occupants to leave.
// The sites that remain form a valid tree.
func (p *localPlanner) spreadWaits() {
	// One pass is not enough: an occupant can have moved to a later site, whose wait is not known yet.
	for again := true; again; {
		again = false
		for _, at := range p.sites {
			if at.wait == 0 && at.arrives() {
				at.wait = cmp.Or(ancestorWait(at), p.occupantWait(at))
				again = again || at.wait != 0
			}
		}
	}
}

// planDirTimes adds the time of a directory if the plan changes it or its entries anyway, or if a
// program has set the time. Ignored and temporary files therefore cause no commits.
func (p *localPlanner) planDirTimes(paths []id.Path) {
	timeIsDue := map[*site]bool{}
	for _, at := range p.sites {
		proposesChange := at.wait == 0 && at.new != at.old && !at.silent
		proposesRemoval := at.removal != nil && len(at.removal.records) > 0 && !p.ReceiveOnly
		if proposesChange {
			timeIsDue[at.parent] = true
			timeIsDue[p.byID[at.old.Parent]] = true // the directory that it left, if it moved
			timeIsDue[p.byID[at.old.ID]] = true     // the entry itself
		} else if proposesRemoval {
			timeIsDue[at.parent] = true
		}
	}
	for _, path := range paths {
		if at := p.byPath[path]; at != nil && at.old.Kind == entry.Dir && p.userSetTime(at) {
			timeIsDue[at] = true
		}
	}
	for _, at := range p.sites {
		if at.old.Kind != entry.Dir || at.wait != 0 || !timeIsDue[at] || p.isOffLimits(at.path) {
			continue
		}
		switch st := p.local.Stat(at.path); {
		case st.MTime == at.old.Stat.MTime:
		case at.silent && !p.fits(at.old.Entry, at.new.Entry):
			p.plan.Waiting[at.path] = PlanFull
		default:
			if at.silent {
				// The time is the directory's only change, so it has not been counted yet.
				p.size += weight(at.old.Entry, at.new.Entry)
			}
			at.new.ModTime = st.MTime
			at.new.Stat = st
			at.silent = p.ReceiveOnly || at.new.shared() == at.old.shared()
		}
	}
}

// userSetTime reports whether a program has set a directory's time. This node's own operations can look the
// same, so a directory that they may have touched does not count. For those of an earlier run, only the
// times can tell.
func (p *localPlanner) userSetTime(at *site) bool {
	st := p.local.Stat(at.path)
	disturbed := p.Disturbed != nil && p.Disturbed(at.old.ID)
	disturbedBeforeStart := st.CTime < p.Started && st.TimesAreClose()
	return !disturbed && !disturbedBeforeStart && at.old.Stat.TimeWasSet(st)
}

func ancestorWait(at *site) Reason {
	for at = at.parent; at != nil; at = at.parent {
		if at.wait != 0 && at.arrives() {
			return at.wait
		}
	}
	return 0
}

func (p *localPlanner) occupantWait(at *site) Reason {
	if at.removal == nil {
		if found := p.byID[at.occupant.ID]; found != nil {
			return found.wait
		}
		return 0
	}
	wait := at.removal.wait
	for _, found := range at.removal.movedOut {
		wait = cmp.Or(wait, found.wait)
	}
	return wait
}

// emit adds what was decided about a site to the plan.
func (p *localPlanner) emit(at *site) {
	if wait := cmp.Or(at.wait, p.occupantWait(at)); wait != 0 {
		p.plan.Waiting[at.path] = wait
	}
	if at.wait == 0 && at.new != at.old {
		p.add(Update{at.path, at.old, at.new}, at.silent)
		if at.doubtful {
			p.addDoubt(at)
		}
	}
	if at.removal == nil || len(at.removal.records) == 0 {
		return
	}
	p.plan.Deleted = append(p.plan.Deleted, at.path)
	// An entry that has moved out of the tree keeps its old record while the move waits. The directories
	// above that record must stay too. The records are ordered children first, so one pass finds them all.
	notEmpty := map[entry.ID]bool{}
	for _, found := range at.removal.movedOut {
		if found.wait != 0 {
			notEmpty[found.old.Parent] = true
		}
	}
	for _, removed := range at.removal.records {
		if notEmpty[removed.Old.ID] {
			notEmpty[removed.Old.Parent] = true
			continue
		}
		// Dropping the record of an entry that was off disk, or that this node does not sync, must not
		// delete it for everyone.
		mayNotDelete := p.ReceiveOnly || at.removal.returning[removed.Old.ID]
		silent := mayNotDelete || removed.Old.OffDisk() || !p.includes(removed.Path, removed.Old.Kind)
		p.add(*removed, silent)
	}
}

func (p *localPlanner) add(u Update, silent bool) {
	if !silent {
		c := entry.Change{
			ID: cmp.Or(u.New.ID, u.Old.ID), Version: p.NewID(), Base: u.Old.Version,
			Old: u.Old.shared(), New: u.New.shared(), Saved: timeOf(p.Now),
		}
		p.plan.Changes = append(p.plan.Changes, c)
		if u.New.Exists() && !entry.OnlyDirTime(c.Old, c.New) {
			u.New.Version = c.Version
		}
	}
	p.plan.Updates = append(p.plan.Updates, u)
}
