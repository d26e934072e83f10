package meta

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// rowVersion is the first byte of every msgpack row.
const rowVersion = 1

type rowCluster struct {
	ID         []byte `codec:"i"`
	Reserved   uint32 `codec:"l"` // see reservedValue
	Created    int64  `codec:"t"`
	Recoveries uint64 `codec:"r,omitempty"`

	RelayAddress string `codec:"a,omitempty"`
	RelayKey     []byte `codec:"k,omitempty"`
	RelaySecret  []byte `codec:"s,omitempty"`
}

// reservedValue has no meaning, but is part of the stored format.
const reservedValue = 1

type rowNode struct {
	ID         []byte `codec:"i"`
	Name       string `codec:"n,omitempty"`
	Address    string `codec:"a,omitempty"`
	Role       uint8  `codec:"r,omitempty"`
	AdmittedBy []byte `codec:"b,omitempty"`
	Signature  []byte `codec:"s,omitempty"`
	Added      int64  `codec:"t,omitempty"`
	Server     bool   `codec:"v,omitempty"`
	PublicURL  string `codec:"u,omitempty"`
	Title      string `codec:"l,omitempty"`
}

// rowFormerIDs lists a node's previous IDs, newest first.
type rowFormerIDs struct {
	Nodes [][]byte `codec:"n"`
}

// maxFormerIDs is the number of previous IDs remembered per node.
const maxFormerIDs = 64

type rowFolder struct {
	Name      string            `codec:"n"`
	Removed   bool              `codec:"d,omitempty"`
	Options   map[string]string `codec:"p,omitempty"`
	Created   int64             `codec:"t"`
	CreatedBy []byte            `codec:"b,omitempty"`

	Restorable bool   `codec:"u,omitempty"`
	RemovedAt  int64  `codec:"e,omitempty"`
	RemovedBy  []byte `codec:"w,omitempty"`
	Purges     uint64 `codec:"g,omitempty"`
}

// rowState holds a folder's head and totals. Writing it makes a new revision visible.
type rowState struct {
	Revision  uint64 `codec:"r"`
	Hash      []byte `codec:"h,omitempty"`
	Files     uint64 `codec:"f,omitempty"`
	Dirs      uint64 `codec:"d,omitempty"`
	Symlinks  uint64 `codec:"l,omitempty"`
	Bytes     uint64 `codec:"b,omitempty"`
	Conflicts uint64 `codec:"c,omitempty"` // number of conflict records ever created
	Open      uint64 `codec:"o,omitempty"`
	Records   []byte `codec:"x,omitempty"` // see Commit.Records

	// The rest is set only in a mirror.
	Cursor      uint64 `codec:"m,omitempty"`
	CursorHash  []byte `codec:"n,omitempty"`
	StagedPages int    `codec:"p,omitempty"`
	StagedBytes uint64 `codec:"s,omitempty"`
	Authors     int    `codec:"a,omitempty"` // number of keyAuthor rows
}

type rowCommit struct {
	Time     int64  `codec:"t"`
	Node     []byte `codec:"n,omitempty"`
	Sequence uint64 `codec:"s,omitempty"`
	Origin   uint8  `codec:"o"`
	Message  []byte `codec:"m,omitempty"`
	Target   uint64 `codec:"g,omitempty"`
	Changes  uint64 `codec:"c"`
	Effects  []byte `codec:"e"`
	Hash     []byte `codec:"h"`
	Records  []byte `codec:"x,omitempty"`
	DirTimes uint64 `codec:"d,omitempty"`
	Saved    int64  `codec:"v,omitempty"`
	Carrier  []byte `codec:"w,omitempty"`
	ID       []byte `codec:"i,omitempty"`
	Move     []byte `codec:"l,omitempty"`
}

type rowConflict struct {
	ID         []byte `codec:"p"`
	CopyID     []byte `codec:"c,omitempty"`
	Kind       uint8  `codec:"k"`
	State      uint8  `codec:"s"`
	Base       uint64 `codec:"b,omitempty"`
	Winner     uint64 `codec:"w,omitempty"`
	Loser      uint64 `codec:"l,omitempty"`
	WinnerNode []byte `codec:"x,omitempty"`
	LoserNode  []byte `codec:"y,omitempty"`
	Time       int64  `codec:"t"`
	ResolvedBy []byte `codec:"n,omitempty"`
	ResolvedAt uint64 `codec:"r,omitempty"`
	Resolution string `codec:"o,omitempty"`
	Hidden     bool   `codec:"h,omitempty"`
	FrozenAt   uint64 `codec:"f,omitempty"`
}

