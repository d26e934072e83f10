package meta

import (
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/wire"
)

// maxReason is the maximum length of a refusal reason in characters. Reasons may quote
// untrusted input.
const maxReason = 1 << 10

func refused(format string, a ...any) Outcome {
	return Outcome{Kind: Refused, Reason: fmt.Sprintf("%.*s", maxReason, fmt.Sprintf(format, a...))}
}

// execute runs the command of a fully assembled proposal.
func (t *txn) execute(e logEntry, c command.Command, lane *rowLane) (Outcome, error) {
	if forOwner, err := t.isForOwner(c); err != nil || forOwner {
		return refused(ReasonMirror), err
	}
	cluster := e.env.Lane.IsZero()
	switch c := c.(type) {
	case command.CommitCmd:
		if err := t.trimOutcomes(e.env, lane, c.Acked); err != nil {
			return Outcome{}, err
		}
		result, err := t.commitCmd(e, c)
		return result.Outcome, err
	case command.RollbackCmd:
		return t.rollbackCmd(e, c)
	case command.ResolveCmd:
		return t.resolveCmd(e, c)
	case command.TagCmd:
		if c.Folder != e.env.Lane {
			return refused("a tag command must be proposed in its folder's lane"), nil
		}
		return t.tag(e, c)
	case command.PruneCmd:
		return t.prune(e, c)
	case command.ClusterCmd, command.Session, command.RecoverCmd:
		return refused("this command must not have a sequence number"), nil
	}
	if !cluster {
		return refused("this command must be proposed in the cluster lane"), nil
	}
	if err := t.trimOutcomes(e.env, lane, e.env.Sequence-min(e.env.Sequence, maxClusterOutcomes)); err != nil {
		return Outcome{}, err
	}
	switch c := c.(type) {
	case command.FolderCmd:
		return t.folderCmd(e, c)
	case command.ShareCmd:
		return t.shareCmd(e, c)
	case command.GuestCommitCmd:
		return t.guestCommit(e, c)
	case command.MirrorCmd:
		return t.mirrorCmd(e, c)
	case command.PurgeCmd:
		return t.purge(e, c)
	case command.NodeCmd:
		return t.nodeCmd(e, c)
	case command.KeeperCmd:
		return t.keeperCmd(e, c)
	case command.InviteCmd:
		return t.inviteCmd(e, c)
	}
	return Outcome{}, fmt.Errorf("unhandled command %T", c)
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

// tag sets or removes a tag.
func (t *txn) tag(e logEntry, c command.TagCmd) (Outcome, error) {
	if err := id.CheckName(c.Name); err != nil {
		return refused("tag: %v", err), nil
	}
	key := tagKey(c.Folder, c.Name)
	if _, ok, err := t.Get(key); err != nil {
		return Outcome{}, err
	} else if ok != c.Remove {
		if ok {
			return refused("tag %q already exists", c.Name), nil
		}
		return refused("tag %q does not exist", c.Name), nil
	}
	if c.Remove {
		if err := t.announce(e, Action{Kind: ActionTagRemove, Folder: c.Folder, Tag: c.Name}); err != nil {
			return Outcome{}, err
		}
		t.delete(key)
		return Outcome{Kind: Accepted}, nil
	}
	s, err := reader{t}.state(c.Folder)
	if err != nil {
		return Outcome{}, err
	}
	if c.Revision == 0 || uint64(c.Revision) > s.Revision {
		return refused("revision %s does not exist", c.Revision), nil
	}
	if _, pruned, err := (reader{t}).pruned(c.Folder); err != nil {
		return Outcome{}, err
	} else if run, ok := pruned.find(c.Revision); ok {
		return refused("%s", prunedRefusal(run, c.Revision)), nil
	}
	t.set(key, packRow(&rowTag{Revision: uint64(c.Revision), Time: e.time, Node: wire.PutFixed(e.env.Node)}))
	return Outcome{Kind: Accepted}, nil
}

// timestamp returns the time that the leader assigned to the entry.
func (e logEntry) timestamp() time.Time { return wire.FromNanos(e.time) }
