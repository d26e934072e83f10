package meta

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/rules"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// refusalError refuses a command. Any other error stops the state machine.
type refusalError string

func (e refusalError) Error() string { return string(e) }

func refusef(format string, a ...any) error { return refusalError(fmt.Sprintf(format, a...)) }

// commit is the next revision of a folder while a command builds it.
type commit struct {
	t      *txn
	header Commit
	folder Folder
	state  rowState
	head   id.Revision
	// authorName appears in the names of conflict copies. If it is empty, the author is a member.
	authorName string
	// authors knows the shares behind the authors of this commit and earlier ones.
	authors ShareView
	// base is the folder before the commit. It also collects read errors, which override the result.
	base *history.Tree
	// tree is base plus the versions that have been spilled to the store.
	tree *history.Tree
	// proposed has the changes that the command asks for, including those without an effect.
	proposed []entry.Change
	// records holds the versions that have not been spilled, sorted by ID.
	records   []history.Record
	conflicts conflictTracker
}

// revisionWriter adds revisions to folders, along with their conflict records.
type revisionWriter struct {
	txn    *txn
	eraser eraser // repeats the owner's purges in a mirror
	// forked is true if txn writes to a Fork.
	forked bool
}

// runCommit runs do as one commit. header supplies the folder, origin, message and target.
func (w revisionWriter) runCommit(e logEntry, header Commit, do func(*commit) error) (Outcome, error) {
	f, ok, err := reader{w.txn}.folder(header.Folder)
	switch {
	case err != nil:
		return Outcome{}, err
	case header.Folder != e.env.Lane:
		return refused("a folder command must be proposed in that folder's lane"), nil
	case !ok || f.Removed:
		return refused("unknown or removed folder"), nil
	case len(header.Message) > command.MaxMessage:
		return refused("commit message exceeds %d bytes", command.MaxMessage), nil
	case header.Origin < command.OriginEdit, header.Origin == command.OriginUndo, header.Origin > command.OriginSetAside:
		return refused("unknown origin %d", header.Origin), nil
	case !header.hasValidMove():
		return refused("invalid move"), nil
	}
	s, err := reader{w.txn}.state(f.ID)
	if err != nil {
		return Outcome{}, err
	}
	if err := w.txn.flush(); err != nil { // A Tree reads only the store.
		return Outcome{}, err
	}
	head := id.Revision(s.Revision)
	header.Revision = head + 1
	header.Time = e.timestamp()
	header.Node = e.env.Node
	header.Sequence = e.env.Sequence
	c := &commit{t: w.txn, header: header, folder: f, state: s, head: head, base: history.Open(w.txn.db, f.ID, head)}
	c.tree = c.base
	c.conflicts.c = c
	c.authors = w.txn.shares()

	var out Outcome
	if err = do(c); err == nil {
		err = c.withdraw()
	}
	if err == nil {
		out, err = c.publish()
	}
	err = closeTree(c.tree, err)
	err = closeTree(c.base, err)
	if !isRefusal(err) {
		return out, err
	}
	if err := w.txn.flush(); err != nil {
		return Outcome{}, err
	}
	return refused("%v", err), dropUnfinished(w.txn.db, f.ID)
}

// isRefusal reports whether err only refuses the command, and need not stop the state machine.
func isRefusal(err error) bool {
	_, ok := errors.AsType[refusalError](err)
	return ok || errors.Is(err, rules.ErrInvalid) || errors.Is(err, rules.ErrStale)
}

// ReasonStale refuses a transaction that does not fit the head.
const ReasonStale = "an entry of the transaction has changed"

func (c *commit) applyChanges(cmd command.CommitCmd) error {
	if saved := cmd.Saved(); saved.After(c.folder.Created) { // Otherwise the author's clock is wrong.
		c.header.Saved = saved
	}
	if cmd.Undoes != 0 {
		return c.applyUndo(cmd)
	}
	if cmd.Origin == command.OriginTransaction {
		return c.applyTransaction(cmd)
	}
	return c.merge(cmd)
}

func (c *commit) applyTransaction(cmd command.CommitCmd) error {
	c.proposed = cmd.Changes
	err := c.transact(cmd.Changes)
	if errors.Is(err, rules.ErrStale) {
		return refusalError(ReasonStale)
	}
	return err
}

