package meta

import (
	"encoding/binary"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/fields"
	"github.com/lockstep-sync/lockstep/internal/filetime"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// MaxChanges limits the number of changes in a commit. That many always fit in MaxCommand, unless
// they have long symlink targets, owners or extended attributes; see ChangeSize.
const MaxChanges = 20000

// MaxChangeBytes is the total ChangeSize that is certain to fit in one commit.
const MaxChangeBytes = MaxCommand - 2*MaxMessage

// ChangeSize returns the encoded size of c in bytes.
func ChangeSize(c entry.Change) int { return len(history.AppendChange(make([]byte, 0, 512), &c)) }

// encodeCommand encodes c as a version byte, a kind byte and a msgpack map.
func encodeCommand(c Command) ([]byte, error) {
	if c == nil {
		return nil, fmt.Errorf("encode command: command is nil")
	}
	var w any
	switch c := c.(type) {
	case Session:
		w = &wireEmpty{}
	case CommitCmd:
		if len(c.Changes) > MaxChanges {
			return nil, fmt.Errorf("encode commit of %d changes: %w (limit %d)", len(c.Changes), ErrTooLarge, MaxChanges)
		}
		w = toWireCommit(c)
	case GuestCommitCmd:
		if len(c.Changes) > MaxChanges {
			return nil, fmt.Errorf("encode save of %d changes: %w (limit %d)", len(c.Changes), ErrTooLarge, MaxChanges)
		}
		w = toWireGuestCommit(c)
	case ShareCmd:
		w = toWireShareCmd(c)
	case RollbackCmd:
		var undelete [][]byte
		for _, p := range c.Undelete {
			undelete = append(undelete, []byte(p))
		}
		w = &wireRollback{putFixed(c.Folder), bytesOrNil(c.Path), uint64(c.Target), putFixed(c.TargetHash), bytesOrNil(c.Message), undelete, c.Reopen}
	case ResolveCmd:
		w = &wireResolve{putFixed(c.Folder), c.Conflict, uint8(c.Keep), uint64(c.Seen.Revision), putFixed(c.Seen.Hash), toWireEntry(c.Entry), bytesOrNil(c.Message)}
	case FolderCmd:
		w = &wireFolderCmd{uint8(c.Op), putFixed(c.ID), c.Name, c.Options, nanos(c.RemovedAt)}
	case NodeCmd:
		w = &wireNodeCmd{uint8(c.Op), toWireNode(c.Record), putFixed(c.Invite), putFixed(c.Old), uint64(c.Limit)}
	case KeeperCmd:
		w = &c
	case InviteCmd:
		w = &wireInviteCmd{uint8(c.Op), putFixed(c.Hash), uint8(c.Role), nanos(c.Expires)}
	case ClusterCmd:
		w = &wireClusterCmd{putFixed(c.ID), toWireNode(c.First), reservedValue}
	case PurgeCmd:
		w = toWirePurge(c)
	case MirrorCmd:
		w = toWireMirror(c)
	case TagCmd:
		w = &wireTag{putFixed(c.Folder), c.Name, uint64(c.Revision), c.Remove}
	case PruneCmd:
		p := &wirePrune{Folder: putFixed(c.Folder), Policy: c.Policy, Later: c.DeferSweep, Until: uint64(c.SweepUntil.Revision), UntilID: putFixed(c.SweepUntil.ID)}
		for _, r := range c.Drop {
			p.Drop = append(p.Drop, wireRange{uint64(r.First), uint64(r.Last)})
		}
		w = p
	case RecoverCmd:
		w = &wireRecover{c.Recoveries}
	default:
		return nil, fmt.Errorf("encode command: unknown type %T", c)
	}
	return pack([]byte{commandVersion, byte(c.kind())}, w), nil
}

// decodeCommand is the inverse of encodeCommand. It returns ErrNewer for an unknown version,
// kind or field.
func decodeCommand(b []byte) (Command, error) {
	if len(b) < 2 {
		return nil, fmt.Errorf("%w: command of %d bytes", ErrCorrupt, len(b))
	}
	if b[0] != commandVersion {
		return nil, fmt.Errorf("command version %d: %w", b[0], ErrNewer)
	}
	kind, data := commandKind(b[1]), b[2:]
	if err := prescan(data, maxElements); err != nil {
		return nil, fmt.Errorf("command kind %d: %w", kind, err)
	}
	switch kind {
	case kindSession:
		return Session{}, unpack(data, &wireEmpty{})
	case kindCommit:
		return decodeAs(data, fromWireCommit)
	case kindGuestCommit:
		return decodeAs(data, fromWireGuestCommit)
	case kindShare:
		return decodeAs(data, fromWireShareCmd)
	case kindRollback:
		return decodeAs(data, fromWireRollback)
	case kindResolve:
		return decodeAs(data, fromWireResolve)
	case kindFolder:
		return decodeAs(data, fromWireFolderCmd)
	case kindNode:
		return decodeAs(data, fromWireNodeCmd)
	case kindKeeper:
		return decodeAs(data, func(c *KeeperCmd) (KeeperCmd, error) { return *c, nil })
	case kindInvite:
		return decodeAs(data, fromWireInviteCmd)
	case kindCluster:
		return decodeAs(data, fromWireClusterCmd)
	case kindPurge:
		return decodeAs(data, fromWirePurge)
	case kindMirror:
		return decodeAs(data, fromWireMirror)
	case kindTag:
		return decodeAs(data, fromWireTag)
	case kindPrune:
		return decodeAs(data, fromWirePrune)
	case kindRecover:
		return decodeAs(data, func(w *wireRecover) (RecoverCmd, error) { return RecoverCmd{w.Recoveries}, nil })
	}
	return nil, fmt.Errorf("command kind %d: %w", kind, ErrNewer)
}

// decodeAs unpacks data into a fresh W and converts it.
func decodeAs[W any, C Command](data []byte, from func(*W) (C, error)) (Command, error) {
	w := new(W)
	if err := unpack(data, w); err != nil {
		return nil, err
	}
	c, err := from(w)
	if err != nil {
		return nil, fmt.Errorf("decode %T: %w", c, err)
	}
	return c, nil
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
		return nil, fmt.Errorf("%w: too many changes (%d)", ErrCorrupt, n)
	}
	changes := make([]entry.Change, n)
	for i := range changes {
		changes[i] = history.ReadChange(r)
	}
	if !r.Done() {
		return nil, fmt.Errorf("%w: malformed changes", ErrCorrupt)
	}
	return changes, nil
}

