package meta

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// Whoever moves a private file to a shared folder by mistake, and undoes that, expects the file to be private again.
// So a commit with command.MoveWithdraw withdraws the entries that it deletes, even if they are deleted already. Shares no
// longer see those at any revision. A hostile share can send such a commit too, so all of these must hold for an entry:
//
//   - A commit with command.MoveArrive of the same move has created it. The author of that commit is the mover.
//   - The mover or a machine withdraws it.
//   - Nobody but the mover has changed it, except to move or delete it, and no version is pruned that could show otherwise.
//   - If it is a directory, all that has ever been in it is withdrawn. The rest would otherwise lose its path.

// SharedState is a StateMachine whose views lack what is withdrawn. Whatever answers a share must read these.
type SharedState struct{ *StateMachine }

// View is like StateMachine.View. Withdrawn versions are missing from its folders, and from any history.Tree that is
// opened on its Rows. They do not count in Commit.Changes, which can therefore be zero.
func (s SharedState) View() *View {
	v := s.StateMachine.View()
	v.d = reader{v.RowsForShares()}
	return v
}

// RowsForShares is like Rows, but a history.Tree that is opened on the result lacks what is withdrawn.
func (v *View) RowsForShares() *history.ShareRows {
	if rows, isCached := v.d.r.(*cachedRows); isCached {
		return &history.ShareRows{Reader: rows, Cache: &rows.cache.withdrawals}
	}
	return &history.ShareRows{Reader: v.d.r, Cache: new(history.WithdrawalCache)}
}

// maxWithdrawalLookback limits the versions that one commit reads in order to decide what it withdraws.
const maxWithdrawalLookback = 1 << 18

// withdrawal decides which entries one commit withdraws. Read errors go to the commit's base.
type withdrawal struct {
	c      *commit
	budget int // versions to read
	// authors caches authorOf, because the entries of a move share few revisions.
	authors map[id.Revision]moveAuthor
}

// principal is who stands behind a commit: a person with all of their devices, or else one key.
type principal struct {
	person    command.ShareID
	key       id.Node
	isMachine bool
}

// moveAuthor is who has made a revision, and as part of which move.
type moveAuthor struct {
	principal principal
	move      command.Move
}

// withdraw marks the entries that the commit withdraws, if any.
func (c *commit) withdraw() error {
	if c.header.Move.Step != command.MoveWithdraw {
		return nil
	}
	w := withdrawal{c: c, budget: maxWithdrawalLookback, authors: map[id.Revision]moveAuthor{}}
	undoer := w.principalOf(c.header.Node)
	var entries []entry.ID
	for _, x := range c.records {
		if x.State == entry.Deleted && w.isOnlyMovers(x.ID, undoer) {
			entries = append(entries, x.ID)
		}
	}
	for _, change := range c.proposed {
		head := c.base.At(change.ID, c.head)
		deletesAgain := !change.New.Exists() && head.State == entry.Deleted && c.record(change.ID) == nil
		if deletesAgain && !c.base.IsWithdrawn(&head) && w.isOnlyMovers(change.ID, undoer) {
			entries = append(entries, change.ID)
		}
	}
	entries = w.withoutNeededDirectories(entries)
	w.deleteAgain(entries)
	if err := w.countHidden(entries); err != nil {
		return err
	}
	history.Withdraw(c.folder.ID, c.header.Revision, entries, c.t.set)
	return nil
}

// deleteAgain gives another tombstone to those of the entries that were deleted before the commit. Without it, the
// withdrawal could lack a revision, by which caches notice it and Redo repeats it.
func (w *withdrawal) deleteAgain(entries []entry.ID) {
	c := w.c
	var tombstones []history.Record
	for _, i := range entries {
		if c.record(i) != nil {
			continue
		}
		head := c.base.At(i, c.head)
		x := history.Record{Version: head.Version, Revision: c.header.Revision, Purged: head.Purged}
		x.Version.Version = c.derive("version", i)
		tombstones = append(tombstones, x)
	}
	c.tree.Write(c.t.batch, tombstones, nil, func(_, _ entry.Version) {}) // The totals count only what is live.
	c.records = append(c.records, tombstones...)
	c.sortRecords()
}

func (w *withdrawal) principalOf(author id.Node) principal {
	share, isShare, err := w.c.authors.OfAuthor(author)
	w.c.base.Fail(err)
	if isShare && share.Kind.IsCredential() {
		return principal{person: share.Person}
	}
	return principal{key: author, isMachine: !isShare}
}

func (w *withdrawal) authorOf(r id.Revision) moveAuthor {
	author, ok := w.authors[r]
	if !ok {
		header, _, err := reader{w.c.t}.commit(w.c.folder.ID, r)
		w.c.base.Fail(err)
		author = moveAuthor{principal: w.principalOf(header.Node), move: header.Move}
		w.authors[r] = author
	}
	return author
}

// isOnlyMovers reports whether the commit's move has created an entry, only the mover has changed it, and undoer may
// withdraw it.
func (w *withdrawal) isOnlyMovers(i entry.ID, undoer principal) bool {
	editors := map[principal]bool{}
	var newer history.Record
	for x := range w.c.base.Records(i, w.c.head) {
		w.budget--
		if x.Gap != 0 || w.budget < 0 {
			return false
		}
		keepsValue := x.State == newer.State && x.Equivalent(newer.Entry)
		isEdit := newer.State != entry.Deleted && !keepsValue
		if newer.Revision != 0 && isEdit {
			editors[w.authorOf(newer.Revision).principal] = true
		}
		newer = x
	}
	if newer.Revision == 0 {
		return false
	}
	creator := w.authorOf(newer.Revision)
	hasArrived := creator.move.Step == command.MoveArrive && creator.move.ID == w.c.header.Move.ID
	mayUndo := undoer.isMachine || undoer == creator.principal
	delete(editors, creator.principal)
	return hasArrived && mayUndo && len(editors) == 0
}

