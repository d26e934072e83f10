package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

const recognitionDomain = "lockstep share recognition v1\x00"

// Recognition returns the secret by which the share's guest can tell a machine that has this state from a
// stranger. The share's ID never leaves the members, so having seen the invitation does not reveal it.
func (s Share) Recognition() id.Digest {
	return id.Sum(slices.Concat([]byte(recognitionDomain), s.ID[:], s.Invitation[:], s.Guest[:], s.Salt[:]))
}

// NeedsSalt reports whether the share's Recognition must not be given out, because it has no salt yet or
// a former member may know it.
func (s Share) NeedsSalt() bool { return s.Salt.IsZero() || s.StaleSalt }

// updateSharesOnDeparture is updateShares for an entry by which a key stops being a member's. Whoever has that
// key knows every salt, so they all go stale. Entries of 0.3.0 keep their effect, because it had no salts.
func (w shareWriter) updateSharesOnDeparture(update func(*Share)) error {
	return w.updateShares(func(s *Share) {
		s.StaleSalt = !s.Salt.IsZero()
		update(s)
	})
}

// saltShare leaves ChangedBy alone, because it grants nothing.
func (w shareWriter) saltShare(c command.ShareCmd) (Outcome, error) {
	s, ok, err := w.txn.shares().Get(c.ID)
	switch {
	case err != nil:
		return Outcome{}, err
	case !ok || s.Revoked:
		return refused(ReasonShareEnded), nil
	case c.Salt.IsZero():
		return refused("the salt is missing"), nil
	case !s.NeedsSalt(): // Another member was faster, and the guest may have its result.
		return s.outcome(Unchanged), nil
	}
	s.Salt = c.Salt
	s.StaleSalt = false
	w.putShare(s)
	return s.outcome(Accepted), nil
}
