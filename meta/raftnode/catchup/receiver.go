package catchup

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
	"github.com/lockstep-sync/lockstep/meta/raftnode/raftnet"
	"github.com/lockstep-sync/lockstep/meta/raftnode/snapshots"
)

// batchBytes is the size at which received entries are handed to Raft. Each batch costs an fsync, and at
// most two are in memory.
const batchBytes = 1 << 20

// ErrHasLeader is returned by CatchUp once the node has a leader, which then sends it the log.
var ErrHasLeader = errors.New("this node has a leader")

// errTermEnded means that Raft has refused entries or a snapshot, because an election came in between.
var errTermEnded = errors.New("a new term has begun")

// noLeader is the header of the requests that a Receiver hands to Raft. It names nobody.
var noLeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}

// A Source passes a request to another member's Sender, and returns what that writes. Reading must
// fail once ctx is done.
type Source func(ctx context.Context, request []byte) (io.ReadCloser, error)

// Receiver brings the local node level with another member. All fields are required, and describe the
// local node. It is safe for concurrent use.
type Receiver struct {
	Raft        *raft.Raft
	Requests    *raftnet.Interceptor
	Logs        *raftlog.Store
	Snapshots   *snapshots.Store
	Progress    Progress
	IsSoleVoter func() bool
	HasLeader   func() bool
	// Stopped is closed once Raft has shut down.
	Stopped <-chan struct{}
}

// CatchUp fetches and applies what another member has applied and this node has not. It returns
// ErrHasLeader or ErrSoleVoter if that is not needed. After an error, the progress so far is kept and the
// call can be repeated.
func (r *Receiver) CatchUp(ctx context.Context, source Source) error {
	for {
		before := r.Progress.AppliedIndex()
		kind, err := r.fetchAndApply(ctx, source, before)
		if err != nil {
			return fmt.Errorf("catch up from index %d: %w", before, err)
		}
		// Entries end where the sender is. A snapshot may end earlier, so ask for the rest, unless the
		// request would be the same again.
		if kind == entriesFollow || r.Progress.AppliedIndex() == before {
			return nil
		}
	}
}

// fetchAndApply makes one request for what follows index after, and applies the response.
func (r *Receiver) fetchAndApply(ctx context.Context, source Source, after uint64) (responseKind, error) {
	// This only saves a download. The check that counts is in asLeaderlessFollower.
	if err := r.checkNeeded(); err != nil {
		return 0, err
	}
	request := Request{After: after, Committed: r.Progress.Committed()}
	body, err := source(ctx, request.Encode())
	if err != nil {
		return 0, fmt.Errorf("request the log: %w", err)
	}
	defer body.Close() // read-only
	in := bufio.NewReader(body)
	var header responseHeader
	if err := binary.Read(in, binary.BigEndian, &header); err != nil {
		return 0, fmt.Errorf("receive the response header: %w", err)
	}
	switch header.Kind {
	case entriesFollow:
		return header.Kind, r.receiveEntries(ctx, in, header, after)
	case snapshotFollows:
		return header.Kind, r.receiveSnapshot(ctx, in, header)
	}
	return 0, fmt.Errorf("%w: unknown kind %d", errBadResponse, header.Kind)
}

// checkNeeded returns the reason why this node must not catch up now, if there is one.
func (r *Receiver) checkNeeded() error {
	if r.IsSoleVoter() {
		return ErrSoleVoter
	}
	if r.HasLeader() {
		return ErrHasLeader
	}
	return nil
}

// receiveEntries commits the entries that follow index after, and waits until they are applied.
func (r *Receiver) receiveEntries(ctx context.Context, in io.Reader, header responseHeader, after uint64) error {
	var applying uint64 // the last entry so far that reaches the state machine
	for after < header.Last {
		// Read first, so that the download overlaps with applying the previous batch.
		batch, err := readBatch(in, header, after)
		if err != nil {
			return err
		}
		// Raft answers before it has applied a batch, so a fast sender could otherwise fill the memory.
		if err := r.Progress.WaitApplied(ctx, applying); err != nil {
			return err
		}
		// Peers' requests are held up for one batch at a time, and never while the network is read.
		err = r.asLeaderlessFollower(ctx, header.Term, func(term uint64) error {
			return r.appendCommitted(term, batch)
		})
		if err != nil {
			return err
		}
		// A no-op does not advance the applied index, so waiting for one might never end.
		for _, entry := range batch {
			if entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
				applying = entry.Index
			}
		}
		after += uint64(len(batch))
	}
	return r.Progress.WaitApplied(ctx, applying)
}

// readBatch reads about batchBytes of the entries that follow index after.
func readBatch(in io.Reader, header responseHeader, after uint64) (batch []*raft.Log, err error) {
	for size := 0; after < header.Last && size < batchBytes; after++ {
		entry, err := decodeEntry(in, after+1, header.Term)
		if err != nil {
			return nil, fmt.Errorf("receive log entry %d: %w", after+1, err)
		}
		batch = append(batch, entry)
		size += raftlog.EntrySize(entry)
	}
	return batch, nil
}

