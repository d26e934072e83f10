package meta

import (
	"fmt"
	"time"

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
func (a *applier) execute(e logEntry, c command.Command, lane *rowLane) (Outcome, error) {
	if forOwner, err := a.isForOwner(c); err != nil || forOwner {
		return refused(ReasonMirror), err
	}
	cluster := e.env.Lane.IsZero()
	switch c := c.(type) {
	case command.CommitCmd:
		if err := a.lanes.trimOutcomes(e.env, lane, c.Acked); err != nil {
			return Outcome{}, err
		}
		result, err := a.revisions.commitCmd(e, c)
		if err == nil && c.Renew && result.Kind != Refused {
			err = a.shares.renewFingerprints(e)
		}
		return result.Outcome, err
	case command.RollbackCmd:
		return a.revisions.rollbackCmd(e, c)
	case command.ResolveCmd:
		return a.revisions.resolveCmd(e, c)
	case command.TagCmd:
		if c.Folder != e.env.Lane {
			return refused("a tag command must be proposed in its folder's lane"), nil
		}
		return a.folders.tag(e, c)
	case command.PruneCmd:
		return a.eraser.prune(e, c)
	case command.ClusterCmd, command.Session, command.RecoverCmd:
		return refused("this command must not have a sequence number"), nil
	}
	if !cluster {
		return refused("this command must be proposed in the cluster lane"), nil
	}
	if err := a.lanes.trimOutcomes(e.env, lane, e.env.Sequence-min(e.env.Sequence, maxClusterOutcomes)); err != nil {
		return Outcome{}, err
	}
	switch c := c.(type) {
	case command.FolderCmd:
		return a.folders.folderCmd(e, c)
	case command.ShareCmd:
		return a.shares.shareCmd(e, c)
	case command.GuestCommitCmd:
		return a.shares.guestCommit(e, c)
	case command.MirrorCmd:
		return a.revisions.mirrorCmd(e, c)
	case command.PurgeCmd:
		return a.eraser.purge(e, c)
	case command.NodeCmd:
		return a.members.nodeCmd(e, c)
	case command.KeeperCmd:
		return a.keepers.keeperCmd(e, c)
	case command.InviteCmd:
		return a.members.inviteCmd(e, c)
	case command.RelayCmd:
		return a.members.relayCmd(e, c)
	}
	return Outcome{}, fmt.Errorf("unhandled command %T", c)
}

// maxClusterOutcomes is the number of outcomes retained in a cluster lane, whose commands have
// no Acked field.
const maxClusterOutcomes = 256

// timestamp returns the time that the leader assigned to the entry.
func (e logEntry) timestamp() time.Time { return wire.FromNanos(e.time) }
