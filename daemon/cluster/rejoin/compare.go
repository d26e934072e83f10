package rejoin

import (
	"cmp"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/raftnode"
)

// relation says how a peer's history relates to this node's.
type relation uint8

const (
	// compatible means that one of the two histories continues the other, as far as either node can tell.
	compatible relation = iota
	// forked means that they contradict each other. The node whose voters have the other history gives way.
	forked
	// forgotten means that the peer has history which this node committed as the only voter, and has lost since.
	// This node gives way, whichever of the two has more entries or the higher term.
	forgotten
)

// facts is what one heartbeat shows about a peer's history. The methods decide what follows from it.
type facts struct {
	self, peer id.Node
	// ownVoter and peersVoter are the only voters according to each node's log, or zero if there are several.
	ownVoter, peersVoter id.Node

	log raftnode.Relation
	// abandoned is true if the peer is on a branch that this history has absorbed.
	abandoned bool
	// inGap is true if the peer's newest entry has an index that this history has skipped.
	inGap bool
	// foldersDiffer is true if the peer's head of a folder is not in this history, although it should be.
	foldersDiffer bool
	// toldForked is true if the peer has found a fork between its history and that of this run.
	toldForked bool
	// mayFollowThief is true if this history has removed a machine, and its only voter has another role in the peer's.
	mayFollowThief bool
}

// relation draws the conclusion from f. The first case that applies decides, and with it who gives way.
func (f facts) relation() relation {
	differs := f.log == raftnode.Contradicted || f.inGap || f.foldersDiffer || f.toldForked
	peerHasMore := differs || f.log == raftnode.Beyond
	isOnlyVoter := f.ownVoter == f.self
	followsAnother := !f.peersVoter.IsZero() && f.peersVoter != f.self
	switch {
	case f.abandoned:
		return forked
	case f.log == raftnode.Contained && differs: // The same log has led to another state, so a store is corrupt.
		return forked
	case isOnlyVoter && followsAnother && differs: // Either of the two voters may be the one that went back.
		return forked
	case isOnlyVoter && peerHasMore:
		return forgotten
	case differs:
		return forked
	case f.peersVoter == f.self && f.log == raftnode.Beyond: // It went back to before it became the only voter.
		return forgotten
	}
	return compatible
}

// isStale reports whether to tell the peer that it was restored from an old copy, which makes it rejoin with a new
// key. startedBehind is true if its run began with less Raft state than an earlier one had.
func (f facts) isStale(startedBehind bool) bool {
	return startedBehind && f.peer != f.ownVoter // The only voter compares the histories itself, and has no votes to forget.
}

// mayGiveWay reports whether this node may act on a fork. It waits for the only voter to say that there is one,
// because that voter may have yet to find out that it is the one which forgot.
func (f facts) mayGiveWay() bool {
	if f.mayFollowThief { // A removed machine can take the vote, under any key, from a voter that has forgotten it.
		return false
	}
	awaitsVoter := f.peer == f.ownVoter
	return f.toldForked || !awaitsVoter
}

// gather compares a heartbeat, which must have a Lineage, with this node's history. After a read error it finds no
// difference, because that error is about to stop the node.
func (d *Detector) gather(from id.Node, beat peers.Heartbeat) facts {
	h := beat.Lineage
	f := facts{
		self: d.opts.Members.Self(), peer: from,
		ownVoter: d.raft.OnlyVoter(), peersVoter: h.OnlyVoter,
		log:        d.raft.Compare(beat.AppliedIndex, h.Entry),
		toldForked: h.Forked && h.Of == d.opts.Session,
	}
	v := d.opts.Machine.View()
	defer v.Close()
	if f.ownVoter == from && f.peersVoter != from {
		restrictions, _ := v.Restrictions()
		f.mayFollowThief = len(restrictions.Removals) > 0
	}
	if f.log != raftnode.Contained {
		f.abandoned, _ = v.IsAbandoned(h.Entry.Hash)
		f.inGap, _ = v.InGap(cmp.Or(h.Entry.Index, beat.AppliedIndex))
	}
	// A heartbeat's folders are no newer than its entry.
	applied, _ := v.AppliedIndex()
	peerIsBehind := h.Entry.Index != 0 && h.Entry.Index <= applied
	for _, folder := range beat.Folders {
		if lacksHead(v, folder, peerIsBehind && f.log == raftnode.Unknown) {
			f.foldersDiffer = true
			abandoned, _ := v.IsAbandoned(folder.Hash)
			f.abandoned = f.abandoned || abandoned
		}
	}
	return f
}

// lacksHead reports whether v has another revision in the place of a peer's head. If mustHave is true, it also
// counts if v has none.
func lacksHead(v *meta.View, peer peers.FolderState, mustHave bool) bool {
	if peer.Revision == 0 {
		return false
	}
	c, found, err := v.In(peer.Folder).Commit(peer.Revision)
	switch {
	case err != nil:
		return false
	case !found:
		return mustHave
	}
	return c.Hash != peer.Hash
}
