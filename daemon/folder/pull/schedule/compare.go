package schedule

import (
	"cmp"
	"iter"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/folder/merge/gitrepo"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/outbox"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/watcher/ignore"
)

// A stage orders the items of one scope: an item waits until the earlier stages are empty. The zero
// stage is unordered.
type stage struct {
	scope id.Path
	rank  uint8
}

var ignoreFiles, forgottenEntries = stage{ignore.Name, 0}, stage{ignore.Name, 1}

// The ranks of the stages in a Git repository. Nothing arrives before what it refers to, and nothing
// leaves before what replaces it.
const (
	gitPacks        uint8 = iota
	gitLooseObjects       // with their directories, which may replace those of packed objects
	gitNewFiles
	gitEdits
	gitDeletedFiles
	gitDeletedObjects // and all deleted directories
)

// stageOf returns the stage of the entry at p. A forgotten entry follows all ignore files, because
// it would be new again without its rule.
func stageOf(p id.Path, want entry.Version, isNew bool) stage {
	repository, isObject := gitrepo.Classify(p)
	switch {
	case want.State == entry.Forgotten:
		return forgottenEntries
	case p.Base() == ignore.Name && want.IsLive():
		return ignoreFiles
	case repository == "" || want.State == entry.Redirected:
		return stage{}
	case !want.IsLive() && isObject, !want.IsLive() && want.Kind == entry.Dir:
		return stage{repository, gitDeletedObjects}
	case !want.IsLive():
		return stage{repository, gitDeletedFiles}
	case isObject && p.Dir().Base() == "pack":
		return stage{repository, gitPacks}
	case isObject || isLooseObjectDir(p):
		return stage{repository, gitLooseObjects}
	case want.Kind == entry.Dir:
		return stage{}
	case isNew:
		return stage{repository, gitNewFiles}
	}
	return stage{repository, gitEdits}
}

// isLooseObjectDir reports whether p, which is in a Git directory, has a name like "objects/1f".
func isLooseObjectDir(p id.Path) bool { return p.Dir().Base() == "objects" && len(p.Base()) == 2 }

// Repositories yields the Git directories that differ from the head, some more than once.
func (q *Queue) Repositories(yield func(id.Path) bool) {
	for s := range q.stages {
		if s.scope != ignore.Name && !yield(s.scope) {
			return
		}
	}
}

// HoldRepositories lets only objects and directories into the given Git directories, and releases all others.
// A reason that is not nil explains the entries that wait.
func (q *Queue) HoldRepositories(dirs map[id.Path]*reason.Reason) {
	for dir := range q.heldRepositories {
		_, held := dirs[dir]
		for rank := gitNewFiles; rank <= gitDeletedObjects && !held; rank++ {
			for it := range q.stages[stage{dir, rank}] {
				q.wake(it.id)
			}
		}
	}
	q.heldRepositories = dirs
}

func (q *Queue) awaitsRepair(it *item) bool {
	_, held := q.heldRepositories[it.stage.scope]
	return held && it.stage.rank >= gitNewFiles
}

// Recheck compares entries with the head at the next Update.
func (q *Queue) Recheck(ids ...entry.ID) { q.recheck = append(q.recheck, ids...) }

// RecheckAhead is like Recheck for an entry that has changed in a remote tree that is ahead of the head.
// No committed revision waits for it.
func (q *Queue) RecheckAhead(e entry.ID) { q.ahead = append(q.ahead, e) }

// HasUndecided reports whether an entry waits for a queued change.
func (q *Queue) HasUndecided() bool {
	for _, it := range q.stuck {
		if it.wait.Reason == reconcile.Undecided {
			return true
		}
	}
	return false
}

// RecheckAll compares all entries with the head at the next Update.
func (q *Queue) RecheckAll() { q.recheckAll = true }

// StartAt skips the first comparison, because the synced tree is known to match a revision.
func (q *Queue) StartAt(head id.Revision) {
	q.head = head
	q.recheckAll = false
}

// Changed tells the queue that the user has changed an entry, which may end a wait.
func (q *Queue) Changed(e entry.ID) { q.wake(e) }

// ResumeReserved plans the entries in reserved subtrees again.
func (q *Queue) ResumeReserved() {
	for _, it := range q.stuck {
		if it.wait.Reason == reconcile.Reserved {
			q.resume(it)
		}
	}
}

// HasCompared reports whether the queue has all differences up to a revision.
func (q *Queue) HasCompared(revision id.Revision) bool {
	if q.head < revision || q.recheckAll || len(q.recheck) > 0 {
		return false
	}
	since, hasBacklog := q.backlog.oldest()
	return !hasBacklog || since > revision
}

