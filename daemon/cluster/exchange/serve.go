package exchange

import (
	"errors"
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/network/peers"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
)

// maxExamined bounds the proposals that one request reads, including those that are not sent.
const maxExamined = 16 * peers.MaxSaves

// Saves implements peers.SaveSource.
func (s *Service) Saves(to id.Node, r peers.SavesRequest) (peers.SaveBatch, error) {
	if r.Of != s.run {
		return peers.SaveBatch{}, errors.New("this machine has restarted")
	}
	if !s.opts.Allowed(to) {
		return peers.SaveBatch{}, errNotAllowed
	}
	engine := s.opts.Engines()[r.Folder]
	if engine == nil {
		return peers.SaveBatch{}, errors.New("this machine does not sync the folder")
	}
	if engine.Paused() {
		return peers.SaveBatch{}, peers.ErrPaused
	}
	source := s.exchanger(r.Folder).link(to)
	b := batcher{sign: s.sign, peerHas: func(c command.CommitCmd) bool { return source.cameFrom(r.Run, c) }}
	next, err := s.opts.Proposer.ReadDurable(r.Folder, r.After, b.take)
	if err != nil {
		return peers.SaveBatch{}, fmt.Errorf("read the queue: %w", err)
	}
	b.batch.Next = next
	b.batch.Applied = s.opts.Machine.AppliedIndex() // It covers the saves that have left the queue.
	return b.batch, nil
}

func (s *Service) sign(c command.CommitCmd) command.CommitCmd {
	c.Acked = 0 // It is about this node's lane.
	if !c.IsCarried() {
		c.AuthorName = s.opts.Members.Name(s.opts.Members.Self())
	}
	return c.Signed(s.opts.Key)
}

// batcher builds a batch from the proposals of a queue.
type batcher struct {
	sign    func(command.CommitCmd) command.CommitCmd
	peerHas func(command.CommitCmd) bool

	batch                    peers.SaveBatch
	examined, changes, bytes int
}

func (b *batcher) isFull() bool {
	return len(b.batch.Saves) == peers.MaxSaves || b.bytes >= peers.SaveBatchBytes ||
		b.changes >= command.MaxChanges || b.examined == maxExamined
}

// take adds or skips a proposal. It returns false if the batch must end before it.
func (b *batcher) take(it local.Item) (bool, error) {
	if b.isFull() {
		return false, nil
	}
	b.examined++
	commit, isEdit, err := queuedEdit(it)
	if err != nil {
		return false, err
	}
	if !isEdit {
		return true, nil
	}
	if !commit.Portable { // Later saves may build on it.
		b.batch.Blocked = true
		return false, nil
	}
	if b.peerHas(commit) {
		return true, nil
	}
	save, err := command.Encode(b.sign(commit))
	if err != nil {
		return false, err
	}
	b.batch.Saves = append(b.batch.Saves, save)
	b.changes += len(commit.Changes)
	b.bytes += save.Size()
	return true, nil
}

// queuedEdit decodes a proposal. isEdit is false for the commands that need a quorum.
func queuedEdit(it local.Item) (commit command.CommitCmd, isEdit bool, err error) {
	body, err := command.UnmarshalBody(it.Body)
	if err != nil {
		return commit, false, err
	}
	cmd, err := body.Command()
	if err != nil {
		return commit, false, err
	}
	commit, _ = cmd.(command.CommitCmd)
	return commit, len(command.Edits(cmd)) > 0, nil
}
