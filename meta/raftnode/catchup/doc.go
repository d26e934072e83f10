// Package catchup passes committed log entries from one member to another while neither leads.
//
// A [Receiver] says how far it has applied the log. A [Sender] answers with the later entries that it
// has applied, or with a snapshot if it has compacted them. The receiver hands these to its own Raft
// in requests that name no leader, so they are stored and applied as if a leader had sent them.
//
// Three rules make this safe. docs/design/consensus.md has the argument.
//
//   - The sender passes on only what it has applied, and the receiver commits no further than that.
//   - The receiver first adopts the sender's term if that is higher, and keeps its vote.
//   - The receiver drops entries of its own only if they conflict with a committed one.
package catchup

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/meta/raftnode/raftlog"
)

// ErrSoleVoter keeps a sole voter out of catching up. It cannot be behind, and it leads whoever it
// reaches. After a recovery, its members are those of the old cluster until it has elected itself.
var ErrSoleVoter = errors.New("this node is the only voter")

// Progress tells how much of the log the local node has committed and applied.
type Progress interface {
	// AppliedIndex returns the last index that the state machine has applied.
	AppliedIndex() uint64
	// WaitApplied blocks until AppliedIndex reaches index, which must not be that of a no-op.
	WaitApplied(ctx context.Context, index uint64) error
	// Committed returns a recent committed entry, or the zero Entry.
	Committed() raftlog.Entry
	// Forked reports whether the node has committed something else at the index of remote.
	Forked(remote raftlog.Entry) bool
}
