package recovery

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/daemon/folder/vacate"
	"github.com/lockstep-sync/lockstep/daemon/folder/workspace"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/sqlite"
	"github.com/lockstep-sync/lockstep/internal/vfs"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// check compares the disk with the rows after a power loss. An entry is at risk if its last change
// had not been fsynced. For such an entry, the first matching rule applies:
//
//	It was written after its row.     The user changed it, so the row stays.
//	It is a database with a log.      SQLite recovers it, so the row stays.
//	It is in an earlier state.        The row goes back to that state, even if it was deleted.
//	It has any other content.         The file goes to vfs.TornDir, and the row is marked as lost.
//	It is intact under a new name.    The user renamed it, so the row stays.
//	It is missing.                    The row is marked as lost.
//
// What the daemon never read has no state to compare with. Such a file is held if it looks torn; see marks.
type check struct {
	ws   *workspace.Workspace
	fs   vfs.FS
	rows *local.Tree
	// powerReturned is when the system started, or zero. What was written since then is not damaged.
	powerReturned time.Time
	// states has the recorded states of each entry at risk, newest first. byInode and byLocation index them.
	states     map[entry.ID][]local.Row
	byInode    map[uint64][]local.Row
	byLocation map[entry.Location][]local.Row
	latest     int64 // the newest ctime in states
	// lastSeen is the newest ctime in any row, so the power was still on then.
	lastSeen int64

	pending [matchLevels][]sighting
	// found has the corrected rows of the directories, and of the files at risk, that are on disk.
	found map[entry.ID]local.Row
	// replaced has the locations at which the user has put another kind of entry.
	replaced map[entry.Location]bool
	// renamed has the files at risk that the user has moved, and that still have their content.
	renamed map[entry.ID]bool
	// undeleted has the entries whose deletion the disk lost, if their rows can return by themselves.
	undeleted map[entry.ID]bool
	// rewound is true if the disk lost a move or any other deletion.
	rewound bool
	held    map[uint64]int64
	// damaged has the inodes whose content is in none of their entry's states.
	damaged map[uint64]bool
	// unknownLinks has the names that belong to no entry, of files that have several.
	unknownLinks []sighting
}

// sighting is a name on disk.
type sighting struct {
	entry.Location
	path id.Path
	stat vfs.Stat
}

// Ways to match a sighting with an entry, best first.
const (
	byBoth = iota
	byInode
	byLocation
	matchLevels
)

// checkDisk adds the corrected rows to b, and sets state.Checked and state.Held. powerReturned is zero
// if it is unknown.
func checkDisk(
	ctx context.Context, ws *workspace.Workspace, state *local.DiskState, b *local.Batch, powerReturned time.Time,
) error {
	f, err := ws.Open()
	if err != nil {
		return err
	}
	defer f.Close()
	c := &check{
		ws: ws, fs: f, powerReturned: powerReturned, rows: ws.Local.Tree(ws.ID), states: map[entry.ID][]local.Row{},
		byInode: map[uint64][]local.Row{}, byLocation: map[entry.Location][]local.Row{},
		found: map[entry.ID]local.Row{}, replaced: map[entry.Location]bool{}, held: map[uint64]int64{},
		renamed: map[entry.ID]bool{}, undeleted: map[entry.ID]bool{}, damaged: map[uint64]bool{},
	}
	if err := c.load(state.Durable); err != nil {
		return err
	}
	if len(c.states) > 0 {
		ws.Log.Warn("power loss detected; rereading recently written files", "paths", len(c.states))
	}
	if err := c.walk(ctx); err != nil {
		return err
	}
	if err := c.moveDamagedLinks(); err != nil {
		return err
	}
	c.record(b)
	state.Checked = diskTime(f)
	state.Held = c.held
	if err := c.rows.Err(); err != nil {
		return err
	}
	return failpoint.Hit("folder/disk-checked")
}