// Head returns the revision of the last Update.
func (q *Queue) Head() id.Revision { return q.head }

// Update adds the entries that differ from the revision head. changed yields those with versions
// after q.Head, and decided has the changes that have left the outbox. It calls arrived for each.
func (q *Queue) Update(s reconcile.State, head id.Revision, changed iter.Seq2[id.Revision, entry.ID], decided []outbox.Change, arrived func(id.Path)) {
	c := newComparer(q, s)
	c.since = min(q.head+1, head)
	c.arrived = arrived
	if q.recheckAll {
		for e := range q.items {
			c.compare(e)
		}
		c.compareTree(entry.Root)
	}
	newest := make(map[entry.ID]int, len(decided))
	moved := map[entry.ID]bool{} // only needed with a filter
	for i, own := range decided {
		newest[own.ID] = i
		if s.Includes != nil && own.Relocates {
			moved[own.ID] = true
		}
	}
	for i, own := range decided { // The stores read ascending IDs much faster than descending ones.
		switch {
		case newest[own.ID] != i || c.done[own.ID]:
		case s.Includes == nil && own.Became(s.Remote.Head(own.ID)):
			c.done[own.ID] = true
			q.wake(own.ID)
		case s.Includes != nil && !moved[own.ID]:
			c.compareChanged(own.ID)
		default:
			c.compare(own.ID)
			c.done[own.ID] = true
		}
	}
	if head > q.head && !q.recheckAll {
		var last id.Revision
		for revision, e := range changed {
			if last != 0 && revision != last { // An edit must not be mistaken for part of an import.
				c.assignLanes()
			}
			last = revision
			c.compareChanged(e)
		}
	}
	for _, e := range q.recheck {
		delete(c.done, e)
		c.compare(e)
	}
	c.assignLanes()
	q.head = head
	q.recheck = nil
	q.recheckAll = false
	q.compareAhead(s, arrived)
}

// compareAhead adds the entries of RecheckAhead that differ from the remote tree.
func (q *Queue) compareAhead(s reconcile.State, arrived func(id.Path)) {
	if len(q.ahead) == 0 {
		return
	}
	c := newComparer(q, s)
	c.since = q.head + 1
	c.arrived = arrived
	for _, e := range q.ahead {
		c.compareChanged(e)
		c.done[e] = true
	}
	c.assignLanes()
	q.ahead = nil
}

// assignLanes queues the entries that have been found since the last call.
func (c *comparer) assignLanes() {
	q := c.queue
	isExpress := c.found+c.express <= expressEntries
	for _, d := range c.undecided {
		if isExpress {
			c.add(c.Synced.Get(d.id), c.head(d.id))
		} else {
			q.backlog.push(c.since, d)
		}
	}
	var exceptions []entry.ID
	if !isExpress && c.express < expressEntries {
		exceptions = c.census.exceptions()
	}
	for _, e := range exceptions {
		if q.items[e] == nil { // It is in the backlog.
			c.add(c.Synced.Get(e), c.head(e))
		}
	}
	for _, it := range c.added {
		mayBeEdit := isExpress || slices.Contains(exceptions, it.id)
		if mayBeEdit && !q.isImported(it) {
			it.lane = Express
			c.express++
		}
		q.lanes[it.lane] = append(q.lanes[it.lane], it)
	}
	c.added = nil
	c.undecided = nil
	c.found = 0
	clear(c.census)
}

// comparer finds the entries that differ between the synced tree and the head.
type comparer struct {
	reconcile.State
	queue                    *Queue
	syncedPaths, remotePaths reconcile.Paths
	since                    id.Revision
	arrived                  func(id.Path)
	// done has entries that need no further comparison. Most files are left out, to save memory.
	done  map[entry.ID]bool
	added []*item // not in a lane yet
	// found counts the differing entries that had no item. undecided has the earliest of those that are
	// bound for the backlog, until it is clear that there are too many for the Express lane.
	found     int
	undecided []deferred
	census    census
	// express counts the items that have been given the Express lane.
	express int
}

func newComparer(q *Queue, s reconcile.State) *comparer {
	return &comparer{
		State: s, queue: q, since: q.head, done: map[entry.ID]bool{}, census: census{},
		syncedPaths: reconcile.SyncedPaths(s.Synced), remotePaths: reconcile.RemotePaths(s.Remote),
	}
}

func (c *comparer) head(e entry.ID) entry.Version {
	v := c.Remote.Head(e)
	v.ID = e
	return v
}

func (c *comparer) compare(e entry.ID) {
	if !c.done[e] {
		c.compareRecord(c.Synced.Get(e), c.head(e))
	}
}