func toWireCommit(c CommitCmd) *wireCommit {
	return &wireCommit{
		Folder: putFixed(c.Folder), Origin: uint8(c.Origin), Message: bytesOrNil(c.Message), Changes: encodeChanges(c.Changes),
		Acked: uint64(c.Acked), Undoes: uint64(c.Undoes), KeepLastEdit: c.KeepLastEdit,
		Portable: c.Portable, Author: putFixed(c.Author), Signature: c.Signature, AuthorName: c.AuthorName,
	}
}

func fromWireCommit(w *wireCommit) (c CommitCmd, err error) {
	c = CommitCmd{Origin: Origin(w.Origin), Message: string(w.Message), Acked: id.Sequence(w.Acked)}
	c.Undoes = id.Revision(w.Undoes)
	c.KeepLastEdit = w.KeepLastEdit
	c.Portable = w.Portable
	c.Signature = bytesOrNil(string(w.Signature))
	c.AuthorName = w.AuthorName
	if c.Author, err = getFixed[id.Node](w.Author); err != nil {
		return c, err
	}
	if c.Changes, err = decodeChanges(w.Changes); err != nil {
		return c, err
	}
	c.Folder, err = getFixed[id.Folder](w.Folder)
	return c, err
}

func toWireEntry(e entry.Entry) wireEntry {
	return wireEntry{uint8(e.Kind), e.Mode, e.ModTime.UnixNano(), e.Size, putFixed(e.Hash), putFixed(e.Manifest), bytesOrNil(e.Target)}
}

func fromWireEntry(w wireEntry) (e entry.Entry, err error) {
	e = entry.Entry{
		Kind:       entry.Kind(w.Kind),
		Content:    entry.Content{Size: w.Size, Target: string(w.Target)},
		Attributes: entry.Attributes{Mode: w.Mode, ModTime: filetime.Unix(0, w.MTime)},
	}
	if e.Hash, err = getFixed[id.Digest](w.Content); err != nil {
		return e, err
	}
	e.Manifest, err = getFixed[id.Digest](w.Manifest)
	return e, err
}

