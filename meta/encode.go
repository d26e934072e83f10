package meta

import (
	"errors"
	"fmt"
	"strings"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// MaxChanges is the format's limit on the number of changes in a commit. Leaders enforce the
// stricter MaxWeight.
const MaxChanges = 1 << 18

// MaxWeight limits the total Weight of a commit's changes. It allows about 60,000 changes with
// short paths, or 5 MiB of path names. LogEntries rejects heavier commits. A commit within
// MaxWeight always fits in MaxCommand.
const MaxWeight = MaxCommand - 64<<10

// Weight estimates the cost of c for comparison with MaxWeight. It exceeds the encoded size in
// bytes and is about an eighth of the memory needed to apply c if it conflicts. Paths count
// three times because a conflict stores them in the outcome, the record and the index.
// Ancestors beyond freeDepth add weight because each may have to be created.
func (c Change) Weight() int {
	deeper := max(0, strings.Count(string(c.Path), "/")-freeDepth)
	return 256 + 3*(len(c.Path)+len(c.From)+len(c.Entry.Target)) + deeper*(128+min(len(c.Path), id.MaxPath)/2)
}

// freeDepth is the directory depth up to which ancestors add no weight. Few real trees are
// deeper.
const freeDepth = 16

func checkWeight(sum int) error {
	if sum > MaxWeight {
		return fmt.Errorf("commit with weight %d: %w (limit %d)", sum, ErrTooLarge, MaxWeight)
	}
	return nil
}

// CheckWeight returns an error wrapping ErrTooLarge if c exceeds MaxWeight. The caller should
// then split the commit.
func CheckWeight(c Command) error {
	commit, _ := c.(CommitCmd)
	sum := 0
	for _, ch := range commit.Changes {
		sum += ch.Weight()
	}
	return checkWeight(sum)
}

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
	case RollbackCmd:
		var undelete [][]byte
		for _, p := range c.Undelete {
			undelete = append(undelete, []byte(p))
		}
		w = &wireRollback{putFixed(c.Folder), bytesOrNil(c.Path), uint64(c.Target), putFixed(c.TargetHash), bytesOrNil(c.Message), undelete}
	case ResolveCmd:
		w = &wireResolve{putFixed(c.Folder), c.Conflict, uint8(c.Keep), uint64(c.Seen.Revision), putFixed(c.Seen.Hash), toWireEntry(c.Entry), bytesOrNil(c.Message)}
	case FolderCmd:
		w = &wireFolderCmd{uint8(c.Op), putFixed(c.ID), c.Name, c.Options}
	case NodeCmd:
		w = &wireNodeCmd{uint8(c.Op), toWireNode(c.Record), putFixed(c.Invite), putFixed(c.Old), uint64(c.Limit)}
	case InviteCmd:
		w = &wireInviteCmd{uint8(c.Op), putFixed(c.Hash), uint8(c.Role), nanos(c.Expires)}
	case ClusterCmd:
		w = &wireClusterCmd{putFixed(c.ID), toWireNode(c.First), c.Level}
	case TagCmd:
		w = &wireTag{putFixed(c.Folder), c.Name, uint64(c.Revision), c.Remove}
	case RetentionCmd:
		w = &wireRetention{putFixed(c.Folder), c.Policy}
	case PruneCmd:
		p := &wirePrune{Folder: putFixed(c.Folder), Policy: c.Policy, Later: c.DeferSweep, Until: uint64(c.SweepUntil.Revision), UntilPath: []byte(c.SweepUntil.Path)}
		for _, r := range c.Drop {
			p.Drop = append(p.Drop, wireRange{uint64(r.First), uint64(r.Last)})
		}
		w = p
	case FeatureCmd:
		w = &wireFeature{c.Level}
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
	longest := 0
	if len(data) >= prescanThreshold {
		var err error
		if longest, err = prescan(data); err != nil {
			return nil, fmt.Errorf("command kind %d: %w", kind, err)
		}
	}
	switch kind {
	case kindSession:
		return Session{}, unpack(data, &wireEmpty{})
	case kindCommit:
		// Preallocate, because growing the slice would double peak memory.
		if longest > 0 {
			all := make([]Change, 0, longest)
			c, err := streamCommit(data, func(ch Change) { all = append(all, ch) })
			if c.Changes = all; !errors.Is(err, errLayout) {
				return commandOr(c, err)
			}
		}
		return decodeInto(data, &wireCommit{Changes: make([]wireChange, 0, longest)}, fromWireCommit)
	case kindRollback:
		return decodeAs(data, fromWireRollback)
	case kindResolve:
		return decodeAs(data, fromWireResolve)
	case kindFolder:
		return decodeAs(data, fromWireFolderCmd)
	case kindNode:
		return decodeAs(data, fromWireNodeCmd)
	case kindInvite:
		return decodeAs(data, fromWireInviteCmd)
	case kindCluster:
		return decodeAs(data, fromWireClusterCmd)
	case kindTag:
		return decodeAs(data, fromWireTag)
	case kindRetention:
		return decodeAs(data, func(w *wireRetention) (RetentionCmd, error) {
			f, err := getFixed[id.Folder](w.Folder)
			return RetentionCmd{f, w.Policy}, err
		})
	case kindPrune:
		return decodeAs(data, fromWirePrune)
	case kindFeature:
		return decodeAs(data, func(w *wireFeature) (FeatureCmd, error) { return FeatureCmd{w.Level}, nil })
	case kindRecover:
		return decodeAs(data, func(w *wireRecover) (RecoverCmd, error) { return RecoverCmd{w.Recoveries}, nil })
	}
	return nil, fmt.Errorf("command kind %d: %w", kind, ErrNewer)
}

