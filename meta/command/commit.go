package command

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// MaxMessage is the maximum length of a commit message in bytes.
const MaxMessage = 16 << 10

// MaxChanges limits the number of changes in a commit. That many always fit in MaxCommand, unless
// they have long symlink targets, owners or extended attributes; see ChangeSize.
const MaxChanges = 20000

// MaxChangeBytes is the total ChangeSize that is certain to fit in one commit.
const MaxChangeBytes = MaxCommand - 2*MaxMessage

// ChangeSize returns the encoded size of c in bytes.
func ChangeSize(c entry.Change) int { return len(history.AppendChange(make([]byte, 0, 512), &c)) }

// Fitting returns how many of the first changes fit into one commit.
func Fitting(changes []entry.Change) int {
	size := 0
	for i, c := range changes {
		size += ChangeSize(c)
		if i == MaxChanges || size > MaxChangeBytes {
			return i
		}
	}
	return len(changes)
}

// Origin records why a commit was made. The values are part of the stored format.
type Origin uint8

// Commit origins.
const (
	OriginEdit     Origin = 1
	OriginRollback Origin = 2
	OriginResolve  Origin = 3
	OriginMerge    Origin = 4
	OriginImport   Origin = 5
	// OriginForget marks a commit whose deletes untrack paths without removing any files.
	OriginForget Origin = 6
	// OriginTransaction marks a commit that is applied exactly, or refused with ReasonStale.
	OriginTransaction Origin = 7
	// OriginUndo marks the commit of a CommitCmd that has Undoes. It is not valid in a command.
	OriginUndo Origin = 8
	// OriginSetAside marks a commit whose new entries are kept only in history; see rules.SetAside.
	OriginSetAside Origin = 9
)

// Restores reports whether a commit of this origin brings back what history already had.
func (o Origin) Restores() bool { return o == OriginRollback || o == OriginUndo }

// String returns the name used by `lockstep log --json`.
func (o Origin) String() string {
	switch o {
	case OriginEdit:
		return "edit"
	case OriginRollback:
		return "rollback"
	case OriginResolve:
		return "resolve"
	case OriginMerge:
		return "merge"
	case OriginImport:
		return "import"
	case OriginTransaction:
		return "transaction"
	case OriginForget:
		return "forget"
	case OriginUndo:
		return "undo"
	case OriginSetAside:
		return "set-aside"
	}
	return "unknown"
}

// CommitCmd commits an atomic set of changes to one folder. It is proposed in
// that folder's lane.
type CommitCmd struct {
	Folder  id.Folder
	Origin  Origin
	Message string
	// Changes has at most one change per entry and at most MaxChanges in all, in any order.
	Changes []entry.Change
	// Acked lets the state machine delete the author's outcomes up to this sequence number.
	Acked id.Sequence
	// Undoes, if not zero, is the revision that the changes take back. Origin must be OriginTransaction.
	// The commit then has OriginUndo, and reopens conflicts as RollbackCmd.Reopen does.
	Undoes id.Revision
	// Move links the commit to a move between folders.
	Move Move
	// Key, if not zero, decides the commit's ID. The state machine then records that as for a Portable commit.
	Key Key
	// KeepLastEdit is described at rules.Commit. Commits from before rules version 16 lack it.
	KeepLastEdit bool
	// Renew makes an accepted commit also do what PersonRenew does. Because both happen in one log entry, no machine
	// ever shows the commit's deletions under a data fingerprint that an app has seen. The commit must not be Portable.
	Renew bool
	// Portable lets any member propose the commit. The state machine records its ID for good, unless it
	// refuses it, and a repeat is Unchanged. It must not be set on a transaction.
	Portable bool
	// Author and Signature are zero in the author's own queue. Signed sets them when the commit is
	// handed to a peer, and every carrier keeps them.
	Author    id.Node
	Signature []byte
	// AuthorName should be set before Signed. It names conflict copies if the author has been removed.
	AuthorName string
}

func (CommitCmd) isCommand() {}

// Edits returns the changes of cmd that are already in its author's synced tree. If there are any and
// cmd is refused, the author must propose it again.
func Edits(cmd Command) []entry.Change {
	if commit, ok := cmd.(CommitCmd); ok && commit.Origin != OriginTransaction {
		return commit.Changes
	}
	return nil
}

