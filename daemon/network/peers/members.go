package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/lockstep-sync/lockstep/internal/id"
)

const (
	membersPath = "/v1/members"
	// maxMemberList bounds a MemberList in bytes, and maxListedMembers in members.
	maxMemberList    = 1 << 20
	maxListedMembers = 256
)

// MemberList is one node's view of the membership.
type MemberList struct {
	// Index is the Raft log index that the list reflects.
	Index uint64 `json:"index"`
	// Nodes maps each member to its known addresses.
	Nodes map[id.Node][]string `json:"nodes"`
}

// MemberLister is an optional interface of a Backend that serves Peers.ListMembers.
type MemberLister interface {
	ListMembers() (MemberList, error)
}

// ListMembers asks a peer for its view of the membership. It times out after Options.StallAfter.
func (p *Peers) ListMembers(ctx context.Context, node id.Node) (MemberList, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, p.stallAfter, errStalled)
	defer cancel()
	data, err := p.call(ctx, p.streams, node, membersPath, bytes.NewReader(nil), maxMemberList)
	if err != nil {
		return MemberList{}, cause(ctx, err)
	}
	return decodeMemberList(data)
}

func decodeMemberList(data []byte) (list MemberList, err error) {
	if err := json.Unmarshal(data, &list); err != nil {
		return MemberList{}, fmt.Errorf("decode member list: %w", err)
	}
	if len(list.Nodes) > maxListedMembers {
		return MemberList{}, fmt.Errorf("decode member list: over %d members", maxListedMembers)
	}
	return list, nil
}

func (p *Peers) serveMembers(w http.ResponseWriter, r *http.Request) {
	lister, ok := p.backend.(MemberLister)
	if !ok {
		http.NotFound(w, r)
		return
	}
	list, err := lister.ListMembers()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_ = json.NewEncoder(w).Encode(list) // fails only if the client has disconnected
}
