package cluster

import "github.com/lockstep-sync/lockstep/daemon/cluster/join"

// verdict is what a node concludes about a peer that it should, but does not, share a cluster with.
type verdict uint8

const (
	// undecided means that there is nothing to report or to do.
	undecided verdict = iota
	// split means that the two continue separately after a recovery, until the user chooses.
	split
	// follow means that the peer has recovered the cluster, and this node loses nothing by following.
	follow
	// awaited means that this node has recovered the cluster, and the peer should be about to follow.
	awaited
	// removed means that the peer's cluster has removed this node.
	removed
	// replaced means that another daemon has used this node's key to take its place.
	replaced
)

// vitality describes what is left of a node's own cluster.
type vitality struct {
	// viable is true if it has a leader, or enough voters online to elect one.
	viable bool
	// confirmed is true if it has a leader that depends on other nodes. The only voter leads even
	// after it has been replaced.
	confirmed bool
	// applied is the last log index that the node or an online member has applied.
	applied uint64
}

// judge compares how this node regards a peer with how the peer regards this node.
func judge(mine, theirs join.MemberStatus, own vitality) verdict {
	switch {
	case mine.Lost:
		return judgeLost(mine, theirs)
	case !mine.Member || theirs.Member:
		return undecided
	case theirs.Replaced && own.confirmed: // the log would say so, and the peer may have been removed
		return undecided
	case theirs.Replaced:
		return replaced
	}

	// Once the user has been told of a split, only the user ends it.
	carriesOn := own.viable || mine.Split
	if theirs.Lost {
		nextRecovery := theirs.Recoveries == mine.Recoveries+1 && theirs.Fork > 0
		if nextRecovery && !carriesOn && own.applied <= theirs.Fork {
			return follow
		}
		return split
	}
	switch {
	case !theirs.Former: // it was offline when this node joined
		return undecided
	case theirs.Recoveries > mine.Recoveries && carriesOn:
		return split
	}
	return removed
}

// streak counts a peer's consecutive answers with the same verdict.
type streak struct {
	verdict verdict
	answers int
}

// add counts an answer, and returns the verdict to act on. A node follows only after several answers.
// A peer that is awaited for as many is not coming, for example because it cannot dial this node.
func (s *streak) add(v verdict) verdict {
	if v != s.verdict {
		*s = streak{verdict: v}
	}
	s.answers++
	lasting := s.answers >= lastingAnswers
	switch {
	case v == follow && !lasting:
		return undecided
	case v == awaited && lasting:
		return split
	}
	return v
}

// judgeLost is judge for a peer that was dropped by a recovery of this node's cluster.
func judgeLost(mine, theirs join.MemberStatus) verdict {
	if theirs.Member && !theirs.Split && !mine.Split {
		return awaited
	}
	if theirs.Member || theirs.Lost || theirs.Former {
		return split
	}
	return undecided
}