// IsTransaction reports whether the commit must be applied exactly, rather than merged.
func (cmd CommitCmd) IsTransaction() bool { return cmd.Origin == OriginTransaction || cmd.Undoes != 0 }

// maxSaved is the start of 2100 in Unix seconds.
const maxSaved = 4102444800

// IsPlausible reports whether t is after 1970 and before 2100. Other times come from a broken clock.
func IsPlausible(t entry.Time) bool { return t.Seconds > 0 && t.Seconds < maxSaved }

// Saved returns when the author saw the last of the changes, or zero if none has a plausible time.
func (cmd CommitCmd) Saved() (last time.Time) {
	for i := range cmd.Changes {
		if t := cmd.Changes[i].Saved; IsPlausible(t) && t.Time().After(last) {
			last = t.Time()
		}
	}
	return last
}

type wireCommit struct {
	Folder  []byte `codec:"f"`
	Origin  uint8  `codec:"o"`
	Message []byte `codec:"m,omitempty"`
	Changes []byte `codec:"c"` // see history.AppendChange
	Acked   uint64 `codec:"a,omitempty"`
	Undoes  uint64 `codec:"u,omitempty"`

	KeepLastEdit bool `codec:"k,omitempty"`
	Renew        bool `codec:"r,omitempty"`

	Portable   bool   `codec:"p,omitempty"`
	Author     []byte `codec:"w,omitempty"`
	Signature  []byte `codec:"s,omitempty"`
	AuthorName string `codec:"n,omitempty"`

	Key  []byte `codec:"y,omitempty"`
	Move []byte `codec:"v,omitempty"`
}

func toWireCommit(c CommitCmd) *wireCommit {
	return &wireCommit{
		Folder: wire.PutFixed(c.Folder), Origin: uint8(c.Origin), Message: wire.BytesOrNil(c.Message),
		Changes: encodeChanges(c.Changes), Acked: uint64(c.Acked), Undoes: uint64(c.Undoes),
		KeepLastEdit: c.KeepLastEdit, Portable: c.Portable, Author: wire.PutFixed(c.Author), Signature: c.Signature,
		AuthorName: c.AuthorName, Renew: c.Renew, Key: wire.PutFixed(c.Key), Move: c.Move.Bytes(),
	}
}

func fromWireCommit(w *wireCommit) (c CommitCmd, err error) {
	c = CommitCmd{Origin: Origin(w.Origin), Message: string(w.Message), Acked: id.Sequence(w.Acked)}
	c.Undoes = id.Revision(w.Undoes)
	c.KeepLastEdit = w.KeepLastEdit
	c.Renew = w.Renew
	c.Portable = w.Portable
	c.Signature = wire.BytesOrNil(string(w.Signature))
	c.AuthorName = w.AuthorName
	if c.Author, err = wire.GetFixed[id.Node](w.Author); err != nil {
		return c, err
	}
	if c.Key, err = wire.GetFixed[Key](w.Key); err != nil {
		return c, err
	}
	if c.Move, err = ParseMove(w.Move); err != nil {
		return c, err
	}
	if c.Changes, err = decodeChanges(w.Changes); err != nil {
		return c, err
	}
	c.Folder, err = wire.GetFixed[id.Folder](w.Folder)
	return c, err
}

func encodeChanges(changes []entry.Change) []byte {
	b := binary.AppendUvarint(make([]byte, 0, 160*len(changes)), uint64(len(changes)))
	for i := range changes {
		b = history.AppendChange(b, &changes[i])
	}
	return b
}

func decodeChanges(b []byte) ([]entry.Change, error) {
	r := fields.NewReader(b)
	n := r.Uvarint()
	if n > uint64(min(MaxChanges, r.Len())) {
		return nil, fmt.Errorf("%w: too many changes (%d)", history.ErrCorrupt, n)
	}
	changes := make([]entry.Change, n)
	for i := range changes {
		changes[i] = history.ReadChange(r)
	}
	if !r.Done() {
		return nil, fmt.Errorf("%w: malformed changes", history.ErrCorrupt)
	}
	return changes, nil
}
