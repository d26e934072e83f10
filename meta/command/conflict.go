package command

import (
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// ConflictKind identifies the operations that conflicted. The values are part of the stored
// format.
type ConflictKind uint8

// Conflict kinds. ConflictKinds is a conflict between file types, such as a file and a
// directory.
const (
	ConflictEditEdit     ConflictKind = 1
	ConflictEditDelete   ConflictKind = 2
	ConflictCreateCreate ConflictKind = 3
	ConflictRenameRename ConflictKind = 4
	ConflictKinds        ConflictKind = 5
)

// String returns the name used by `lockstep conflicts --json`.
func (k ConflictKind) String() string {
	switch k {
	case ConflictEditEdit:
		return "edit/edit"
	case ConflictEditDelete:
		return "edit/delete"
	case ConflictCreateCreate:
		return "create/create"
	case ConflictRenameRename:
		return "rename/rename"
	case ConflictKinds:
		return "kind"
	}
	return "unknown"
}

// Keep selects how a conflict is resolved. The values are part of the stored format.
type Keep uint8

// Conflict resolutions:
//
//   - KeepWinner removes the conflict copy.
//   - KeepLoser replaces the original with the conflict copy.
//   - KeepBoth closes the record and leaves both files.
//   - KeepWith replaces the original with a given entry and removes the copy.
//   - KeepMerged is KeepWith for an automatic merge. Its commit has OriginMerge.
const (
	KeepWinner Keep = 1
	KeepLoser  Keep = 2
	KeepBoth   Keep = 3
	KeepWith   Keep = 4
	KeepMerged Keep = 5
)

// String returns the name used by `lockstep conflicts --json`.
func (k Keep) String() string {
	switch k {
	case KeepWinner:
		return "current"
	case KeepLoser:
		return "other"
	case KeepBoth:
		return "both"
	case KeepWith:
		return "with"
	case KeepMerged:
		return "merge"
	}
	return "unknown"
}

// ResolveCmd closes an open conflict.
type ResolveCmd struct {
	Folder   id.Folder
	Conflict uint64
	Keep     Keep
	// Seen is the head at which the user inspected the conflict. The command is refused if the
	// path or its conflict copy has changed since.
	Seen    Base
	Entry   entry.Entry // KeepWith and KeepMerged only
	Message string
}

func (ResolveCmd) isCommand() {}

type wireResolve struct {
	Folder   []byte    `codec:"f"`
	Conflict uint64    `codec:"n"`
	Keep     uint8     `codec:"k"`
	Revision uint64    `codec:"r,omitempty"`
	Hash     []byte    `codec:"h,omitempty"`
	Entry    wireEntry `codec:"e"`
	Message  []byte    `codec:"m,omitempty"`
}

func toWireResolve(c ResolveCmd) *wireResolve {
	return &wireResolve{
		Folder: wire.PutFixed(c.Folder), Conflict: c.Conflict, Keep: uint8(c.Keep),
		Revision: uint64(c.Seen.Revision), Hash: wire.PutFixed(c.Seen.Hash),
		Entry: toWireEntry(c.Entry), Message: wire.BytesOrNil(c.Message),
	}
}

func fromWireResolve(w *wireResolve) (c ResolveCmd, err error) {
	c = ResolveCmd{
		Conflict: w.Conflict, Keep: Keep(w.Keep), Seen: Base{Revision: id.Revision(w.Revision)},
		Message: string(w.Message),
	}
	if c.Folder, err = wire.GetFixed[id.Folder](w.Folder); err != nil {
		return c, err
	}
	if c.Seen.Hash, err = wire.GetFixed[[8]byte](w.Hash); err != nil {
		return c, err
	}
	c.Entry, err = fromWireEntry(w.Entry)
	return c, err
}

type wireEntry struct {
	Kind     uint8  `codec:"k,omitempty"`
	Mode     uint32 `codec:"m,omitempty"`
	MTime    int64  `codec:"t,omitempty"`
	Size     int64  `codec:"z,omitempty"`
	Content  []byte `codec:"c,omitempty"`
	Manifest []byte `codec:"n,omitempty"`
	Target   []byte `codec:"l,omitempty"`
}

func toWireEntry(e entry.Entry) wireEntry {
	return wireEntry{
		uint8(e.Kind), e.Mode, e.ModTime.UnixNano(), e.Size, wire.PutFixed(e.Hash), wire.PutFixed(e.Manifest),
		wire.BytesOrNil(e.Target),
	}
}

func fromWireEntry(w wireEntry) (e entry.Entry, err error) {
	e = entry.Entry{
		Kind:       entry.Kind(w.Kind),
		Content:    entry.Content{Size: w.Size, Target: string(w.Target)},
		Attributes: entry.Attributes{Mode: w.Mode, ModTime: filetime.Unix(0, w.MTime)},
	}
	if e.Hash, err = wire.GetFixed[id.Digest](w.Content); err != nil {
		return e, err
	}
	e.Manifest, err = wire.GetFixed[id.Digest](w.Manifest)
	return e, err
}