func fromWireRollback(w *wireRollback) (c RollbackCmd, err error) {
	c = RollbackCmd{Path: id.Path(w.Path), Target: id.Revision(w.Target), Message: string(w.Message), Reopen: w.Reopen}
	if c.Folder, err = getFixed[id.Folder](w.Folder); err != nil {
		return c, err
	}
	for _, p := range w.Undelete {
		c.Undelete = append(c.Undelete, id.Path(p))
	}
	c.TargetHash, err = getFixed[[8]byte](w.TargetHash)
	return c, err
}

func fromWireResolve(w *wireResolve) (c ResolveCmd, err error) {
	c = ResolveCmd{Conflict: w.Conflict, Keep: Keep(w.Keep), Seen: Base{Revision: id.Revision(w.Revision)}, Message: string(w.Message)}
	if c.Folder, err = getFixed[id.Folder](w.Folder); err != nil {
		return c, err
	}
	if c.Seen.Hash, err = getFixed[[8]byte](w.Hash); err != nil {
		return c, err
	}
	c.Entry, err = fromWireEntry(w.Entry)
	return c, err
}

func fromWireFolderCmd(w *wireFolderCmd) (c FolderCmd, err error) {
	c = FolderCmd{Op: FolderOp(w.Op), Name: w.Name, RemovedAt: fromNanos(w.RemovedAt)}
	if len(w.Options) > 0 {
		c.Options = w.Options // an empty map always decodes as nil
	}
	c.ID, err = getFixed[id.Folder](w.ID)
	return c, err
}

func toWireNode(r NodeRecord) wireNode {
	return wireNode{putFixed(r.ID), r.Name, r.Address, uint8(r.Role), putFixed(r.AdmittedBy), r.Signature, nanos(r.Added)}
}

func fromWireNode(w wireNode) (r NodeRecord, err error) {
	r = NodeRecord{Name: w.Name, Address: w.Address, Role: Role(w.Role), Signature: w.Signature, Added: fromNanos(w.Added)}
	if r.ID, err = getFixed[id.Node](w.ID); err != nil {
		return r, err
	}
	r.AdmittedBy, err = getFixed[id.Node](w.AdmittedBy)
	return r, err
}

func fromWireNodeCmd(w *wireNodeCmd) (c NodeCmd, err error) {
	c = NodeCmd{Op: NodeOp(w.Op), Limit: id.Sequence(w.Limit)}
	if c.Record, err = fromWireNode(w.Record); err != nil {
		return c, err
	}
	if c.Invite, err = getFixed[id.Digest](w.Invite); err != nil {
		return c, err
	}
	c.Old, err = getFixed[id.Node](w.Old)
	return c, err
}

func fromWireInviteCmd(w *wireInviteCmd) (c InviteCmd, err error) {
	c = InviteCmd{Op: InviteOp(w.Op), Role: Role(w.Role), Expires: fromNanos(w.Expires)}
	c.Hash, err = getFixed[id.Digest](w.Hash)
	return c, err
}

func fromWireClusterCmd(w *wireClusterCmd) (c ClusterCmd, err error) {
	if c.ID, err = getFixed[id.Cluster](w.ID); err != nil {
		return c, err
	}
	c.First, err = fromWireNode(w.First)
	return c, err
}

func fromWireTag(w *wireTag) (c TagCmd, err error) {
	c = TagCmd{Name: w.Name, Revision: id.Revision(w.Revision), Remove: w.Remove}
	c.Folder, err = getFixed[id.Folder](w.Folder)
	return c, err
}

func fromWirePrune(w *wirePrune) (c PruneCmd, err error) {
	if c.Folder, err = getFixed[id.Folder](w.Folder); err != nil {
		return c, err
	}
	for _, r := range w.Drop {
		c.Drop = append(c.Drop, RevisionRange{id.Revision(r.First), id.Revision(r.Last)})
	}
	c.Policy = w.Policy
	c.DeferSweep = w.Later
	c.SweepUntil.Revision = id.Revision(w.Until)
	c.SweepUntil.ID, err = getFixed[entry.ID](w.UntilID)
	return c, err
}