func (c *commit) applyUndo(cmd command.CommitCmd) error {
	if cmd.Origin != command.OriginTransaction {
		return refusef("an undo must be a transaction")
	}
	if cmd.Undoes > c.head {
		return refusef("revision %s does not exist", cmd.Undoes)
	}
	if err := c.applyTransaction(cmd); err != nil {
		return err
	}
	c.header.Origin = command.OriginUndo
	c.header.Target = cmd.Undoes // Only now, because transact takes a target for that of a rollback.
	c.conflicts.reopens = true
	return nil
}

// merge applies a node's changes under the conflict rules.
func (c *commit) merge(cmd command.CommitCmd) error {
	if cmd.Origin == command.OriginSetAside {
		return c.setAside(cmd.Changes)
	}
	if c.authorName == "" {
		author, _, err := c.t.members().Get(c.header.Node)
		if err != nil {
			return err
		}
		c.authorName = author.Name
	}
	result, err := rules.Apply(c.tree, rules.Commit{
		Changes: cmd.Changes, Author: c.authorName, Revision: c.header.Revision, KeepLastEdit: cmd.KeepLastEdit,
		Forget:     c.header.Origin == command.OriginForget,
		HideCopies: c.folder.Options[optionConflicts] == conflictsHistory,
	})
	if err != nil {
		return err
	}
	c.conflicts.reported = result.Conflicts
	c.conflicts.changes = cmd.Changes
	c.proposed = cmd.Changes
	return c.write(result)
}

// transact applies changes exactly. It can be called repeatedly for different entries. The versions
// of earlier calls are then spilled to the store, where they are invisible until the commit ends.
func (c *commit) transact(changes []entry.Change) error {
	if len(changes) == 0 {
		return nil
	}
	if err := c.spill(); err != nil {
		return err
	}
	result, err := rules.Transact(c.tree, rules.Commit{Changes: changes, Revision: c.header.Revision})
	if err != nil {
		return err
	}
	// Rolling back to when an entry was forgotten must not delete its files.
	for i, v := range result.Versions {
		if v.State == entry.Deleted && c.base.At(v.ID, c.header.Target).State == entry.Forgotten {
			result.Versions[i].State = entry.Forgotten
		}
	}
	return c.write(result)
}

func (c *commit) spill() error {
	if len(c.records) == 0 {
		return nil
	}
	if c.tree != c.base {
		c.base.Fail(c.tree.Close())
	}
	if err := c.base.Err(); err != nil {
		return err
	}
	c.tree = history.Open(c.t.db, c.folder.ID, c.header.Revision)
	c.records = nil
	return c.t.flush()
}

func (c *commit) write(result rules.Result) error {
	c.records = make([]history.Record, len(result.Versions))
	for i, v := range result.Versions {
		c.records[i] = history.Record{Version: v, Revision: c.header.Revision}
	}
	c.sortRecords()
	for _, x := range result.Conflicts {
		if record := c.record(x.Copy); record != nil {
			record.CopyOf = x.ID
		}
		if x.Kind == rules.ContentConflict {
			c.passMark(x.ID, x.Copy)
		}
	}
	c.tree.Write(c.t.batch, c.records, result.Aliases, func(before, after entry.Version) {
		c.state.count(before, -1)
		c.state.count(after, 1)
		if before.State == after.State && entry.OnlyDirTime(before.Entry, after.Entry) {
			c.header.DirTimes++
		}
	})
	return c.conflicts.findAffected(c.records)
}

func (c *commit) sortRecords() {
	slices.SortFunc(c.records, func(a, b history.Record) int { return bytes.Compare(a.ID[:], b.ID[:]) })
}

// record returns an entry's element of c.records, or nil.
func (c *commit) record(i entry.ID) *history.Record {
	n, ok := slices.BinarySearchFunc(c.records, i, func(x history.Record, i entry.ID) int { return bytes.Compare(x.ID[:], i[:]) })
	if !ok {
		return nil
	}
	return &c.records[n]
}

// after returns an entry's version with the commit applied.
func (c *commit) after(i entry.ID) entry.Version {
	if x := c.record(i); x != nil {
		return x.Version
	}
	return c.tree.Head(i)
}

// count adds v to the totals n times.
func (s *rowState) count(v entry.Version, n int64) {
	switch {
	case !v.IsLive():
	case v.Kind == entry.File:
		s.Files += uint64(n)
		s.Bytes += uint64(n * v.Size)
	case v.Kind == entry.Dir:
		s.Dirs += uint64(n)
	default:
		s.Symlinks += uint64(n)
	}
}