// compareChanged is like compare for an entry that has a new version. It skips the contents of a
// directory that has stayed in its place, because most saves change the time of their directory.
func (c *comparer) compareChanged(e entry.ID) {
	if c.done[e] {
		return
	}
	have, want := c.Synced.Get(e), c.head(e)
	inPlace := have.Exists() && want.IsLive() && have.Location == want.Location
	if inPlace && c.queue.items[e] == nil {
		c.compareEntry(have, want)
	} else {
		c.compareRecord(have, want)
	}
}

func (c *comparer) compareTree(dir entry.ID) {
	synced := map[entry.ID]bool{}
	for have := range c.Synced.Children(dir) {
		synced[have.ID] = true
		if !c.done[have.ID] {
			c.compareRecord(have, c.head(have.ID))
		}
	}
	for e := range c.Remote.Children(dir) {
		if !synced[e] {
			c.compare(e)
		}
	}
}

func (c *comparer) isWanted(v entry.Version) bool {
	return c.Wants(v, c.remotePaths)
}

func (c *comparer) differs(have reconcile.Record, want entry.Version) bool {
	if !c.isWanted(want) {
		return have.Exists()
	}
	return !have.Exists() || have.Entry != want.Entry || have.Version != want.Version || have.OffDisk()
}

// compareEntry compares one entry, but not its descendants.
func (c *comparer) compareEntry(have reconcile.Record, want entry.Version) {
	if !c.queue.leavesOut && want.IsLive() && !c.isWanted(want) {
		c.queue.leavesOut = true
	}
	c.queue.wake(want.ID)
	if c.queue.items[want.ID] != nil {
		c.arrived(c.add(have, want).path())
	} else if c.differs(have, want) {
		c.addOrDefer(have, want)
	}
}

func (c *comparer) compareRecord(have reconcile.Record, want entry.Version) {
	c.compareEntry(have, want)
	// With a filter, moving a directory can include or exclude anything in it.
	descends := c.queue.recheckAll || c.Includes != nil
	if descends && c.mayHaveChildren(have, want) {
		c.done[want.ID] = true
		c.compareTree(want.ID)
	}
}

// mayHaveChildren reports whether an entry is a directory on this node, or is to become one.
func (c *comparer) mayHaveChildren(have reconcile.Record, want entry.Version) bool {
	if have.Kind == entry.Dir {
		return true
	}
	return want.Kind == entry.Dir && c.isWanted(want)
}

// addOrDefer takes a differing entry that has no item. Entries of a stage always get one, because
// others may have to wait for them. So do all entries if there is a filter, because subtrees are then
// compared repeatedly, and the backlog cannot tell which entries it already has.
func (c *comparer) addOrDefer(have reconcile.Record, want entry.Version) {
	p, size := c.pathOf(have, want), downloadSize(have, want)
	c.arrived(p)
	c.found++
	if size > 0 {
		c.census.add(want.ID, p, !have.Exists())
	}
	if !c.queue.isFull() || c.Includes != nil || size >= bulkBytes || stageOf(p, want, !have.Exists()) != (stage{}) {
		c.add(have, want)
	} else {
		c.undecided = append(c.undecided, deferred{want.ID, size})
	}
	if c.found > expressEntries {
		for _, d := range c.undecided {
			c.queue.backlog.push(c.since, d)
		}
		c.undecided = c.undecided[:0]
	}
}

func (c *comparer) pathOf(have reconcile.Record, want entry.Version) id.Path {
	if want.IsLive() || !have.Exists() {
		return c.remotePaths.Of(want.Location)
	}
	return c.syncedPaths.Of(have.Location)
}

func downloadSize(have reconcile.Record, want entry.Version) int64 {
	hasContent := have.Content == want.Content && !have.OffDisk()
	if want.IsLive() && !hasContent {
		return want.Size
	}
	return 0
}

// add creates or updates the item of an entry.
func (c *comparer) add(have reconcile.Record, want entry.Version) *item {
	it := c.queue.items[want.ID]
	if it == nil {
		it = &item{id: want.ID, since: c.since, lane: Normal}
		c.added = append(c.added, it)
	} else {
		c.queue.unindex(it)
		it.since = min(it.since, c.since) // It is lower if the entry was also in the backlog.
	}
	defer c.queue.index(it)
	if it.phase == running {
		it.changedSince = cmp.Or(it.changedSince, c.since)
		return it
	}
	p := c.pathOf(have, want)
	it.setPath(p)
	it.bytes = downloadSize(have, want)
	it.isNew = !have.Exists() || have.OffDisk()
	it.stage = stageOf(p, want, !have.Exists())
	return it
}