func (c *check) load(durable uint64) error {
	rows, err := c.ws.Local.UndoLog(c.ws.ID)
	if err != nil {
		return err
	}
	rows = slices.DeleteFunc(rows, func(r local.Row) bool { return c.rows.Get(r.ID).Fsynced })
	changed := map[entry.ID]bool{}
	for _, r := range rows {
		changed[r.ID] = true
	}
	now := time.Now().UnixNano()
	for r := range c.rows.All(entry.Location{}) {
		if seen := changeTime(r.Stat); seen <= now { // Otherwise a clock is wrong.
			c.lastSeen = max(c.lastSeen, seen)
		}
		atRisk := r.Epoch > durable || changed[r.ID]
		if atRisk && !r.OffDisk() {
			rows = append(rows, r)
		}
	}
	for _, r := range slices.Backward(rows) {
		c.states[r.ID] = append(c.states[r.ID], r)
		c.byInode[r.Stat.Ino] = append(c.byInode[r.Stat.Ino], r)
		c.byLocation[r.Location] = append(c.byLocation[r.Location], r)
		c.latest = max(c.latest, changeTime(r.Stat))
	}
	return nil
}

// walk identifies the contents of all known directories. It makes the best matches first.
func (c *check) walk(ctx context.Context) error {
	c.list(entry.Root, "")
	for ctx.Err() == nil {
		level := slices.IndexFunc(c.pending[:], func(list []sighting) bool { return len(list) > 0 })
		if level < 0 {
			break
		}
		last := len(c.pending[level]) - 1
		s := c.pending[level][last]
		c.pending[level] = c.pending[level][:last]
		var err error
		switch r := c.match(s, level); {
		case c.isDamaged(s):
			err = c.moveAside(s) // Moving its other name has made it look newer.
		case level == byBoth && c.lostItsData(ctx, s):
			err = c.moveDamaged(s)
		case r.Kind == entry.Dir:
			c.visitDir(s, r)
		case r.Exists():
			err = c.visitFile(ctx, s, r)
		case level < byLocation:
			c.pending[level+1] = append(c.pending[level+1], s)
		default:
			err = c.visitUnknown(ctx, s)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// visitUnknown examines a name that belongs to no entry.
func (c *check) visitUnknown(ctx context.Context, s sighting) error {
	if changeTime(s.stat) > c.latest {
		c.replaced[s.Location] = true
		c.noteRenamed(ctx, s)
	} else if s.stat.Kind == vfs.File && s.stat.Nlink > 1 {
		c.unknownLinks = append(c.unknownLinks, s)
	}
	return c.holdTorn(ctx, s)
}

// holdTorn holds s, which is new to the folder, if it looks torn. If s is a directory, it examines all that s contains.
func (c *check) holdTorn(ctx context.Context, s sighting) error {
	isDir := s.stat.Kind == vfs.Dir
	needsLook := isDir || c.mayBeUnwritten(s)
	if !needsLook || vacate.IsIgnored(c.fs, s.path, isDir) {
		return ctx.Err()
	}
	if !isDir {
		if c.looksTorn(ctx, s, entry.Entry{}) {
			c.hold(s)
		}
		return ctx.Err()
	}
	names, _ := c.fs.ReadDir(s.path) // The scanner reports what cannot be examined.
	for _, name := range names {
		child := sighting{path: s.path.Join(name)}
		child.stat, _ = c.fs.Lstat(child.path)
		var err error
		if c.lostItsData(ctx, child) {
			err = c.moveDamaged(child)
		} else {
			err = c.holdTorn(ctx, child)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lostItsData reports whether s is the file of an entry at risk that has the mtime of a recorded state, but the content
// of none. It is for files that look newer than their rows only because the user has moved them or changed their mode.
func (c *check) lostItsData(ctx context.Context, s sighting) bool {
	if s.stat.Kind != vfs.File || s.stat.Ino == 0 {
		return false
	}
	states := c.byInode[s.stat.Ino]
	i := slices.IndexFunc(states, func(r local.Row) bool { return r.Kind == entry.File && r.Stat.MTime == s.stat.MTime })
	if i < 0 || !c.isNewer(s, states[i].ID) || sqlite.HasLog(c.fs, s.path, s.stat) {
		return false
	}
	if c.wasWrittenAfterwards(s, states[i]) {
		return false
	}
	content, err := readContent(ctx, c.fs, s.path, s.stat)
	return err == nil && !c.hadContent(states[i].ID, content)
}

// wasWrittenAfterwards reports whether a program has written s since the power returned, and put back the mtime of
// state. The ctime alone cannot tell that, because it also changes with a file's name and mode.
func (c *check) wasWrittenAfterwards(s sighting, state local.Row) bool {
	return c.isAfterPowerLoss(changeTime(s.stat)) && s.Location == state.Location && s.stat.Mode == state.Stat.Mode
}

// hadContent reports whether one of the states of an entry at risk has the given content.
func (c *check) hadContent(e entry.ID, content entry.Content) bool {
	return slices.ContainsFunc(c.states[e], func(state local.Row) bool { return sameContent(state.Content, content) })
}

// moveDamaged moves aside a file whose content is in none of its entry's states.
func (c *check) moveDamaged(s sighting) error {
	c.damaged[s.stat.Ino] = true
	return c.moveAside(s)
}

// writebackDelay is how long a system may keep written data only in memory.
const writebackDelay = time.Minute

// mayBeUnwritten reports whether s is a file that the daemon never read, and that is so recent that the
// power loss may have taken some of its content.
func (c *check) mayBeUnwritten(s sighting) bool {
	// A copy may have the mtime of its original, and a later move changes the ctime.
	isRecent := c.isNearPowerLoss(s.stat.MTime.UnixNano()) || c.isNearPowerLoss(changeTime(s.stat))
	if s.stat.Kind != vfs.File || !isRecent {
		return false
	}
	known := c.rows.ByInode(s.stat.Ino)
	onlyRenamed := known.Exists() && known.Stat.SameIgnoringCTime(s.stat)
	return !onlyRenamed && !sqlite.HasLog(c.fs, s.path, s.stat)
}

// isNearPowerLoss reports whether the power loss may have taken what was written at a time in Unix nanoseconds.
func (c *check) isNearPowerLoss(written int64) bool {
	longBefore := written < max(c.latest, c.lastSeen)-int64(writebackDelay)
	return !longBefore && !c.isAfterPowerLoss(written)
}

// isAfterPowerLoss reports whether the power is known to have been back at a time in Unix nanoseconds.
func (c *check) isAfterPowerLoss(t int64) bool {
	return !c.powerReturned.IsZero() && t >= c.powerReturned.UnixNano()
}

// hold makes a file wait for the user. It records the mtime, because renaming a file repairs nothing.
func (c *check) hold(s sighting) { c.held[heldKey(s.stat)] = s.stat.MTime.UnixNano() }

// isDamaged reports whether s is a further name of a file that was found to be damaged.
func (c *check) isDamaged(s sighting) bool {
	return s.stat.Kind == vfs.File && s.stat.Nlink > 1 && s.stat.Ino != 0 && c.damaged[s.stat.Ino]
}

// moveDamagedLinks moves the other names of damaged files aside too, or they would be sent as new files.
// The power loss may have kept the temporary name through which a file was saved.
func (c *check) moveDamagedLinks() error {
	for _, s := range c.unknownLinks {
		if !c.isDamaged(s) {
			continue
		}
		if err := c.moveAside(s); err != nil {
			return err
		}
	}
	return nil
}

// noteRenamed checks whether a file that the user has put at s is an entry at risk. Its content must match,
// because the inode may have been reused and the file may be damaged.
func (c *check) noteRenamed(ctx context.Context, s sighting) {
	if s.stat.Kind != vfs.File || s.stat.Ino == 0 || s.stat.Nlink > 1 {
		return
	}
	r := c.rows.ByInode(s.stat.Ino)
	if c.states[r.ID] == nil || r.Stat.MTime != s.stat.MTime {
		return
	}
	content, err := readContent(ctx, c.fs, s.path, s.stat)
	if err == nil && sameContent(r.Content, content) {
		c.renamed[r.ID] = true
	}
}

// list queues the names in a directory. The scanner reports those that cannot be examined.
func (c *check) list(dir entry.ID, p id.Path) {
	names, _ := c.fs.ReadDir(p)
	for _, name := range names {
		if st, err := c.fs.Lstat(p.Join(name)); err == nil && reconcile.KindOf(st) != 0 && p.Join(name) != id.ReservedName {
			c.pending[byBoth] = append(c.pending[byBoth], sighting{entry.Location{Parent: dir, Name: name}, p.Join(name), st})
		}
	}
}

// match returns the newest row of the entry that s is, or zero.
func (c *check) match(s sighting, level int) local.Row {
	occupant := c.rows.At(s.Location)
	candidates := append([]local.Row{occupant}, c.byLocation[s.Location]...)
	if level == byInode {
		candidates = c.withInode(s.stat.Ino)
	}
	for _, r := range candidates {
		if !c.resembles(s, r, level) {
			continue
		}
		if r.ID == occupant.ID && !c.found[r.ID].Exists() {
			return occupant
		}
		if c.mayBeEarlierState(s, r, level) {
			return cmp.Or(c.rows.Get(r.ID), r)
		}
	}
	return local.Row{}
}

// resembles reports whether s could be the entry of r. A directory is matched only once.
func (c *check) resembles(s sighting, r local.Row, level int) bool {
	switch {
	case r.Kind != reconcile.KindOf(s.stat):
		return false
	case level == byBoth && r.Stat.Ino != s.stat.Ino:
		return false
	case r.Kind != entry.Dir:
		return true
	case c.found[r.ID].Exists():
		return false
	}
	return level != byInode || c.hasChildOf(s, r.ID)
}

// mayBeEarlierState reports whether the power loss, rather than the user, could have left the entry
// of r at s.
func (c *check) mayBeEarlierState(s sighting, r local.Row, level int) bool {
	switch {
	case r.Kind == entry.Dir:
		return level != byLocation || !c.isNewer(s, r.ID)
	case c.isNewer(s, r.ID):
		return false
	case level == byInode:
		return s.stat.Nlink <= 1
	case level == byLocation:
		return r.Stat.MTime == s.stat.MTime
	}
	return true
}

func (c *check) withInode(ino uint64) []local.Row {
	if ino == 0 {
		return nil
	}
	return append([]local.Row{c.rows.ByInode(ino)}, c.byInode[ino]...)
}

// hasChildOf confirms a match by inode number, since filesystems reuse and renumber inodes. A
// directory that may have been empty passes if it is old enough.
func (c *check) hasChildOf(s sighting, dir entry.ID) bool {
	names, _ := c.fs.ReadDir(s.path)
	if len(names) == 0 {
		return !c.isNewer(s, dir)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		st, _ := c.fs.Lstat(s.path.Join(name))
		return slices.ContainsFunc(c.withInode(st.Ino), func(r local.Row) bool { return r.Parent == dir })
	})
}

// isNewer reports whether s changed after every state of an entry that is at risk.
func (c *check) isNewer(s sighting, e entry.ID) bool {
	return !slices.ContainsFunc(c.states[e], func(r local.Row) bool { return changeTime(s.stat) <= changeTime(r.Stat) })
}

// changeTime prefers the ctime, because programs can set the mtime.
func changeTime(st vfs.Stat) int64 { return cmp.Or(st.CTime, st.MTime.UnixNano()) }

// heldKey identifies a held file by its inode number, or by its time if it has none.
func heldKey(st vfs.Stat) uint64 { return cmp.Or(st.Ino, uint64(changeTime(st)+st.Size)) }

// visitDir cannot rely on the ctime alone, because that also changes with a directory's contents.
func (c *check) visitDir(s sighting, r local.Row) {
	hadMode := !c.isNewer(s, r.ID)
	wasHere := changeTime(s.stat) <= c.latest
	for _, state := range c.states[r.ID] {
		hadMode = hadMode || state.Stat.Mode == s.stat.Mode
		wasHere = wasHere || state.Location == s.Location
	}
	if hadMode {
		r = withDirStat(c.fs, s.path, r, s.stat)
	}
	c.place(s, r, wasHere)
	c.list(r.ID, s.path)
}

func (c *check) visitFile(ctx context.Context, s sighting, r local.Row) error {
	hasLog := sqlite.HasLog(c.fs, s.path, s.stat)
	if c.isNewer(s, r.ID) || hasLog {
		hasChanged := r.Kind == entry.File && !s.stat.Same(r.Stat)
		if hasChanged && !hasLog && c.looksTorn(ctx, s, r.Entry) {
			c.hold(s)
		}
		if c.states[r.ID] != nil {
			c.place(s, r, !c.isNewer(s, r.ID))
		}
		return nil
	}
	content, err := readContent(ctx, c.fs, s.path, s.stat)
	if err != nil {
		return ctx.Err() // The row is marked as lost, and the scanner reports the file.
	}
	// An interrupted save can leave two files for one entry. Only the first can have its row.
	for _, state := range c.states[r.ID] {
		if sameContent(state.Content, content) && !c.found[r.ID].Exists() {
			if state.Content != r.Content || !c.rows.Get(r.ID).Exists() {
				r.Version = state.Version
				r.Content = state.Content
				r.Storage = reconcile.Storage{}
			}
			r.Overlay = reconcile.Overlay{}
			c.place(s, withStat(r, s.stat), true)
			return nil
		}
	}
	if c.hadContent(r.ID, content) {
		return c.moveAside(s)
	}
	return c.moveDamaged(s)
}

// moveAside moves a file to vfs.TornDir, or else holds it.
func (c *check) moveAside(s sighting) error {
	moved, err := moveToTorn(c.ws, c.fs, s.path, s.path, s.stat)
	if !moved {
		c.hold(s)
	}
	return err
}

// withStat makes r describe a file whose attributes the user did not choose. The planner restores them.
func withStat(r local.Row, st vfs.Stat) local.Row {
	attributes := reconcile.AttributesOf(st)
	r.Attributes = r.With(attributes.Diff(reconcile.AttributesOf(r.Stat)), attributes)
	r.Stat = st
	return r
}

// withDirStat is like withStat for the directory at p, which may have taken the place of the recorded one.
func withDirStat(f vfs.FS, p id.Path, r local.Row, st vfs.Stat) local.Row {
	r.Unchecked = workspace.IsUnchecked(f, p, r, st)
	return withStat(r, st)
}

// place notes that an entry is at s. If wasHere is false, the user may have moved it there.
func (c *check) place(s sighting, r local.Row, wasHere bool) {
	if old := c.rows.Get(r.ID); old.Location != s.Location {
		parentExists := s.Parent == entry.Root || c.rows.Get(s.Parent).Exists()
		vacant := parentExists && !c.rows.At(s.Location).Exists()
		if wasHere && vacant && !old.Exists() {
			c.undeleted[r.ID] = true
		} else if wasHere {
			c.rewound = true
		}
		r.Location = s.Location
		r.RealName = ""
	}
	c.found[r.ID] = r
}

// record writes the corrected rows. Moves on disk are taken together or not at all, because
// a mixture might not be a tree.
func (c *check) record(b *local.Batch) {
	taken := map[entry.Location]bool{}
	for e, r := range c.found {
		if old := c.rows.Get(e); c.rewound || c.undeleted[e] || old.Location == r.Location {
			taken[r.Location] = true
			update(c.ws, b, old, r)
		}
	}
	var markMissing func(dir entry.ID, lost, dropped bool)
	markMissing = func(dir entry.ID, lost, dropped bool) {
		for r := range c.rows.Children(dir) {
			drop := dropped || taken[r.Location]
			switch {
			case c.found[r.ID].Exists():
				continue
			case drop:
				update(c.ws, b, r, local.Row{})
			case lost, c.states[r.ID] != nil && !c.replaced[r.Location] && !c.renamed[r.ID]:
				update(c.ws, b, r, asLost(r))
			default:
				continue
			}
			if r.Kind == entry.Dir {
				markMissing(r.ID, true, drop)
			}
		}
	}
	markMissing(entry.Root, false, false)
	for e, r := range c.found {
		if r.Kind == entry.Dir {
			markMissing(e, false, false)
		}
	}
}

func asLost(r local.Row) local.Row {
	r.Stat = vfs.Stat{}
	r.Storage = reconcile.Storage{}
	return r
}

func update(ws *workspace.Workspace, b *local.Batch, old, r local.Row) {
	if old.File != r.File {
		ws.DropFile(b, old.File)
	}
	if old != r {
		b.Update(ws.ID, reconcile.Update{Old: old, New: r})
	}
}