func commandOr(c Command, err error) (Command, error) {
	if err != nil {
		return nil, err
	}
	return c, nil
}

// decodeAs unpacks data into a fresh W and converts it.
func decodeAs[W any, C Command](data []byte, from func(*W) (C, error)) (Command, error) {
	return decodeInto(data, new(W), from)
}

func decodeInto[W any, C Command](data []byte, w *W, from func(*W) (C, error)) (Command, error) {
	if err := unpack(data, w); err != nil {
		return nil, err
	}
	c, err := from(w)
	if err != nil {
		return nil, fmt.Errorf("decode %T: %w", c, err)
	}
	return c, nil
}

func toWireCommit(c CommitCmd) *wireCommit {
	w := &wireCommit{putFixed(c.Folder), uint8(c.Origin), bytesOrNil(c.Message), make([]wireChange, len(c.Changes)), uint64(c.Acked),
		uint64(c.Seen.Revision), putFixed(c.Seen.Hash)}
	for i, ch := range c.Changes {
		e := toWireEntry(ch.Entry)
		w.Changes[i] = wireChange{
			Op: uint8(ch.Op), Path: bytesOrNil(ch.Path), From: bytesOrNil(ch.From),
			Own: uint64(ch.Base.Own), Revision: uint64(ch.Base.Revision), Hash: putFixed(ch.Base.Hash), Mask: uint8(ch.Mask),
			Kind: e.Kind, Mode: e.Mode, MTime: e.MTime, Size: e.Size, Content: e.Content, Manifest: e.Manifest, Target: e.Target,
		}
	}
	return w
}

func fromWireCommit(w *wireCommit) (c CommitCmd, err error) {
	if len(w.Changes) > MaxChanges {
		return c, fmt.Errorf("%w: too many changes (%d)", ErrCorrupt, len(w.Changes))
	}
	c = CommitCmd{Origin: Origin(w.Origin), Message: string(w.Message), Acked: id.Sequence(w.Acked), Changes: make([]Change, len(w.Changes))}
	if c.Folder, err = getFixed[id.Folder](w.Folder); err != nil {
		return c, err
	}
	c.Seen.Revision = id.Revision(w.Seen)
	if c.Seen.Hash, err = getFixed[[8]byte](w.Hash); err != nil {
		return c, err
	}
	for i := range w.Changes {
		if c.Changes[i], err = fromWireChange(&w.Changes[i]); err != nil {
			return c, fmt.Errorf("change %d: %w", i, err)
		}
	}
	return c, nil
}

func fromWireChange(w *wireChange) (c Change, err error) {
	c = Change{Op: Op(w.Op), Path: id.Path(w.Path), From: id.Path(w.From), Mask: Fields(w.Mask)}
	c.Base = Base{Own: id.Sequence(w.Own), Revision: id.Revision(w.Revision)}
	if c.Base.Hash, err = getFixed[[8]byte](w.Hash); err != nil {
		return c, err
	}
	c.Entry, err = fromWireEntry(wireEntry{w.Kind, w.Mode, w.MTime, w.Size, w.Content, w.Manifest, w.Target})
	return c, err
}

func toWireEntry(e Entry) wireEntry {
	return wireEntry{uint8(e.Kind), e.Mode, e.MTime, e.Size, putFixed(e.Content), putFixed(e.Manifest), bytesOrNil(e.Target)}
}

func fromWireEntry(w wireEntry) (e Entry, err error) {
	e = Entry{Kind: Kind(w.Kind), Mode: w.Mode, MTime: w.MTime, Size: w.Size, Target: string(w.Target)}
	if e.Content, err = getFixed[id.Digest](w.Content); err != nil {
		return e, err
	}
	e.Manifest, err = getFixed[id.Digest](w.Manifest)
	return e, err
}

func fromWireRollback(w *wireRollback) (c RollbackCmd, err error) {
	c = RollbackCmd{Path: id.Path(w.Path), Target: id.Revision(w.Target), Message: string(w.Message)}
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
	c = FolderCmd{Op: FolderOp(w.Op), Name: w.Name}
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
	c = ClusterCmd{Level: w.Level}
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
	c.Policy, c.DeferSweep, c.SweepUntil = w.Policy, w.Later, Position{id.Revision(w.Until), id.Path(w.UntilPath)}
	return c, nil
}
