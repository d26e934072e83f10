package raftnode

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

var (
	// errDiverged refuses a member that has committed something else.
	errDiverged = errors.New("the two logs have diverged")
	// errSoleVoter keeps a sole voter out of catching up. It cannot be behind, and it leads whoever it
	// reaches. After Recover, its members are those of the old cluster until it has elected itself.
	errSoleVoter = errors.New("this node is the only voter")
)

// ServeLog answers a request that another member's CatchUp has made. It writes the entries that this
// node has applied and the member has not, or a snapshot if they were compacted. It writes nothing if it
// refuses the request. The caller must have checked that the member may talk to Raft.
func (n *Node) ServeLog(ctx context.Context, request []byte, w io.Writer) error {
	req, err := decodeLogRequest(request)
	if err != nil {
		return err
	}
	if n.isSoleVoter() {
		return errSoleVoter
	}
	// While a snapshot is being installed, the applied index covers entries that it will replace.
	var applied uint64
	err = n.trans.Exclusively(ctx, func() error {
		applied = n.m.AppliedIndex()
		return nil
	})
	if err != nil {
		return err
	}
	if n.Forked(req.Committed) {
		return errDiverged
	}
	out := bufio.NewWriter(w)
	if req.After >= applied || n.logContinues(req.After) {
		err = n.writeEntries(out, req.After, applied)
	} else {
		err = n.writeSnapshot(out, req.After)
	}
	if err != nil {
		return err
	}
	return out.Flush()
}

// logContinues reports whether the entries after index can be sent. Like a leader, it never sends the
// entry that a compaction has left as a match point.
func (n *Node) logContinues(index uint64) bool {
	var l raft.Log
	if n.logs.GetLog(index+1, &l) != nil {
		return false
	}
	return index == 0 || index == n.snaps.Newest() || n.logs.GetLog(index, &l) == nil
}

// writeHeader starts a response. The term must be read after last is known to be committed.
func (n *Node) writeHeader(w io.Writer, kind responseKind, last uint64) error {
	return binary.Write(w, binary.BigEndian, responseHeader{Kind: kind, Term: n.raft.CurrentTerm(), Last: last})
}

func (n *Node) writeEntries(w io.Writer, after, last uint64) error {
	if err := n.writeHeader(w, entriesFollow, last); err != nil {
		return err
	}
	for index := after; index < last; index++ {
		var l raft.Log
		if err := n.logs.GetLog(index+1, &l); err != nil {
			return fmt.Errorf("read log entry %d: %w", index+1, err)
		}
		if err := writeEntry(w, &l); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) writeSnapshot(w io.Writer, after uint64) error {
	list, err := n.snaps.List()
	if err != nil {
		return err
	}
	if len(list) == 0 || list[0].Index <= after {
		return fmt.Errorf("neither the log nor a snapshot has entry %d", after+1)
	}
	m, archive, err := n.snaps.Open(list[0].ID)
	if err != nil {
		return err
	}
	defer archive.Close() // read-only
	if err := n.writeHeader(w, snapshotFollows, m.Index); err != nil {
		return err
	}
	if err := writeSnapshotHeader(w, m); err != nil {
		return err
	}
	_, err = io.Copy(w, archive)
	return err
}