// withoutNeededDirectories leaves out the directories that have ever contained an entry which stays visible.
func (w *withdrawal) withoutNeededDirectories(entries []entry.ID) []entry.ID {
	base := w.c.base
	isWithdrawn := make(map[entry.ID]bool, len(entries))
	for _, i := range entries {
		isWithdrawn[i] = true
	}
	everIn := map[entry.ID][]entry.ID{} // the directories that an entry has been in
	var needed []entry.ID
	for _, dir := range entries {
		if w.c.after(dir).Kind != entry.Dir {
			continue
		}
		for child := range (history.Paths{Tree: base}).EverIn(dir) {
			if isWithdrawn[child] {
				everIn[child] = append(everIn[child], dir)
			} else if !base.WasWithdrawn(child, base.Revision(child)) {
				needed = append(needed, dir)
				break
			}
		}
	}
	for ; len(needed) > 0; needed = needed[1:] {
		if dir := needed[0]; isWithdrawn[dir] {
			isWithdrawn[dir] = false
			needed = append(needed, everIn[dir]...)
		}
	}
	return slices.DeleteFunc(entries, func(i entry.ID) bool { return !isWithdrawn[i] })
}

// hiddenPart describes the withdrawn versions of one revision.
type hiddenPart struct {
	// changes is how many of them count in Commit.Changes.
	changes uint64
	// freesNamesUntil is zero unless one of them moves or deletes its entry before the withdrawal does. It is then the
	// revision of that withdrawal.
	freesNamesUntil id.Revision
}

func (p hiddenPart) encode() []byte {
	return appendUint64(appendUint64(nil, p.changes), uint64(p.freesNamesUntil))
}

func decodeHiddenPart(b []byte) (hiddenPart, error) {
	if len(b) != 16 {
		return hiddenPart{}, fmt.Errorf("%w: the withdrawn part of a revision has %d bytes", ErrCorrupt, len(b))
	}
	return hiddenPart{changes: binary.BigEndian.Uint64(b), freesNamesUntil: id.Revision(binary.BigEndian.Uint64(b[8:]))}, nil
}

func (d reader) hiddenPart(f id.Folder, r id.Revision) (hiddenPart, error) {
	b, ok, err := d.r.Get(hiddenPartKey(f, r))
	if err != nil || !ok {
		return hiddenPart{}, err
	}
	return decodeHiddenPart(b)
}

// countHidden adds the versions of the entries to the hidden parts of their revisions.
func (w *withdrawal) countHidden(entries []entry.ID) error {
	c := w.c
	added := map[id.Revision]hiddenPart{}
	for _, i := range entries {
		x := *c.record(i)
		for x.Revision != 0 && !c.base.IsWithdrawn(&x) {
			before := c.base.At(i, x.Revision-1)
			part := added[x.Revision]
			if !setsOnlyDirTime(before.Version, x.Version) {
				part.changes++
			}
			keepsName := x.IsLive() && x.Location == before.Location
			if before.IsLive() && !keepsName && x.Revision != c.header.Revision {
				part.freesNamesUntil = c.header.Revision
			}
			added[x.Revision] = part
			x = before
		}
	}
	for _, r := range slices.Sorted(maps.Keys(added)) {
		part, err := reader{c.t}.hiddenPart(c.folder.ID, r)
		if err != nil {
			return err
		}
		part.changes += added[r].changes
		part.freesNamesUntil = cmp.Or(added[r].freesNamesUntil, part.freesNamesUntil)
		c.t.set(hiddenPartKey(c.folder.ID, r), part.encode())
	}
	return nil
}

// withoutHidden returns a header as d's views show it.
func (d reader) withoutHidden(c Commit) (Commit, error) {
	last, err := d.lastHidden(c.Folder)
	if err != nil || c.Revision > last {
		return c, err
	}
	part, err := d.hiddenPart(c.Folder, c.Revision)
	c.Changes -= min(part.changes, c.Changes)
	if c.Changes == 0 {
		c.Message = ""
	}
	return c, err
}

func (d reader) lastHidden(f id.Folder) (id.Revision, error) {
	rows, isShared := d.r.(*history.ShareRows)
	if !isShared {
		return 0, nil
	}
	return rows.LastWithdrawal(f)
}

// LastHidden returns the newest revision that has withdrawn versions from this view, or 0. When it changes, so do the
// contents of earlier revisions. Whatever remembers those must then forget them.
func (v *FolderView) LastHidden() (id.Revision, error) { return v.d.lastHidden(v.folder) }

// hidesConflict reports whether the view lacks a side of x. t is from the view.
func (v *FolderView) hidesConflict(t *history.Tree, x Conflict) bool {
	last, err := v.LastHidden()
	t.Fail(err)
	r := max(x.Winner, x.Loser)
	if last == 0 || r > last {
		return false
	}
	return t.WasWithdrawn(x.ID, r) || t.WasWithdrawn(x.CopyID, r)
}

// SkipWithdrawnMoves returns the revision that a mirror must get in one step, in place of those from first to last.
// That is last, unless one of them has moved or deleted an entry which was withdrawn later. The mirror may have the
// entry, and is not told of that change. Until the withdrawal, the entry could be in the way of others.
func (v *FolderView) SkipWithdrawnMoves(first, last id.Revision) (id.Revision, error) {
	until := last
	err := v.d.each(hiddenPartKey(v.folder, first), kv.PrefixEnd(hiddenPartKey(v.folder, last)), func(_, b []byte) error {
		part, err := decodeHiddenPart(b)
		until = max(until, part.freesNamesUntil)
		return err
	})
	return until, err
}