// asLeaderlessFollower makes this node a follower without a leader, in its own term or the sender's,
// whichever is higher. It then calls fn with that term, while no other request can change the log.
//
// The sender's term shuts out every leader that may lack the entries, and so could overwrite them.
func (r *Receiver) asLeaderlessFollower(ctx context.Context, senderTerm uint64, fn func(term uint64) error) error {
	err := r.Requests.Exclusively(ctx, func() error {
		var term uint64
		// Raft handles heartbeats on other goroutines, and could store two terms in the wrong order.
		err := r.Requests.WithoutHeartbeats(func() error {
			// A leader may have appeared during the download. The request below would make Raft forget it.
			if err := r.checkNeeded(); err != nil {
				return err
			}
			// Raft refuses a request from an earlier term than its own.
			term = max(senderTerm, r.Raft.CurrentTerm())
			// An empty request makes Raft adopt the term. Once it has answered, it has also finished the
			// requests that came before, so fn sees their effect on the log.
			return r.handToRaft(&raft.AppendEntriesRequest{RPCHeader: noLeader, Term: term}, nil)
		})
		if err != nil {
			return err
		}
		return fn(term)
	})
	if errors.Is(err, raftnet.ErrStopped) {
		// The transport closes before Raft has finished, and Raft may still read the caller's snapshot.
		// Wait out here, because closing the transport waits for WithoutHeartbeats.
		<-r.Stopped
	}
	return err
}

// appendCommitted stores and commits entries that continue this node's committed ones. Raft keeps its own
// entries unless one of them conflicts, which proves that it and those after it will never be committed.
func (r *Receiver) appendCommitted(term uint64, entries []*raft.Log) error {
	// A leader may have come and gone since the request, and what it sent may have been compacted.
	known := r.appliedOrQueued()
	for len(entries) > 0 && entries[0].Index <= known {
		entries = entries[1:]
	}
	if len(entries) == 0 {
		return nil
	}
	// Leaving PrevLogEntry at 0 skips Raft's consistency check. The preceding entry is committed, but a
	// snapshot may have replaced it. The commit index ends with the batch, because whatever follows in
	// this node's log may be stale.
	last := entries[len(entries)-1].Index
	request := &raft.AppendEntriesRequest{RPCHeader: noLeader, Term: term, Entries: entries, LeaderCommitIndex: last}
	return r.handToRaft(request, nil)
}

// appliedOrQueued returns the last index that the state machine has applied or is about to. Raft's own
// count includes what it has queued, but after a restart it begins again at the newest snapshot.
func (r *Receiver) appliedOrQueued() uint64 {
	return max(r.Raft.AppliedIndex(), r.Progress.AppliedIndex())
}

// receiveSnapshot brings this node up to a snapshot's index, and waits until that is applied.
func (r *Receiver) receiveSnapshot(ctx context.Context, in io.Reader, header responseHeader) error {
	install, err := decodeSnapshotHeader(in, header)
	if err != nil {
		return fmt.Errorf("receive the snapshot header: %w", err)
	}
	// Store the archive first, because Raft cannot vote while it reads one. It is not needed if the log
	// has the snapshot's last entry; see advanceToSnapshot.
	var archive io.Reader
	if !r.Logs.Has(install.LastLogIndex, install.LastLogTerm) {
		file, err := r.Snapshots.Download(in, install.Size)
		if err != nil {
			return fmt.Errorf("receive the snapshot of index %d: %w", install.LastLogIndex, err)
		}
		defer file.Close() // the next start removes what this leaves behind
		archive = file
	}
	err = r.asLeaderlessFollower(ctx, header.Term, func(term uint64) error {
		return r.advanceToSnapshot(term, install, archive)
	})
	if err != nil {
		return err
	}
	return r.Progress.WaitApplied(ctx, r.skipTrailingNoops(install.LastLogIndex))
}

// advanceToSnapshot commits everything that a snapshot covers, and installs it only if there is no other
// way. It looks at the log again, because a leader may have changed it since receiveSnapshot did. archive
// is nil if the log had the snapshot's last entry then.
func (r *Receiver) advanceToSnapshot(term uint64, install *raft.InstallSnapshotRequest, archive io.Reader) error {
	last := install.LastLogIndex
	switch {
	case last <= r.appliedOrQueued():
		// Raft installs any snapshot that it is given, and this one would roll the state back.
		return nil
	case r.Logs.Has(last, install.LastLogTerm):
		// Logs that share an entry share all earlier ones too, so these only need to be committed.
		return r.handToRaft(&raft.AppendEntriesRequest{RPCHeader: noLeader, Term: term, LeaderCommitIndex: last}, nil)
	case archive == nil:
		return fmt.Errorf("log entry %d has disappeared", last)
	}
	install.Term = term
	return r.handToRaft(install, archive)
}

// skipTrailingNoops returns the last index up to the given one that Raft passes to the state machine.
func (r *Receiver) skipTrailingNoops(index uint64) uint64 {
	var entry raft.Log
	for index > 0 && r.Logs.GetLog(index, &entry) == nil && entry.Type == raft.LogNoop {
		index--
	}
	return index
}

// handToRaft delivers a request, and returns only when Raft has finished with it or the transport is closed.
// It cannot be canceled, because the caller would then let other requests in, and close data, too early.
func (r *Receiver) handToRaft(request any, data io.Reader) error {
	response, err := r.Requests.Call(context.Background(), request, data)
	if err != nil {
		return err
	}
	accepted := false
	switch response := response.(type) {
	case *raft.AppendEntriesResponse:
		accepted = response.Success
	case *raft.InstallSnapshotResponse:
		accepted = response.Success
	}
	if !accepted {
		return errTermEnded
	}
	return nil
}
