package meta

import (
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// maxMessage is the maximum length of a commit message in bytes.
const maxMessage = 16 << 10

// maxReason is the maximum length of a refusal reason in characters. Reasons may quote
// untrusted input.
const maxReason = 1 << 10

func refused(format string, a ...any) outcome {
	return outcome{Outcome: Outcome{Kind: Refused, Reason: fmt.Sprintf("%.*s", maxReason, fmt.Sprintf(format, a...))}}
}

// execute runs the command of a fully assembled proposal.
func (t *txn) execute(e logEntry, c Command, lane *rowLane) (outcome, error) {
	cluster := e.env.Lane.IsZero()
	switch c := c.(type) {
	case CommitCmd:
		return t.runCommit(e, c.Folder, lane, c.Origin, c.Message, 0, c.Acked, func(x *commit) (string, error) { return x.changes(c) })
	case RollbackCmd:
		return t.runCommit(e, c.Folder, lane, OriginRollback, c.Message, c.Target, 0, func(x *commit) (string, error) { return x.rollbackCmd(c) })
	case ResolveCmd:
		origin := OriginResolve
		if c.Keep == KeepMerged {
			origin = OriginMerge
		}
		return t.runCommit(e, c.Folder, lane, origin, c.Message, 0, 0, func(x *commit) (string, error) { return x.resolveConflict(c) })
	case TagCmd:
		if c.Folder != e.env.Lane {
			return refused("a tag command must be proposed in its folder's lane"), nil
		}
		return t.tag(e, c)
	case PruneCmd:
		return t.prune(e, c)
	case RetentionCmd:
		return refused(ReasonUnsupported), nil
	case ClusterCmd, Session, RecoverCmd:
		return refused("this command must not have a sequence number"), nil
	}
	if !cluster {
		return refused("this command must be proposed in the cluster lane"), nil
	}
	if err := t.trimOutcomes(e.env, lane, e.env.Sequence-min(e.env.Sequence, maxClusterOutcomes)); err != nil {
		return outcome{}, err
	}
	switch c := c.(type) {
	case FolderCmd:
		return t.folderCmd(e, c)
	case NodeCmd:
		return t.nodeCmd(e, c)
	case InviteCmd:
		return t.inviteCmd(e, c)
	case FeatureCmd:
		return t.feature(c)
	}
	return outcome{}, fmt.Errorf("%w: command %T", errInvariant, c)
}

// maxClusterOutcomes is the number of outcomes retained in a cluster lane, whose commands have
// no Acked field.
const maxClusterOutcomes = 256

// trimOutcomes deletes the lane's outcomes up to and including acked.
func (t *txn) trimOutcomes(env Envelope, lane *rowLane, acked id.Sequence) error {
	first := max(lane.First, 1)
	last := min(uint64(acked), uint64(env.Sequence)-1)
	lane.First = max(lane.First, last+1)
	return t.deleteOutcomes(env.Node, env.Lane, id.Sequence(first), id.Sequence(last))
}

// runCommit runs do as one commit to folder f. do can refuse the commit by returning a reason
// before it has changed anything, or by returning errOverBudget at any point.
func (t *txn) runCommit(e logEntry, f id.Folder, lane *rowLane, origin Origin, message string, target id.Revision, acked id.Sequence, do func(*commit) (string, error)) (outcome, error) {
	if f != e.env.Lane || f.IsZero() {
		return refused("a folder command must be proposed in that folder's lane"), nil
	}
	rec, ok, err := reader{t}.folder(f)
	if err != nil {
		return outcome{}, err
	}
	if !ok || rec.Removed {
		return refused("unknown or removed folder"), nil
	}
	if len(message) > maxMessage {
		return refused("commit message exceeds %d bytes", maxMessage), nil
	}
	if origin < OriginEdit || origin > OriginForget {
		return refused("unknown origin %d", origin), nil
	}
	x, err := newCommit(t, f, e.env, e.time)
	if err != nil {
		return outcome{}, err
	}
	x.origin, x.acked, x.history = origin, acked, rec.Options[optionConflicts] == conflictsHistory
	reason, err := do(x)
	if errors.Is(err, errOverBudget) {
		reason, err = errOverBudget.Error(), x.abandon()
	}
	if err != nil {
		return outcome{}, err
	}
	if reason != "" {
		return refused("%s", reason), nil
	}
	created, err := x.finish(origin, message, target)
	if err != nil {
		return outcome{}, err
	}
	if err := t.trimOutcomes(e.env, lane, acked); err != nil {
		return outcome{}, err
	}
	o := outcome{Outcome: Outcome{Kind: Accepted, Revision: created.Revision, Hash: created.Hash, Changes: x.said.Changes}, head: created, dirs: x.said.dirs}
	if created.IsNone() {
		o.Kind, o.head = Unchanged, x.head
	}
	return o, nil
}

// changes validates the changes in cmd and applies them in order.
func (c *commit) changes(cmd CommitCmd) (reason string, err error) {
	all := cmd.Changes
	if ok, err := c.holds(cmd.Seen); err != nil {
		return "", err
	} else if ok {
		c.seen = cmd.Seen
	}
	for i := range all {
		if reason := all[i].check(); reason != "" {
			return fmt.Sprintf("change %d: %s", i, reason), nil
		}
	}
	for _, ch := range all {
		switch ch.Op {
		case OpPut:
			err = c.put(ch)
		case OpDelete:
			err = c.delete(ch)
		case OpMove:
			err = c.move(ch)
		}
		if err == nil {
			err = c.checkBudget()
		}
		if err != nil {
			return "", fmt.Errorf("apply change to %q: %w", string(ch.Path), err)
		}
	}
	return "", nil
}

// check returns the reason why ch is invalid, or "". It also clears the Entry fields that do
// not apply to the entry's kind.
func (c *Change) check() string {
	if err := c.Path.Check(); err != nil {
		return err.Error()
	}
	switch c.Op {
	case OpPut:
		e, ok := c.Entry.normal()
		if !ok {
			return fmt.Sprintf("%q: not a valid entry", string(c.Path))
		}
		c.Entry = e
		if c.Mask == 0 || c.Mask&^FieldsAll != 0 {
			return fmt.Sprintf("%q: invalid field mask %#x", string(c.Path), uint8(c.Mask))
		}
	case OpDelete:
	case OpMove:
		if err := c.From.Check(); err != nil {
			return err.Error()
		}
	default:
		return fmt.Sprintf("%q: unknown operation %d", string(c.Path), c.Op)
	}
	return ""
}

// rollbackCmd validates and applies a rollback.
func (c *commit) rollbackCmd(cmd RollbackCmd) (reason string, err error) {
	if cmd.Path != "" {
		if err := cmd.Path.Check(); err != nil {
			return err.Error(), nil
		}
	}
	if cmd.Target != 0 || cmd.TargetHash != [8]byte{} {
		if ok, err := c.holds(Base{Revision: cmd.Target, Hash: cmd.TargetHash}); err != nil {
			return "", err
		} else if !ok {
			return fmt.Sprintf("revision %s is not in this folder's history or has a different hash", cmd.Target), nil
		}
	}
	if run, ok, err := c.prunedRange(cmd.Target); err != nil || ok {
		return run.refusal(cmd.Target), err
	}
	if len(cmd.Undelete) > 0 {
		return c.undelete(cmd)
	}
	return c.rollback(cmd.Path, cmd.Target)
}

// tag sets or removes a tag.
func (t *txn) tag(e logEntry, c TagCmd) (outcome, error) {
	if err := id.CheckName(c.Name); err != nil {
		return refused("tag: %v", err), nil
	}
	key := tagKey(c.Folder, c.Name)
	if _, ok, err := t.Get(key); err != nil {
		return outcome{}, err
	} else if ok != c.Remove {
		if ok {
			return refused("tag %q already exists", c.Name), nil
		}
		return refused("tag %q does not exist", c.Name), nil
	}
	if c.Remove {
		t.delete(key)
		return outcome{Outcome: Outcome{Kind: Accepted}}, nil
	}
	s, err := reader{t}.state(c.Folder)
	if err != nil {
		return outcome{}, err
	}
	if c.Revision == 0 || uint64(c.Revision) > s.Revision {
		return refused("revision %s does not exist", c.Revision), nil
	}
	if _, pruned, err := (reader{t}).pruned(c.Folder); err != nil {
		return outcome{}, err
	} else if run, ok := pruned.find(c.Revision); ok {
		return refused("%s", run.refusal(c.Revision)), nil
	}
	t.set(key, packRow(&rowTag{Revision: uint64(c.Revision), Time: e.time, Node: putFixed(e.env.Node)}))
	return outcome{Outcome: Outcome{Kind: Accepted}}, nil
}

// timestamp returns the time that the leader assigned to the entry.
func (e logEntry) timestamp() time.Time { return fromNanos(e.time) }
