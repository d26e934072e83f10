package outbox

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/reconcile"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
)

// Backlog counts the queued saves that are not known to be in history. A save is a commit for which
// command.Edits is not empty.
type Backlog struct {
	Own, Carried int
	// Changes is the number of changes in all of them.
	Changes int
}

func (p *proposal) isCarried() bool { return !p.author.IsZero() }

// count adds a proposal to the totals n times. Remove it before modifying it, and add it again afterwards.
func (o *Outbox) count(p *proposal, n int) {
	if p.inHistory {
		return
	}
	if !p.isCarried() {
		o.ownProposals += n
	}
	if len(p.changes) == 0 {
		return
	}
	o.backlog.Changes += n * len(p.changes)
	if !p.isCarried() {
		o.backlog.Own += n
		return
	}
	o.backlog.Carried += n
	o.authors[p.author] += n
	if o.authors[p.author] == 0 {
		delete(o.authors, p.author)
	}
}

// Backlog returns the current totals.
func (o *Outbox) Backlog() Backlog { return o.backlog }

// Authors returns the authors of the carried saves in the Backlog, sorted.
func (o *Outbox) Authors() []id.Node {
	return slices.SortedFunc(maps.Keys(o.authors), func(a, b id.Node) int { return bytes.Compare(a[:], b[:]) })
}

// Has reports whether a save is queued.
func (o *Outbox) Has(c command.CommitID) bool { return o.commits[c] != nil }

// Newest returns the sequence number of the last proposal, or 0 if the queue is empty.
func (o *Outbox) Newest() id.Sequence {
	if len(o.proposals) == 0 {
		return 0
	}
	return o.proposals[len(o.proposals)-1].sequence
}

// find returns the proposal with a sequence number, or nil.
func (o *Outbox) find(s id.Sequence) *proposal {
	i, ok := slices.BinarySearchFunc(o.proposals, s, func(p *proposal, s id.Sequence) int { return cmp.Compare(p.sequence, s) })
	if !ok {
		return nil
	}
	return o.proposals[i]
}

// Saves calls fn for each queued save after a sequence number, in order, until fn fails.
func (o *Outbox) Saves(after id.Sequence, fn func(meta.QueuedCommit) error) error {
	return o.stored(after+1, func(sequence id.Sequence, _ id.Digest, cmd command.Command) error {
		commit, isCommit := cmd.(command.CommitCmd)
		p := o.find(sequence)
		if !isCommit || p == nil || len(p.changes) == 0 {
			return nil
		}
		return fn(meta.QueuedCommit{Sequence: sequence, CommitCmd: commit})
	})
}

// HasDecided reports whether v has applied a proposal that is still queued, because it was refused or
// because Collect is due.
func (o *Outbox) HasDecided(v *meta.View) (bool, error) {
	if len(o.proposals) == 0 {
		return false, nil
	}
	lane, err := v.Lane(o.ws.Self, o.ws.ID)
	return lane.Last >= o.proposals[0].sequence, err
}

// HasInherited reports whether a proposal of an earlier run is still queued.
func (o *Outbox) HasInherited() bool {
	return len(o.proposals) > 0 && o.proposals[0].queuedAt.IsZero()
}

// WasOvertaken reports whether another node has committed the oldest save that peers can carry.
func (o *Outbox) WasOvertaken(v *meta.View) (bool, error) {
	for _, p := range o.proposals {
		if !p.commit.IsZero() {
			return v.In(o.ws.ID).HasCommit(p.commit)
		}
	}
	return false, nil
}

// MarkInHistory records that another node has committed a save. It no longer counts as a local change
// or in the Backlog, but it stays queued, because a lane cannot skip a sequence number.
func (o *Outbox) MarkInHistory(s id.Sequence) {
	p := o.find(s)
	o.count(p, -1)
	p.inHistory = true
	o.disown(p)
}

// MarkReplayed records that a save has been replayed on a fork. The synced tree may then follow the fork,
// so Change.Became no longer vouches for the save's entries.
func (o *Outbox) MarkReplayed(s id.Sequence) {
	changes := o.find(s).changes
	for i := range changes {
		changes[i].recorded = 0
	}
}

// disown stops counting the entries whose newest local change is in p.
func (o *Outbox) disown(p *proposal) {
	for _, c := range p.changes {
		if q := o.entries[c.ID]; q.own == p {
			q.own = nil
			o.entries[c.ID] = q
			o.ownEntries--
		}
	}
}

// wasRefusedAsCarried reports whether the cluster has refused a carried commit itself, rather than the
// sequence number under which this node proposed it.
func (p *proposal) wasRefusedAsCarried(outcome meta.Outcome) bool {
	return p.isCarried() && outcome.Kind == meta.Refused && outcome.Entry == p.hash
}

// untrackInstalled drops the records of the files that have their content from a refused commit. History
// does not have that content, so they must count as new local files, which nothing overwrites.
func (o *Outbox) untrackInstalled(b *local.Batch, p *proposal) error {
	cmd, err := o.read(p)
	if err != nil {
		return err
	}
	synced := o.ws.Local.Tree(o.ws.ID)
	paths := reconcile.SyncedPaths(synced)
	for i, c := range command.Edits(cmd) {
		p.changes[i].Refused = true
		row := synced.Get(c.ID)
		hasNewContent := c.New.Content != c.Old.Content && row.Content == c.New.Content
		if !row.Exists() || row.Kind == entry.Dir || !hasNewContent {
			continue
		}
		p.changes[i].Path = paths.Of(row.Location)
		b.Update(o.ws.ID, reconcile.Update{Path: p.changes[i].Path, Old: row})
		o.ws.DropFile(b, row.File)
	}
	return synced.Err()
}
