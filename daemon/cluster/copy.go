package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
)

// copyInviteTTL is the lifetime of the invite that admits a copy. It is used at once.
const copyInviteTTL = time.Minute

// checkCopy returns join.ErrRemoved unless original is a member, and may therefore admit others.
func (a *Admission) checkCopy(original id.Node) error {
	st, err := a.Standing(original)
	if err != nil {
		return err
	}
	if !st.Member {
		return join.ErrRemoved
	}
	return nil
}

// inviteCopy commits an invite on behalf of a copy's original, and returns its hash.
func (a *Admission) inviteCopy(ctx context.Context, original id.Node) (id.Digest, error) {
	hash := meta.InviteOnBehalf(original, join.NewSecret().Hash())
	expires := a.opts.Quorum.LeaderTime().Add(copyInviteTTL)
	out, err := a.opts.Proposer.Do(ctx, meta.InviteCmd{Op: meta.InviteAdd, Hash: hash, Role: meta.RoleAuto, Expires: expires})
	if err != nil {
		return hash, fmt.Errorf("%w: %w", join.ErrUnavailable, err)
	}
	if out.Kind == meta.Refused {
		return hash, errors.New(out.Reason)
	}
	// The local state is now current, and may show that the original has been removed.
	return hash, a.checkCopy(original)
}

// LacksCommit reports whether this node has the folder of c, but not c itself.
func (a *Admission) LacksCommit(c join.Commit) (bool, error) {
	v := a.opts.Machine.View()
	defer v.Close()
	_, known, err := v.Folder(c.Folder)
	if err != nil || !known {
		return false, err
	}
	own, found, err := v.Commit(c.Folder, c.Revision)
	if err != nil {
		return false, err
	}
	return !found || own.Hash != c.Hash, nil
}

// KnownVersions returns the result of s.Known on this node's history.
func (a *Admission) KnownVersions(s join.Versions) (int, error) {
	v := a.opts.Machine.View()
	defer v.Close()
	return s.Known(v)
}
