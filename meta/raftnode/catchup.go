package raftnode

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
)

// catchUpBatch is the size in bytes at which received entries are handed to Raft. Each batch costs an
// fsync, and at most two are in memory.
const catchUpBatch = 1 << 20

// ErrHasLeader is returned by CatchUp once the node has a leader, which then sends it the log.
var ErrHasLeader = errors.New("this node has a leader")

// errTermEnded means that Raft has refused entries or a snapshot, because an election came in between.
var errTermEnded = errors.New("a new term has begun")

// noLeader is the header of the requests that CatchUp hands to Raft. It names nobody.
var noLeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}

// A LogSource passes a request to another member's ServeLog, and returns what that writes. Reading must
// fail once ctx is done.
type LogSource func(ctx context.Context, request []byte) (io.ReadCloser, error)

// CatchUp fetches and applies what another member has applied and this node has not. It needs no leader,
// and returns ErrHasLeader if there is one. After an error, the progress so far is kept and the call can
// be repeated. The caller must have checked that the member may talk to Raft.
//
// docs/design/consensus.md explains why this is safe.
func (n *Node) CatchUp(ctx context.Context, source LogSource) error {
	for {
		before := n.m.AppliedIndex()
		kind, err := n.fetchLog(ctx, source, before)
		if err != nil {
			return fmt.Errorf("catch up from index %d: %w", before, err)
		}
		if kind == entriesFollow || n.m.AppliedIndex() == before {
			return nil
		}
	}
}

// fetchLog makes one request, and applies the response.
func (n *Node) fetchLog(ctx context.Context, source LogSource, after uint64) (responseKind, error) {
	if err := n.mayCatchUp(); err != nil {
		return 0, err
	}
	body, err := source(ctx, logRequest{After: after, Committed: n.Committed()}.encode())
	if err != nil {
		return 0, err
	}
	defer body.Close() // read-only
	r := bufio.NewReader(body)
	var h responseHeader
	if err := binary.Read(r, binary.BigEndian, &h); err != nil {
		return 0, err
	}
	switch h.Kind {
	case entriesFollow:
		return h.Kind, n.receiveEntries(ctx, r, h, after)
	case snapshotFollows:
		return h.Kind, n.receiveSnapshot(ctx, r, h)
	}
	return 0, fmt.Errorf("%w: unknown kind %d", errBadResponse, h.Kind)
}

func (n *Node) mayCatchUp() error {
	if n.isSoleVoter() {
		return errSoleVoter
	}
	if !n.Leader().IsZero() {
		return ErrHasLeader
	}
	return nil
}

// receiveEntries reads each batch while the state machine applies the previous one.
func (n *Node) receiveEntries(ctx context.Context, r io.Reader, h responseHeader, after uint64) error {
	var applying uint64 // the last entry so far that reaches the state machine
	for after < h.Last {
		batch, err := readBatch(r, h, after)
		if err != nil {
			return err
		}
		if err := n.WaitApplied(ctx, applying); err != nil {
			return err
		}
		err = n.asFollower(ctx, h.Term, func(term uint64) error { return n.appendCommitted(term, batch) })
		if err != nil {
			return err
		}
		for _, e := range batch {
			if e.Type == raft.LogCommand || e.Type == raft.LogConfiguration {
				applying = e.Index
			}
		}
		after += uint64(len(batch))
	}
	return n.WaitApplied(ctx, applying)
}

// readBatch reads about catchUpBatch bytes of the entries that follow an index.
func readBatch(r io.Reader, h responseHeader, after uint64) (batch []*raft.Log, err error) {
	for size := 0; after < h.Last && size < catchUpBatch; after++ {
		e, err := decodeEntry(r, after+1, h.Term)
		if err != nil {
			return nil, err
		}
		batch = append(batch, e)
		size += raftlog.EntrySize(e)
	}
	return batch, nil
}

