package rejoin

import (
	"testing"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

func TestWhoGivesWay(t *testing.T) {
	t.Parallel()
	self, peer := id.Node{1}, id.Node{2}
	var several id.Node
	for _, c := range []struct {
		name string
		facts
		want relation
	}{
		{"a member that is behind", facts{ownVoter: self, peersVoter: self, log: raftnode.Contained}, compatible},
		{"a member that has just joined", facts{ownVoter: self, peersVoter: several}, compatible},
		{"a member that is ahead of the only voter", facts{ownVoter: self, peersVoter: self, log: raftnode.Beyond}, forgotten},
		{"the voter has committed more since", facts{ownVoter: self, peersVoter: self, log: raftnode.Contradicted}, forgotten},
		{"the voter has compacted its log since", facts{ownVoter: self, peersVoter: self, foldersDiffer: true}, forgotten},
		{"only the member can tell", facts{ownVoter: self, peersVoter: self, toldForked: true}, forgotten},
		{"a second witness saw more", facts{ownVoter: self, peersVoter: self, inGap: true}, forgotten},
		{"others have got votes since", facts{ownVoter: self, peersVoter: several, log: raftnode.Contradicted}, forgotten},
		{"it has become the only voter since", facts{ownVoter: several, peersVoter: self, log: raftnode.Beyond}, forgotten},
		{"a member followed the abandoned branch", facts{ownVoter: self, peersVoter: self, inGap: true, abandoned: true}, forked},
		{"a member's store is corrupt", facts{ownVoter: self, peersVoter: self, log: raftnode.Contained, foldersDiffer: true}, forked},
		{"a former only voter was restored", facts{ownVoter: self, peersVoter: peer, log: raftnode.Contradicted}, forked},
		{"a late witness of a voter that has others now", facts{ownVoter: several, peersVoter: self, inGap: true}, forked},
		{"the leader is ahead", facts{ownVoter: peer, peersVoter: peer, log: raftnode.Beyond}, compatible},
		{"the leader contradicts a learner", facts{ownVoter: peer, peersVoter: peer, log: raftnode.Contradicted}, forked},
	} {
		c.self = self
		c.peer = peer
		if got := c.relation(); got != c.want {
			t.Errorf("%s: relation is %d, want %d", c.name, got, c.want)
		}
	}
}

// A witness never gives way to the voter that has forgotten its history.
func TestWitnessOutlastsItsVoter(t *testing.T) {
	t.Parallel()
	voter := id.Node{2}
	f := facts{self: id.Node{1}, peer: voter, ownVoter: voter, peersVoter: voter, log: raftnode.Contradicted}
	if f.isStale(true) || f.mayGiveWay() {
		t.Errorf("the voter must rejoin: %t; the witness may give way: %t", f.isStale(true), f.mayGiveWay())
	}
	f.toldForked = true
	if !f.mayGiveWay() {
		t.Error("a member does not follow a voter that has abandoned its branch")
	}
}
