package reconcile

import (
	"cmp"
	"strconv"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// OpKind is a kind of operation on the disk.
type OpKind uint8

// Kinds of operation.
const (
	// Install makes Path match New. Path must have Old.Stat, so it must be absent if that is zero.
	Install OpKind = iota + 1
	// Remove deletes the file or empty directory at Path, which must have Old.Stat.
	Remove
	// Move renames From, which must have the inode of Old, to the unused Path. The file may have been edited.
	Move
	// Untrack drops the record and leaves the file.
	Untrack
)

// Op is an operation and the update that records it. The executor completes New.Stat and New.Storage.
type Op struct {
	Kind OpKind
	Update
	From id.Path
	// Partial is true if the entry must be planned again afterwards.
	Partial bool
}

// ID returns the entry that op changes.
func (op Op) ID() entry.ID { return cmp.Or(op.New.ID, op.Old.ID) }

// Source returns the path that op's entry has beforehand. It differs from Path only for a Move.
func (op Op) Source() id.Path { return cmp.Or(op.From, op.Path) }

// Wait is an entry that must be planned again. If On is set, that is due when On has changed.
type Wait struct {
	ID, On entry.ID
	Reason Reason
}

// Rebind gives a record, and the parent field of its children, the ID that it was redirected to, or that
// of the conflict copy that it has become. Both entries must be planned again.
type Rebind struct{ From, To entry.ID }

// RemotePlan is the result of PlanRemote. An entry that is not mentioned needs nothing.
type RemotePlan struct {
	// Moves and Ops are independent lists, which each run in order once Check has approved them. An
	// entry has at most one operation, which takes precedence over its Wait.
	Moves, Ops []Op
	// Updates, and then Rebinds, apply to the synced tree at once.
	Updates []Update
	Rebinds []Rebind
	// Changes creates the entries that the head does not know, as after a cluster's recovery.
	Changes []entry.Change
	Waiting []Wait
	// DirTimes lists the directories whose time differs from the head. No operation sets that time,
	// because later operations in the directory would change it again.
	DirTimes []entry.ID
}

// TemporaryPrefix starts the name of an entry that has made way in a cycle of moves, or that is
// about to be removed and was nested too deeply for that.
const TemporaryPrefix = ".lockstep-moving-"

// PlanRemote compares the given entries, and those that are in their way, with the head. It leaves
// out entries for which busy is true, such as those with an operation in flight. If Policy.Includes is
// set, the caller must plan the descendants of a directory after it has moved in either tree.
func PlanRemote(s State, ids []entry.ID, busy func(entry.ID) bool) RemotePlan {
	p := &remotePlanner{
		State: s, busy: busy, syncedPaths: SyncedPaths(s.Synced), remotePaths: RemotePaths(s.Remote),
		outcomes: make(map[entry.ID]outcome, len(ids)), dirs: map[entry.ID]Record{},
		moving: map[entry.ID]bool{}, rebound: map[entry.ID]bool{},
	}
	p.plan.Ops = make([]Op, 0, len(ids))
	for _, e := range ids {
		p.visit(e)
	}
	return p.plan
}

type remotePlanner struct {
	State
	busy                     func(entry.ID) bool
	syncedPaths, remotePaths Paths
	outcomes                 map[entry.ID]outcome
	dirs                     map[entry.ID]Record // cache of Synced.Get
	moving, rebound          map[entry.ID]bool
	plan                     RemotePlan
}

// outcome tells the entries that depend on another how far it gets in this plan.
type outcome uint8

const (
	done    outcome = iota // it needs no operation
	planned                // its operation is in Ops, so later ones can rely on it
	waiting                // it needs another plan
	cyclic                 // it waits for an entry that is being visited
)

// visit plans an entry, unless that has been done. Entries visit those that they depend on, so the plan is
// in an order that can be run.
func (p *remotePlanner) visit(e entry.ID) outcome {
	if o, ok := p.outcomes[e]; ok {
		return o
	}
	p.outcomes[e] = cyclic // Whatever reaches e again before it is decided is in a cycle with it.
	o := p.decide(e)
	// Only the callers that are on the stack can be part of the cycle. For later ones, e merely waits.
	p.outcomes[e] = min(o, waiting)
	return o
}

// decide plans the next step that takes an entry from its record towards the head. The order of the cases
// matters: each relies on those before it not applying.
func (p *remotePlanner) decide(entryID entry.ID) outcome {
	switch {
	case p.busy(entryID):
		return waiting
	case len(p.plan.Ops)+len(p.plan.Moves)+len(p.plan.Changes) >= p.Limit:
		return p.wait(entryID, PlanFull)
	}
	have, want, queued := p.Synced.Get(entryID), p.Remote.Head(entryID), p.Queued(entryID)
	wanted := p.belongsOnDisk(have, want)
	misplaced := wanted && have.Exists() && have.Location != want.Location
	// Take the times that no operation sets out of the comparison.
	if wanted && want.Kind == entry.Dir && want.ModTime != have.ModTime {
		p.plan.DirTimes = append(p.plan.DirTimes, entryID)
		want.ModTime = have.ModTime
	} else if want.Kind == entry.Symlink && want.ModTime.IsZero() { // It was not recorded.
		want.ModTime = have.ModTime
	}
	needsMove := misplaced && !have.OffDisk()
	switch {
	case queued == QueuedAll, queued == QueuedUpdate && !needsMove:
		// The head does not have the local change yet, so following it would undo that change. Only a move
		// leaves a queued update intact.
		return p.wait(entryID, Undecided)
	case !have.Exists() && !wanted, !wanted && p.keepsWithheldCopy(have):
		return done
	case have.OffDisk() && !wanted, have.OffDisk() && misplaced, have.OffDisk() && p.inObsoleteDir(have):
		// There is no file to move or remove. If the entry is still wanted, a later plan installs it
		// afresh.
		return p.remove(Untrack, have)
	case want.State == 0:
		// A deletion would have left a tombstone. The head has never heard of the entry, so the file must
		// stay.
		return p.recreate(have)
	}
	if misplaced || !wanted {
		if result, ok := p.keepUnderName(have, want); ok {
			return result
		}
	}
	switch {
	case want.State == entry.Redirected && !p.Synced.Get(want.Redirect).Exists():
		// The entry was merged into an identical one, so the file that is here can serve as that.
		return p.rebind(entryID, want.Redirect)
	case want.State == entry.Forgotten, !wanted && p.leavesAlone(have):
		return p.remove(Untrack, have)
	case wanted && have.Entry == want.Entry && !have.OffDisk():
		p.setVersion(have, want.Version)
		return done
	case p.Receives != nil && !p.Receives(want) && !have.OffDisk():
		return p.wait(entryID, SendOnly)
	case !wanted:
		return p.remove(Remove, have)
	}
	if original, ok := p.undecidedOriginal(want); ok {
		p.plan.Waiting = append(p.plan.Waiting, Wait{ID: entryID, On: original, Reason: Undecided})
		return waiting
	}
	// An entry gets one operation per plan. If its content differs too, that is installed after the move.
	if misplaced {
		return p.move(have, want.Location)
	}
	return p.install(have, want)
}

// leavesAlone reports whether r is at a path that the node does not sync.
func (p *remotePlanner) leavesAlone(r Record) bool {
	return !p.includes(p.syncedPaths.Of(r.Location), r.Kind)
}

// isWithheldCopy reports whether r was installed before its name was withheld.
func (p *remotePlanner) isWithheldCopy(r Record) bool {
	if p.Withholding.Name == nil || !r.Exists() || r.OffDisk() {
		return false
	}
	return p.Withholding.coversName(p.syncedPaths.Of(r.Location), r.Kind)
}

// belongsOnDisk reports whether have is to become want. A withheld copy never does, even if the head gives it
// an ordinary name: it may hold what the user has not sent. It is removed, and the entry is installed afresh.
func (p *remotePlanner) belongsOnDisk(have Record, want entry.Version) bool {
	return p.Wants(want, p.remotePaths) && !p.isWithheldCopy(have)
}

// keepsWithheldCopy reports whether r is a withheld copy, and the head still has it
// there. It gets no updates, but keeps its record. Without one it would look like the user's own change.
func (p *remotePlanner) keepsWithheldCopy(r Record) bool {
	head := p.Remote.Head(r.ID)
	if !p.isWithheldCopy(r) || !head.IsLive() || head.Location != r.Location || p.leavesAlone(r) {
		return false
	}
	// A directory that has to go would wait for r for ever.
	if r.Parent == entry.Root || p.belongsOnDisk(p.dir(r.Parent), p.Remote.Head(r.Parent)) {
		return true
	}
	return p.keepsWithheldCopy(p.dir(r.Parent))
}

// inObsoleteDir reports whether r is below an off-disk directory that will be installed somewhere else.
// That directory's record cannot be dropped before those of its descendants.
func (p *remotePlanner) inObsoleteDir(r Record) bool {
	for dir := p.dir(r.Parent); dir.OffDisk(); dir = p.dir(dir.Parent) {
		if p.Queued(dir.ID) == QueuedNothing && p.Remote.Head(dir.ID).Location != dir.Location {
			return true
		}
	}
	return false
}

func (p *remotePlanner) wait(e entry.ID, why Reason) outcome {
	p.plan.Waiting = append(p.plan.Waiting, Wait{ID: e, Reason: why})
	return waiting
}

// waitFor makes e wait for another entry, whose outcome is o.
func (p *remotePlanner) waitFor(e, on entry.ID, o outcome) outcome {
	p.plan.Waiting = append(p.plan.Waiting, Wait{ID: e, On: on, Reason: Dependency})
	return max(o, waiting)
}

func (p *remotePlanner) dir(e entry.ID) Record {
	r, ok := p.dirs[e]
	if !ok {
		r = p.Synced.Get(e)
		p.dirs[e] = r
	}
	return r
}

func (p *remotePlanner) setVersion(have Record, version entry.VersionID) {
	if next := have; next.Version != version {
		next.Version = version
		p.plan.Updates = append(p.plan.Updates, Update{p.syncedPaths.Of(have.Location), have, next})
	}
}

func (p *remotePlanner) recreate(have Record) outcome {
	switch {
	case p.ReceiveOnly, p.Guest: // A guest's new entries must pass its Gate.
		return p.remove(Untrack, have)
	case have.Parent != entry.Root && p.Remote.Head(have.Parent).State == 0:
		return p.waitFor(have.ID, have.Parent, p.visit(have.Parent))
	}
	c := entry.Change{ID: have.ID, Version: p.NewID(), New: have.shared(), Saved: timeOf(p.Now)}
	p.plan.Changes = append(p.plan.Changes, c)
	p.setVersion(have, c.Version)
	return p.wait(have.ID, Undecided)
}

func (p *remotePlanner) rebind(from, to entry.ID) outcome {
	if p.rebound[to] || p.Queued(to) != QueuedNothing {
		return p.waitFor(from, to, waiting)
	}
	p.rebound[to] = true
	p.plan.Rebinds = append(p.plan.Rebinds, Rebind{from, to})
	return waiting
}

func (p *remotePlanner) remove(kind OpKind, have Record) outcome {
	if kind == Remove && p.hasUnreachableChild(have) {
		return p.moveUp(have)
	}
	if have.Kind == entry.Dir {
		for child := range p.Synced.Children(have.ID) {
			if o := p.visit(child.ID); o != planned {
				return p.waitFor(have.ID, child.ID, o)
			}
		}
	}
	mayReturn := have.OffDisk() || p.isWithheldCopy(have)
	return p.add(Op{Kind: kind, Update: Update{Path: p.syncedPaths.Of(have.Location), Old: have}, Partial: mayReturn})
}

// hasUnreachableChild reports whether dir is a directory with a valid path, and has a child whose path is too long
// for any operation. That is the result of moving a directory above it.
func (p *remotePlanner) hasUnreachableChild(dir Record) bool {
	if dir.Kind != entry.Dir {
		return false
	}
	room := id.MaxPath - len(p.syncedPaths.Of(dir.Location))
	if room < 0 || room > id.MaxComponent {
		return false
	}
	for child := range p.Synced.Children(dir.ID) {
		if len("/")+len(child.Name) > room {
			return true
		}
	}
	return false
}

// moveUp shortens the paths in a directory that is to be removed, so that a later plan can empty it. The directory
// stays below as many of its ancestors as it can, because they decide whether it is synced or ignored.
func (p *remotePlanner) moveUp(have Record) outcome {
	beside := have
	for len(p.syncedPaths.Of(beside.Location)) > id.MaxPath/2 {
		beside.Parent = p.dir(beside.Parent).Parent
	}
	return p.rename(have, p.temporaryLocation(beside), have.shared().Name)
}

func (p *remotePlanner) install(have Record, want entry.Version) outcome {
	if on, o := p.makeRoom(want.ID, want.Location); o > planned {
		return p.waitFor(want.ID, on, o)
	}
	next := Record{ID: want.ID, Version: want.Version, Entry: want.Entry}
	op := Op{Kind: Install, Update: Update{p.syncedPaths.Of(want.Location), have, next}}
	// A mode that locks the owner out of a directory is set after its contents have arrived.
	if want.Kind == entry.Dir && want.Mode&0o100 == 0 {
		if !have.Exists() || have.OffDisk() {
			op.New.Mode = want.Mode | 0o700
			op.Partial = true
		} else if on, found := p.unfinishedBelow(want.ID); found {
			return p.waitFor(want.ID, on, waiting)
		}
	}
	if want.Kind == entry.Dir {
		p.syncedPaths.dirs[want.ID] = op.Path
	}
	return p.add(op)
}

func (p *remotePlanner) unfinishedBelow(dir entry.ID) (entry.ID, bool) {
	for child := range p.Remote.Children(dir) {
		if p.visit(child) != done {
			return child, true
		}
		if on, found := p.unfinishedBelow(child); found {
			return on, true
		}
	}
	return entry.ID{}, false
}

func (p *remotePlanner) move(have Record, to entry.Location) outcome {
	// Moves and Ops are independent lists, so a move cannot rely on an operation that is only planned.
	if blocker, result := p.makeRoom(have.ID, to); result != done {
		return p.waitFor(have.ID, blocker, result)
	}
	// If the destination is inside the directory, something in between must move out first.
	var misplaced entry.ID
	for at := to.Parent; at != entry.Root && have.Kind == entry.Dir; at = p.dir(at).Parent {
		if at == have.ID {
			return p.waitFor(have.ID, misplaced, p.visit(misplaced))
		}
		if misplaced == entry.Root && p.Remote.Head(at).Parent != p.dir(at).Parent {
			misplaced = at
		}
	}
	return p.rename(have, to, "")
}

// makeRoom plans what must happen before an entry can be at a location: the parent must be on disk, and the
// name must be free. It returns the entry that takes longest.
func (p *remotePlanner) makeRoom(entryID entry.ID, location entry.Location) (blocker entry.ID, result outcome) {
	parent := p.dir(location.Parent)
	if p.isWithheldCopy(parent) {
		// The head has renamed it, but whatever is put there now gets the withheld path.
		return location.Parent, max(p.visit(location.Parent), waiting)
	}
	parentOnDisk := parent.Exists() && !parent.OffDisk()
	if location.Parent != entry.Root && !parentOnDisk {
		blocker = location.Parent
		if result = p.visit(blocker); result != planned {
			return blocker, max(result, waiting)
		}
		if !parent.Exists() {
			return blocker, result // A new directory has no occupants.
		}
	}
	occupant := p.Synced.At(location)
	if !occupant.Exists() || occupant.ID == entryID {
		return blocker, result
	}
	if result = p.visit(occupant.ID); result == planned {
		return occupant.ID, planned
	}
	// Every cycle has an entry that waits for a name, so freeing the name breaks it.
	if result == cyclic && !p.moving[occupant.ID] {
		// The paths of this plan are those from before its moves, so none is valid below a moving
		// directory.
		if dir, ok := p.movingAncestor(location); ok {
			return dir, waiting
		}
		p.rename(occupant, p.temporaryLocation(occupant), occupant.shared().Name)
	}
	return occupant.ID, waiting
}

// temporaryLocation returns a free name beside have. After a race, an earlier one can belong to another file.
func (p *remotePlanner) temporaryLocation(have Record) entry.Location {
	name := TemporaryPrefix + have.ID.String()
	l := entry.Location{Parent: have.Parent, Name: name}
	for n := 2; p.Synced.At(l).Exists(); n++ {
		l.Name = name + "-" + strconv.Itoa(n)
	}
	return l
}

func (p *remotePlanner) rename(have Record, to entry.Location, realName string) outcome {
	next := have
	next.Location = to
	next.RealName = realName
	return p.add(Op{Kind: Move, From: p.syncedPaths.Of(have.Location), Update: Update{p.syncedPaths.Of(to), have, next}, Partial: true})
}

// movingAncestor returns a directory above one of the locations that this plan moves.
func (p *remotePlanner) movingAncestor(locations ...entry.Location) (entry.ID, bool) {
	for _, l := range locations {
		for at := l.Parent; at != entry.Root && len(p.moving) > 0; at = p.dir(at).Parent {
			if p.moving[at] {
				return at, true
			}
		}
	}
	return entry.Root, false
}

// add appends op, unless one of its paths is reserved or is changed by an earlier move.
func (p *remotePlanner) add(op Op) outcome {
	movesReserved := op.Kind == Move && p.Reserved.Overlaps(op.From)
	if p.Reserved.Contains(op.Path) || movesReserved {
		return p.wait(op.ID(), Reserved)
	}
	if dir, ok := p.movingAncestor(op.Old.Location, op.New.Location); ok {
		return p.waitFor(op.ID(), dir, waiting)
	}
	if op.Kind == Move {
		p.moving[op.ID()] = true
		p.plan.Moves = append(p.plan.Moves, op)
		return waiting
	}
	p.plan.Ops = append(p.plan.Ops, op)
	return planned
}
