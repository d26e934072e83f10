package exchange

import (
	"bytes"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Announce adds the state of the exchange to the folders in a heartbeat for a peer, and returns them. It
// adds nothing while there is a leader.
func (s *Service) Announce(to id.Node, folders []peers.FolderState) []peers.FolderState {
	if s.hasLeader() {
		return folders
	}
	for i := range folders {
		f := &folders[i]
		if f.Paused { // Peers would ask for the saves in vain.
			continue
		}
		extent := s.opts.Proposer.Extent(f.Folder)
		if isStarting := extent.Durable == 0 && extent.Last > 0; isStarting {
			continue
		}
		f.Saves = peers.SaveState{Run: s.run, Queued: extent.Durable}
		if l := s.exchanger(f.Folder).link(to); l != nil {
			l.describe(&f.Saves)
		}
	}
	return folders
}

// Observe must be called after each heartbeat, once Options.Allowed reflects it. It does not block.
func (s *Service) Observe() {
	if !s.hasLeader() {
		s.Wake()
	}
}

// lastState returns what a peer last said about a folder. syncs is false if it did not mention it.
func (s *Service) lastState(peer id.Node, f id.Folder) (st peers.FolderState, syncs bool) {
	h, _ := s.opts.Peers.Last(peer)
	i := slices.IndexFunc(h.Folders, func(st peers.FolderState) bool { return st.Folder == f })
	if i < 0 {
		return st, false
	}
	return h.Folders[i], true
}

// PeerState tells how far this node and a peer have exchanged the saves of a folder. All flags are false
// for a peer that has a leader.
type PeerState struct {
	Node id.Node
	// HasOurs is true if the peer has the saves in this node's queue, and has stored their content.
	HasOurs bool
	// WeHaveTheirs is true if this node has queued or applied the saves in the peer's queue.
	WeHaveTheirs bool
	// Installed is true if the peer has taken this node's saves and has nothing left to install, apart
	// from entries that wait for a commit or for its user.
	Installed bool
	// Waiting counts the paths that the peer leaves as they are until there is a leader.
	Waiting int
	// Obstacle is why the peer does not get further with this node's saves.
	Obstacle peers.Obstacle
}

// Peers returns the state of each online peer that syncs folder f, ordered by ID, according to their
// latest heartbeats. It returns nil while there is a leader.
func (s *Service) Peers(f id.Folder) []PeerState { return s.PeersAt(f, s.QueueEnd(f)) }

// QueueEnd returns the position of the newest proposal that this node has queued for folder f.
func (s *Service) QueueEnd(f id.Folder) id.Sequence { return s.opts.Proposer.Extent(f).Last }

// PeersAt is like Peers, but ignores what this node has queued after a result of QueueEnd.
func (s *Service) PeersAt(f id.Folder, end id.Sequence) (states []PeerState) {
	if s.hasLeader() {
		return nil
	}
	for _, n := range s.opts.Members.Nodes() {
		st, syncs := s.lastState(n, f)
		if !syncs || !s.opts.Peers.Online(n) {
			continue
		}
		state := PeerState{Node: n}
		theirs := st.Saves
		if theirs.Of == s.run && s.opts.Allowed(n) {
			state.HasOurs = theirs.Fetched >= end && !theirs.Lacking
			state.Installed = theirs.Taken >= end && theirs.Installed
			state.Waiting = max(theirs.Waiting, 0)
			state.Obstacle = theirs.Obstacle
		}
		if l := s.exchanger(f).link(n); l != nil && l.run == theirs.Run && s.opts.Allowed(n) {
			state.WeHaveTheirs = l.position() >= theirs.Queued
		}
		states = append(states, state)
	}
	slices.SortFunc(states, func(a, b PeerState) int { return bytes.Compare(a.Node[:], b.Node[:]) })
	return states
}
