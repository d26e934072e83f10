package meta

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const recognitionDomain = "lockstep share recognition v1\x00"

// Recognition returns the secret by which the share's guest can tell a machine that has this state from a
// stranger. The share's ID never leaves the members, so having seen the invitation does not reveal it.
func (s Share) Recognition() id.Digest {
	return id.Sum(slices.Concat([]byte(recognitionDomain), s.ID[:], s.Invitation[:], s.Guest[:], s.Salt[:]))
}

// Departures returns a digest that changes whenever a key stops being a member's, or zero if none has. Whoever
// has left may know the Recognition of each share whose SaltedAfter differs from it.
func (v *View) Departures() (id.Digest, error) {
	former, err := v.FormerNodes()
	if err != nil {
		return id.Digest{}, err
	}
	cluster, err := v.Cluster()
	if err != nil {
		return id.Digest{}, err
	}
	if len(former) == 0 && cluster.Recoveries == 0 {
		return id.Digest{}, nil
	}
	data := binary.BigEndian.AppendUint64(nil, cluster.Recoveries)
	keys := slices.SortedFunc(maps.Keys(former), func(a, b id.Node) int { return bytes.Compare(a[:], b[:]) })
	for _, key := range keys {
		data = append(data, key[:]...)
	}
	return id.Sum(data), nil
}

// saltShare leaves ChangedBy alone, because it grants nothing.
func (t *txn) saltShare(c ShareCmd) (Outcome, error) {
	s, ok, err := reader{t}.share(c.ID)
	switch {
	case err != nil:
		return Outcome{}, err
	case !ok || s.Revoked:
		return refused(ReasonShareEnded), nil
	case s.SaltedAfter == c.SaltedAfter: // Another member was faster, and the guest may have its result.
		return s.outcome(Unchanged), nil
	}
	s.Salt = c.Salt
	s.SaltedAfter = c.SaltedAfter
	t.putShare(s)
	return s.outcome(Accepted), nil
}