type rowTag struct {
	Revision uint64 `codec:"r"`
	Time     int64  `codec:"t"`
	Node     []byte `codec:"n,omitempty"`
}

type rowSession struct {
	Session []byte `codec:"s"`
	// Ended lists the most recent previous sessions, newest first.
	Ended [][]byte `codec:"e,omitempty"`
}

// maxEnded is the number of previous sessions remembered per node.
const maxEnded = 8

// rowLane holds a lane's last sequence number and the progress of an incomplete multi-part
// body.
type rowLane struct {
	Last      uint64 `codec:"l,omitempty"`
	PartSeq   uint64 `codec:"s,omitempty"`
	PartHash  []byte `codec:"h,omitempty"`
	PartNext  int    `codec:"k,omitempty"`
	PartCount int    `codec:"n,omitempty"`
	// PartSession is the session that sent the parts. A later session cannot complete them.
	PartSession []byte `codec:"i,omitempty"`
	// First is the lowest sequence whose outcome may still be stored.
	First uint64 `codec:"f,omitempty"`
	// AllowGap lets the next proposal skip sequence numbers; see laneWriter.allowsGap.
	AllowGap bool `codec:"j,omitempty"`
}

type rowOutcome struct {
	Entry    []byte `codec:"e"`
	Kind     uint8  `codec:"k"`
	Reason   string `codec:"m,omitempty"`
	Revision uint64 `codec:"r,omitempty"`
	Hash     []byte `codec:"h,omitempty"`
	Detail   []byte `codec:"d,omitempty"`
}

type rowInvite struct {
	Role    uint8  `codec:"r,omitempty"`
	Expires int64  `codec:"e,omitempty"`
	Added   int64  `codec:"t"`
	AddedBy []byte `codec:"b,omitempty"`
	UsedBy  []byte `codec:"u,omitempty"`
	Revoked bool   `codec:"x,omitempty"`
}

func packRow(v any) []byte { return wire.Pack([]byte{rowVersion}, v) }

// unpackRow is the inverse of packRow.
func unpackRow(b []byte, v any) error {
	if len(b) == 0 {
		return fmt.Errorf("%w: empty row for %T", ErrCorrupt, v)
	}
	if b[0] != rowVersion {
		return fmt.Errorf("row version %d for %T: %w", b[0], v, wire.ErrNewer)
	}
	return wire.Unpack(b[1:], v)
}

func (c Commit) row() *rowCommit {
	return &rowCommit{
		wire.Nanos(c.Time), wire.PutFixed(c.Node), uint64(c.Sequence), uint8(c.Origin), wire.BytesOrNil(c.Message),
		uint64(c.Target), c.Changes, wire.PutFixed(c.Effects), wire.PutFixed(c.Hash), wire.PutFixed(c.Records),
		c.DirTimes, wire.Nanos(c.Saved), wire.PutFixed(c.Carrier), wire.PutFixed(c.ID), c.Move.Bytes(),
	}
}

func decodeCommit(f id.Folder, r id.Revision, b []byte) (Commit, error) {
	w := new(rowCommit)
	if err := unpackRow(b, w); err != nil {
		return Commit{}, err
	}
	c := Commit{
		Folder: f, Revision: r, Time: wire.FromNanos(w.Time), Sequence: id.Sequence(w.Sequence),
		Origin: command.Origin(w.Origin), Message: string(w.Message), Target: id.Revision(w.Target), Changes: w.Changes,
		DirTimes: w.DirTimes, Saved: wire.FromNanos(w.Saved),
	}
	var e1, e2, e3, e4, e5, e6, e7 error
	c.Node, e1 = wire.GetFixed[id.Node](w.Node)
	c.Effects, e2 = wire.GetFixed[id.Digest](w.Effects)
	c.Records, e3 = wire.GetFixed[id.Digest](w.Records)
	c.Hash, e4 = wire.GetFixed[id.Digest](w.Hash)
	c.Carrier, e5 = wire.GetFixed[id.Node](w.Carrier)
	c.ID, e6 = wire.GetFixed[command.CommitID](w.ID)
	c.Move, e7 = command.ParseMove(w.Move)
	return c, errors.Join(e1, e2, e3, e4, e5, e6, e7)
}

func (c Conflict) row() *rowConflict {
	return &rowConflict{
		wire.PutFixed(c.ID), wire.PutFixed(c.CopyID), uint8(c.Kind), uint8(c.State), uint64(c.Base), uint64(c.Winner),
		uint64(c.Loser), wire.PutFixed(c.WinnerNode), wire.PutFixed(c.LoserNode), wire.Nanos(c.Time),
		wire.PutFixed(c.ResolvedBy), uint64(c.ResolvedAt), c.Resolution, c.Hidden, uint64(c.frozenAt),
	}
}

