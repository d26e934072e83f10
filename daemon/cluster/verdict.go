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
	// removed means that the peer's cluster has removed this node.
	removed
	// replaced means that another daemon has used this node's key to take its place.
	replaced
)

// vitality describes what is left of a node's own cluster.
type vitality struct {
	// viable is true if it has a leader, or enough voters online to elect one.
	viable bool
	// applied is the last log index that the node or an online member has applied.
	applied uint64
}

// judge compares how this node regards a peer with how the peer regards this node.
func judge(mine, theirs join.MemberStatus, own vitality) verdict {
	switch {
	case mine.Lost:
		return judgeLost(theirs)
	case !mine.Member || theirs.Member:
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

// judgeLost is judge for a peer that was dropped by a recovery of this node's cluster.
func judgeLost(theirs join.MemberStatus) verdict {
	if theirs.Member && !theirs.Split {
		return undecided // it is about to follow
	}
	if theirs.Member || theirs.Lost || theirs.Former {
		return split
	}
	return undecided
}
