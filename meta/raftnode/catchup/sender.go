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

// ErrDiverged refuses a member that has committed something else.
var ErrDiverged = errors.New("the two logs have diverged")

// Sender answers the requests of other members' Receivers. All fields are required, and describe the
// local node. It is safe for concurrent use.
type Sender struct {
	Raft        *raft.Raft
	Requests    *raftnet.Interceptor
	Logs        *raftlog.Store
	Snapshots   *snapshots.Store
	Progress    Progress
	IsSoleVoter func() bool
}

// Serve answers an encoded Request. It writes the entries that this node has applied and the member has
// not, or a snapshot if they were compacted. It writes nothing if it refuses the request, as it does with
// ErrSoleVoter and ErrDiverged.
func (s *Sender) Serve(ctx context.Context, request []byte, w io.Writer) error {
	req, err := decodeRequest(request)
	if err != nil {
		return err
	}
	if s.IsSoleVoter() {
		return ErrSoleVoter
	}
	// While a snapshot is being installed, the applied index covers entries that it will replace.
	var applied uint64
	err = s.Requests.Exclusively(ctx, func() error {
		applied = s.Progress.AppliedIndex()
		return nil
	})
	if err != nil {
		return err
	}
	// The receiver appends without Raft's consistency check, so it would not notice a fork itself.
	if s.Progress.Forked(req.Committed) {
		return ErrDiverged
	}
	out := bufio.NewWriter(w)
	nothingNew := req.After >= applied // answered with a header and no entries
	if nothingNew || s.hasEntriesAfter(req.After) {
		err = s.sendEntries(out, req.After, applied)
	} else {
		err = s.sendSnapshot(out, req.After)
	}
	if err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("send the log after entry %d: %w", req.After, err)
	}
	return nil
}

// hasEntriesAfter reports whether the entries after index can be sent.
func (s *Sender) hasEntriesAfter(index uint64) bool {
	var entry raft.Log
	if s.Logs.GetLog(index+1, &entry) != nil {
		return false
	}
	// A compaction leaves its last entry in the log as a match point, and that may be from an older rules
	// version. Like a leader, send an entry only if what precedes it is known too.
	return index == 0 || index == s.Snapshots.Newest() || s.Logs.GetLog(index, &entry) == nil
}

// sendHeader starts a response that covers the log up to last, which must be known to be committed.
func (s *Sender) sendHeader(w io.Writer, kind responseKind, last uint64) error {
	// Reading the term only now ensures that nothing up to last was committed in a later one.
	header := responseHeader{Kind: kind, Term: s.Raft.CurrentTerm(), Last: last}
	if err := binary.Write(w, binary.BigEndian, header); err != nil {
		return fmt.Errorf("send the response header: %w", err)
	}
	return nil
}

// sendEntries sends the entries that follow index after, up to and including last. If a compaction
// overtakes it, it fails, and the receiver's next request gets a snapshot.
func (s *Sender) sendEntries(w io.Writer, after, last uint64) error {
	if err := s.sendHeader(w, entriesFollow, last); err != nil {
		return err
	}
	for sent := after; sent < last; sent++ {
		index := sent + 1
		var entry raft.Log
		if err := s.Logs.GetLog(index, &entry); err != nil {
			return fmt.Errorf("read log entry %d: %w", index, err)
		}
		if err := writeEntry(w, &entry); err != nil {
			return fmt.Errorf("send log entry %d: %w", index, err)
		}
	}
	return nil
}

// sendSnapshot sends the newest snapshot, which must reach beyond index after.
func (s *Sender) sendSnapshot(w io.Writer, after uint64) error {
	newestFirst, err := s.Snapshots.List()
	if err != nil {
		return err
	}
	if len(newestFirst) == 0 || newestFirst[0].Index <= after {
		return fmt.Errorf("neither the log nor a snapshot has entry %d", after+1)
	}
	snapshot, archive, err := s.Snapshots.Open(newestFirst[0].ID)
	if err != nil {
		return err
	}
	defer archive.Close() // read-only
	if err := s.sendHeader(w, snapshotFollows, snapshot.Index); err != nil {
		return err
	}
	if err := writeSnapshotHeader(w, snapshot); err != nil {
		return fmt.Errorf("send the header of snapshot %q: %w", snapshot.ID, err)
	}
	if _, err := io.Copy(w, archive); err != nil {
		return fmt.Errorf("send snapshot %q: %w", snapshot.ID, err)
	}
	return nil
}