func decodeConflict(f id.Folder, n uint64, b []byte) (Conflict, error) {
	w := new(rowConflict)
	if err := unpackRow(b, w); err != nil {
		return Conflict{}, err
	}
	c := Conflict{Folder: f, Number: n, frozenAt: id.Revision(w.FrozenAt), Kind: command.ConflictKind(w.Kind),
		State: ConflictState(w.State), Base: id.Revision(w.Base), Winner: id.Revision(w.Winner), Loser: id.Revision(w.Loser),
		Time: wire.FromNanos(w.Time), ResolvedAt: id.Revision(w.ResolvedAt), Resolution: w.Resolution, Hidden: w.Hidden}
	var e1, e2, e3, e4, e5 error
	c.WinnerNode, e1 = wire.GetFixed[id.Node](w.WinnerNode)
	c.LoserNode, e2 = wire.GetFixed[id.Node](w.LoserNode)
	c.ResolvedBy, e3 = wire.GetFixed[id.Node](w.ResolvedBy)
	c.ID, e4 = wire.GetFixed[entry.ID](w.ID)
	c.CopyID, e5 = wire.GetFixed[entry.ID](w.CopyID)
	return c, errors.Join(e1, e2, e3, e4, e5)
}

func decodeFolder(f id.Folder, b []byte) (Folder, error) {
	w := new(rowFolder)
	if err := unpackRow(b, w); err != nil {
		return Folder{}, err
	}
	by, e1 := wire.GetFixed[id.Node](w.CreatedBy)
	removedBy, e2 := wire.GetFixed[id.Node](w.RemovedBy)
	return Folder{
		ID: f, Name: w.Name, Removed: w.Removed, Options: w.Options, Created: wire.FromNanos(w.Created), CreatedBy: by,
		Restorable: w.Restorable, RemovedAt: wire.FromNanos(w.RemovedAt), RemovedBy: removedBy, Purges: w.Purges,
	}, errors.Join(e1, e2)
}

func (f Folder) row() *rowFolder {
	return &rowFolder{
		f.Name, f.Removed, f.Options, wire.Nanos(f.Created), wire.PutFixed(f.CreatedBy), f.Restorable,
		wire.Nanos(f.RemovedAt), wire.PutFixed(f.RemovedBy), f.Purges,
	}
}

func decodeNode(b []byte) (command.NodeRecord, error) {
	w := new(rowNode)
	if err := unpackRow(b, w); err != nil {
		return command.NodeRecord{}, err
	}
	n, e1 := wire.GetFixed[id.Node](w.ID)
	by, e2 := wire.GetFixed[id.Node](w.AdmittedBy)
	return command.NodeRecord{
		ID: n, Name: w.Name, Address: w.Address, Role: command.Role(w.Role),
		AdmittedBy: by, Signature: w.Signature, Added: wire.FromNanos(w.Added), Server: w.Server,
		PublicURL: w.PublicURL, Title: w.Title,
	}, errors.Join(e1, e2)
}

func packNode(r command.NodeRecord) []byte {
	return packRow(&rowNode{
		ID: wire.PutFixed(r.ID), Name: r.Name, Address: r.Address, Role: uint8(r.Role),
		AdmittedBy: wire.PutFixed(r.AdmittedBy), Signature: r.Signature, Added: wire.Nanos(r.Added), Server: r.Server,
		PublicURL: r.PublicURL, Title: r.Title,
	})
}

func decodeInvite(h id.Digest, b []byte) (Invite, error) {
	w := new(rowInvite)
	if err := unpackRow(b, w); err != nil {
		return Invite{}, err
	}
	by, e1 := wire.GetFixed[id.Node](w.AddedBy)
	used, e2 := wire.GetFixed[id.Node](w.UsedBy)
	return Invite{
		Hash: h, Role: command.Role(w.Role), Expires: wire.FromNanos(w.Expires), Added: wire.FromNanos(w.Added),
		AddedBy: by, UsedBy: used, Revoked: w.Revoked,
	}, errors.Join(e1, e2)
}

func (i Invite) row() *rowInvite {
	return &rowInvite{
		uint8(i.Role), wire.Nanos(i.Expires), wire.Nanos(i.Added), wire.PutFixed(i.AddedBy), wire.PutFixed(i.UsedBy),
		i.Revoked,
	}
}