// asFollower makes this node a follower without a leader, in its own term or the sender's, whichever is
// higher. It then calls fn with that term, while no other request can change the log.
//
// The sender's term shuts out every leader that may lack the entries, and so could overwrite them.
func (n *Node) asFollower(ctx context.Context, senderTerm uint64, fn func(term uint64) error) error {
	return n.trans.Exclusively(ctx, func() error {
		var term uint64
		// The library handles heartbeats on other goroutines, and could store two terms in the wrong order.
		err := n.trans.WithoutHeartbeats(func() error {
			if err := n.mayCatchUp(); err != nil {
				return err
			}
			term = max(senderTerm, n.raft.CurrentTerm())
			// Once Raft has answered, it has also finished the requests that came before.
			return n.handToRaft(&raft.AppendEntriesRequest{RPCHeader: noLeader, Term: term}, nil)
		})
		if err != nil {
			return err
		}
		return fn(term)
	})
}

// appendCommitted stores and commits entries that continue this node's committed ones. Raft keeps its own
// entries unless one of them conflicts, which proves that it and those after it will never be committed.
func (n *Node) appendCommitted(term uint64, entries []*raft.Log) error {
	// A leader may have come and gone since the request, and what it sent may have been compacted.
	for known := n.handedOver(); len(entries) > 0 && entries[0].Index <= known; {
		entries = entries[1:]
	}
	if len(entries) == 0 {
		return nil
	}
	// The preceding entry is committed, so there is no consistency check. See skipCompacted.
	last := entries[len(entries)-1].Index
	return n.handToRaft(&raft.AppendEntriesRequest{RPCHeader: noLeader, Term: term, Entries: entries, LeaderCommitIndex: last}, nil)
}

// handedOver returns the last index that the state machine has applied or is about to.
func (n *Node) handedOver() uint64 { return max(n.raft.AppliedIndex(), n.m.AppliedIndex()) }

// receiveSnapshot brings this node up to a snapshot's index. It stores the archive first, because Raft
// cannot vote while it reads one.
func (n *Node) receiveSnapshot(ctx context.Context, r io.Reader, h responseHeader) error {
	req, err := decodeSnapshotHeader(r, h)
	if err != nil {
		return err
	}
	var archive io.Reader
	if !n.logs.Has(req.LastLogIndex, req.LastLogTerm) {
		f, err := n.snaps.Download(r, req.Size)
		if err != nil {
			return fmt.Errorf("receive snapshot: %w", err)
		}
		defer f.Close() // read-only
		archive = f
	}
	err = n.asFollower(ctx, h.Term, func(term uint64) error { return n.reachSnapshot(term, req, archive) })
	if err != nil {
		return err
	}
	return n.WaitApplied(ctx, n.lastForMachine(req.LastLogIndex))
}

// reachSnapshot installs a snapshot, unless the log has its last entry. In that case the log has all
// earlier ones too, and only needs to be committed. archive is nil if that was expected.
func (n *Node) reachSnapshot(term uint64, req *raft.InstallSnapshotRequest, archive io.Reader) error {
	switch {
	case req.LastLogIndex <= n.handedOver():
		return nil
	case n.logs.Has(req.LastLogIndex, req.LastLogTerm):
		return n.handToRaft(&raft.AppendEntriesRequest{RPCHeader: noLeader, Term: term, LeaderCommitIndex: req.LastLogIndex}, nil)
	case archive == nil:
		return fmt.Errorf("log entry %d has disappeared", req.LastLogIndex)
	}
	req.Term = term
	return n.handToRaft(req, archive)
}

// lastForMachine returns the last index up to the given one that Raft passes to the state machine.
func (n *Node) lastForMachine(index uint64) uint64 {
	var l raft.Log
	for index > 0 && n.logs.GetLog(index, &l) == nil && l.Type == raft.LogNoop {
		index--
	}
	return index
}

// handToRaft delivers a request, and returns only when Raft has finished with it or has stopped.
func (n *Node) handToRaft(command any, data io.Reader) error {
	response, err := n.trans.Call(context.Background(), command, data)
	if errors.Is(err, ErrStopped) {
		<-n.stopped
	}
	if err != nil {
		return err
	}
	accepted := false
	switch r := response.(type) {
	case *raft.AppendEntriesResponse:
		accepted = r.Success
	case *raft.InstallSnapshotResponse:
		accepted = r.Success
	}
	if !accepted {
		return errTermEnded
	}
	return nil
}