// publish makes the commit visible. It creates a revision only if an entry has changed.
func (c *commit) publish() (Outcome, error) {
	header := &c.header
	if c.tree == c.base {
		header.Effects, header.Changes = effectsHash(slices.Values(c.records))
	} else {
		// The hash needs the versions in the order of their IDs. Once some have been spilled, only the store has that.
		if err := c.spill(); err != nil {
			return Outcome{}, err
		}
		header.Effects, header.Changes = effectsHash(recordsOf(c.tree, header.Revision))
	}
	// The times of directories are counted apart only if they accompany other changes. Otherwise Changes would be
	// zero for a commit that has written versions.
	if header.DirTimes == header.Changes {
		header.DirTimes = 0
	}
	header.Changes -= header.DirTimes
	if header.Changes > 0 {
		c.state.Revision++
	}
	previousHash, err := wire.GetFixed[id.Digest](c.state.Hash)
	if err != nil {
		return Outcome{}, err
	}
	// The conflict records come before the revision's hash, which covers their running digest.
	header.Records, err = wire.GetFixed[id.Digest](c.state.Records)
	if err != nil {
		return Outcome{}, err
	}
	if err := c.conflicts.writeRecords(); err != nil {
		return Outcome{}, err
	}
	c.state.Records = wire.PutFixed(header.Records)
	out := Outcome{Kind: Unchanged}
	if header.Changes > 0 {
		header.Hash = chainHash(previousHash, *header)
		c.t.set(commitKey(header.Folder, header.Revision), packRow(header.row()))
		if !header.Move.IsZero() {
			c.t.set(moveKey(header.Folder, header.Move.ID, header.Revision), []byte{})
		}
		if err := indexTime(c.t, header.Folder, header.Revision); err != nil {
			return Outcome{}, err
		}
		c.state.Hash = wire.PutFixed(header.Hash)
		out = Outcome{Kind: Accepted, Revision: header.Revision, Hash: header.Hash.Prefix()}
	}
	// The state can change without a revision, as when a user resolves a conflict by keeping both files.
	c.t.set(folderKey(keyState, header.Folder), packRow(&c.state))
	return out, nil
}

// checkBase refuses the command unless b is a revision of this folder.
func (c *commit) checkBase(b command.Base) error {
	h, ok, err := reader{c.t}.commit(c.folder.ID, b.Revision)
	if err != nil {
		return err
	}
	if !ok || h.Base() != b {
		return refusef("revision %s is not in this folder's history or has a different hash", b.Revision)
	}
	return nil
}

// derive returns a new identifier that is the same on every node. It depends on the head's hash, so
// no earlier commit can have taken it.
func (c *commit) derive(purpose string, i entry.ID) [16]byte {
	sum := id.Sum(slices.Concat([]byte(purpose), c.state.Hash, i[:]))
	return [16]byte(sum[:])
}

// change returns the change that gives an entry a value, or deletes it if the value is zero.
func (c *commit) change(i entry.ID, value entry.Entry) entry.Change {
	head := c.base.Head(i)
	x := entry.Change{ID: i, Version: c.derive("version", i), Base: head.Version, New: value, Saved: entry.TimeOf(c.header.Time)}
	if head.IsLive() {
		x.Old = head.Entry
	}
	return x
}

// dropUnfinished deletes the versions that a refused or interrupted commit has spilled.
func dropUnfinished(db kv.Store, f id.Folder) error {
	s, err := reader{db}.state(f)
	if err != nil {
		return err
	}
	return dropAfter(db, f, id.Revision(s.Revision))
}

// dropAfter deletes the versions that follow a head. A MirrorCmd spills those of several revisions.
func dropAfter(db kv.Store, f id.Folder, head id.Revision) error {
	last := head + command.MaxMirrorPages
	t, b := history.Open(db, f, last), db.NewBatch()
	for p := range t.Between(head+1, last) {
		t.Discard(b, p)
		if t.Err() == nil && b.Len() >= maxBatch {
			t.Fail(b.Commit(false))
			b = db.NewBatch()
		}
	}
	if err := t.Close(); err != nil {
		b.Discard()
		return err
	}
	return b.Commit(false)
}
