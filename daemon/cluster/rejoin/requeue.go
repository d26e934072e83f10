package rejoin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/cluster"
	"github.com/lockstep-sync/lockstep/daemon/cluster/join"
	"github.com/lockstep-sync/lockstep/daemon/folder/local"
	"github.com/lockstep-sync/lockstep/daemon/folder/push/propose"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/store"
)

// requeuedNote holds the key for which the queue was last rewritten.
const requeuedNote = "requeued"

// requeue rewrites the queue for the new key, which member has admitted.
//
// A node may have committed on a fork of its own: after a recovery, or as a copy of the only voter.
// Those commits are queued again, ahead of the unsent ones, and so merge like any edits that were made
// offline. So are some commits of other authors; see bringsSavesOf.
//
// A node that was copied or restored may have queued commits that the cluster has long
// applied. Those are dropped, and so are all other commands, which may be as old. Carried commits always stay,
// because the cluster recognizes repeats of them. If restart is true, the sequence numbers start again
// at 1, as a new member's must.
//
// The rewrite is atomic and happens once per key. If member cannot be asked, the error is errNoAnswer.
func (n *stoppedNode) requeue(ctx context.Context, next *transport.Identity, member join.Member, restart bool) (err error) {
	db, err := local.Open(n.home.LocalDir(), local.Options{Log: n.log, Fatal: n.fatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	key := next.ID()
	done, err := db.Note(requeuedNote)
	if err != nil || bytes.Equal(done, key[:]) {
		return err
	}
	plan, err := n.planQueue(db, remoteHistory{ctx: ctx, identity: next, cluster: n.cfg.Cluster, member: member})
	if err != nil {
		return err
	}
	if err := noteNotBrought(db, plan.notBrought); err != nil {
		return err
	}
	if !plan.differs && n.remedy != cluster.Halt {
		return nil // nothing suggests that the queue is another machine's
	}
	b := db.NewBatch()
	b.ClearQueue(restart)
	b.SetNote(requeuedNote, key[:])
	for _, p := range plan.applied {
		for _, change := range p.Changes {
			b.SetOrigin(p.Folder, change.Version, local.Origin{})
		}
	}
	if err := enqueue(db, b, plan.unsent, restart); err != nil {
		b.Discard()
		return err
	}
	return b.Commit(true)
}

// clusterHistory is the history that the node joins. The methods are described in package join, as LacksCommit,
// KnownVersions and JudgeAuthor.
type clusterHistory interface {
	lacks(join.Commit) (bool, error)
	known(join.Versions) (int, error)
	judge(author id.Node, folder id.Folder) (join.Trust, error)
}

// remoteHistory asks a member about the cluster's history. Its errors are errNoAnswer.
type remoteHistory struct {
	ctx      context.Context
	identity *transport.Identity
	cluster  id.Cluster
	member   join.Member
}

func (h remoteHistory) lacks(c join.Commit) (bool, error) {
	lacking, err := join.LacksCommit(h.ctx, h.identity, h.cluster, h.member, c)
	if err != nil {
		return false, fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	return lacking, nil
}

func (h remoteHistory) known(s join.Versions) (int, error) {
	count, err := join.KnownVersions(h.ctx, h.identity, h.cluster, h.member, s)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	return count, nil
}

func (h remoteHistory) judge(author id.Node, folder id.Folder) (join.Trust, error) {
	trust, err := join.JudgeAuthor(h.ctx, h.identity, h.cluster, h.member, author, folder)
	if err != nil {
		return join.Trust{}, fmt.Errorf("%w: %w", errNoAnswer, err)
	}
	return trust, nil
}

// proposal is a commit for this node to propose, with the values that identify it; see join.Version.
type proposal struct {
	command.CommitCmd
	sequence id.Sequence
	saved    time.Time
	// forked is true if the commit repeats a revision of the old history, and was not in the queue.
	forked bool
	// broughtFor is the author of that revision, unless it is this node.
	broughtFor id.Node
}

// isOwn reports whether this node has made the commit.
func (p proposal) isOwn() bool { return !p.IsCarried() && p.broughtFor.IsZero() }

// queuePlan divides this node's forked and queued commits, which are in order within each folder.
type queuePlan struct {
	applied []proposal // the cluster has them, and the old history may not
	unsent  []proposal
	// differs is true if unsent is not what the queue would send anyway.
	differs bool
	// notBrought names the folders with saves that stay only in the old history; see checkLeftBehind.
	notBrought []string
}

// planQueue compares this node's history and queue with the cluster's history.
func (n *stoppedNode) planQueue(db *local.DB, remote remoteHistory) (plan queuePlan, err error) {
	st, err := store.Open(n.home.MetaDir(), store.Options{Log: n.log, Fatal: n.fatal})
	if err != nil {
		return plan, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	machine, err := meta.NewStateMachine(st, n.log)
	if err != nil {
		return plan, err
	}
	v := machine.View()
	defer v.Close()
	planner := newQueuePlanner(n.self, v, remote)
	err = planner.addFolders(db)
	return planner.plan, err
}

// queuePlanner builds a queuePlan.
type queuePlanner struct {
	self   id.Node
	old    *meta.View // the history that this node leaves
	remote clusterHistory
	// brought caches the results of bringsSavesOf.
	brought map[authorInFolder]bool
	plan    queuePlan
}

func newQueuePlanner(self id.Node, old *meta.View, remote clusterHistory) *queuePlanner {
	return &queuePlanner{self: self, old: old, remote: remote, brought: make(map[authorInFolder]bool)}
}

// addFolders adds the folders that this node has edited, and those that it keeps without a directory.
func (p *queuePlanner) addFolders(db *local.DB) error {
	folders, err := editedFolders(db)
	if err != nil {
		return err
	}
	all, err := p.old.Folders()
	if err != nil {
		return err
	}
	for _, f := range all {
		keeps, err := p.keeps(f.ID)
		if err != nil {
			return err
		}
		if keeps && !slices.Contains(folders, f.ID) {
			folders = append(folders, f.ID)
		}
	}
	for _, f := range folders {
		if err := p.addFolder(db, f); err != nil {
			return err
		}
	}
	return nil
}

// addFolder adds the forked and the queued commits of a folder to the plan.
func (p *queuePlanner) addFolder(db *local.DB, f id.Folder) error {
	folder := p.old.In(f)
	shared, err := lastShared(folder, p.remote)
	if err != nil {
		return err
	}
	held, err := p.holding(db, f)
	if err != nil {
		return err
	}
	isBrought := onlyBy(p.self)
	if held != holdsPart { // Otherwise the cluster could get versions whose content no machine has.
		isBrought = func(author id.Node) (bool, error) { return p.bringsSavesOf(author, f) }
	}
	if held == holdsInStore {
		if err := p.checkLeftBehind(folder, shared); err != nil {
			return err
		}
	}
	forked, err := p.forkedCommits(folder, shared, isBrought)
	if err != nil {
		return err
	}
	queued, err := queuedEdits(db, f)
	if err != nil {
		return err
	}
	_, queued, err = splitApplied(queued, p.self, func(s join.Versions) (int, error) { return s.Known(p.old) })
	if err != nil {
		return err
	}
	// What was queued when a copy or backup was made has probably been sent since.
	applied, unsent, err := splitApplied(slices.Concat(forked, queued), p.self, p.remote.known)
	if err != nil {
		return err
	}
	unsent, err = dropBrought(unsent, p.remote.known)
	if err != nil {
		return err
	}
	guarded, err := withDoubts(folder, shared, unsent)
	if err != nil {
		return err
	}
	p.plan.applied = append(p.plan.applied, applied...)
	p.plan.unsent = append(p.plan.unsent, guarded...)
	if len(guarded) != len(queued) || slices.ContainsFunc(unsent, func(c proposal) bool { return c.forked }) {
		p.plan.differs = true
	}
	return nil
}

// authorFilter selects commits by their author.
type authorFilter func(author id.Node) (bool, error)

func onlyBy(wanted id.Node) authorFilter {
	return func(author id.Node) (bool, error) { return author == wanted, nil }
}

// editedFolders returns the folders that this node syncs, has saved to or has queued proposals for.
func editedFolders(db *local.DB) ([]id.Folder, error) {
	folders, err := db.Lanes()
	if err != nil {
		return nil, err
	}
	others, err := db.SavedTo()
	if err != nil {
		return nil, err
	}
	synced, err := db.Folders()
	if err != nil {
		return nil, err
	}
	for _, f := range synced {
		others = append(others, f.ID)
	}
	for _, f := range others {
		if !slices.Contains(folders, f) {
			folders = append(folders, f)
		}
	}
	return folders, nil
}

// queuedEdits returns the commits in a lane whose changes are in the synced tree, in order.
func queuedEdits(db *local.DB, lane id.Folder) (out []proposal, err error) {
	err = db.Queue(lane, 1, func(it local.Item) error {
		cmd, err := propose.Decode(it.Body)
		if commit, ok := cmd.(command.CommitCmd); ok && len(command.Edits(cmd)) > 0 {
			out = append(out, proposal{CommitCmd: commit, sequence: it.Sequence, saved: commit.Saved()})
		}
		return err
	})
	return out, err
}

// splitApplied divides the commits of one folder into the author's own that a history has, and the rest.
// A carried commit says nothing about those before it, since any member may have proposed it.
func splitApplied(commits []proposal, author id.Node, known func(join.Versions) (int, error)) (applied, rest []proposal, err error) {
	own := slices.DeleteFunc(slices.Clone(commits), func(c proposal) bool { return !c.isOwn() })
	count, err := countApplied(own, author, known)
	if err != nil {
		return nil, nil, err
	}
	for _, c := range commits {
		if c.isOwn() && len(applied) < count {
			applied = append(applied, c)
		} else {
			rest = append(rest, c)
		}
	}
	return applied, rest, nil
}

// dropBrought removes the commits of other authors that a history already has, because another machine has brought them.
// Each author is looked up separately. That machine may have had its own last save queued, and yet have missed the
// saves of others that were committed before it.
func dropBrought(commits []proposal, known func(join.Versions) (int, error)) (rest []proposal, err error) {
	byAuthor := make(map[id.Node][]proposal)
	for _, c := range commits {
		if !c.broughtFor.IsZero() {
			byAuthor[c.broughtFor] = append(byAuthor[c.broughtFor], c)
		}
	}
	toDrop := make(map[id.Node]int)
	for author, series := range byAuthor {
		toDrop[author], err = countApplied(series, author, known)
		if err != nil {
			return nil, err
		}
	}
	for _, c := range commits {
		if toDrop[c.broughtFor] > 0 {
			toDrop[c.broughtFor]--
			continue
		}
		rest = append(rest, c)
	}
	return rest, nil
}

// countApplied returns the number of commits of one folder up to the last one that a history has.
// Repeating a commit would bring back the files that it created, even if they have changed since.
func countApplied(commits []proposal, author id.Node, known func(join.Versions) (int, error)) (int, error) {
	for end := len(commits); end > 0; end -= join.MaxVersions {
		start := max(0, end-join.MaxVersions)
		series := join.Versions{Folder: commits[start].Folder, Author: author}
		for _, c := range commits[start:end] {
			version := ownVersion(c.CommitCmd)
			version.Sequence = c.sequence
			version.Saved = c.saved
			series.List = append(series.List, version)
		}
		count, err := known(series)
		if err != nil {
			return 0, err
		}
		if count > 0 {
			return start + count, nil
		}
	}
	return 0, nil
}

// ownVersion returns a version that only c can have created, or zero. A change to the time of a
// directory creates none.
func ownVersion(c command.CommitCmd) join.Version {
	for _, change := range c.Changes {
		if change.Version != change.Base && !entry.OnlyDirTime(change.Old, change.New) {
			return join.Version{Entry: change.ID, ID: change.Version}
		}
	}
	return join.Version{}
}

// enqueue adds commits to b under new sequence numbers.
func enqueue(db *local.DB, b *local.Batch, commits []proposal, restart bool) error {
	last := make(map[id.Folder]id.Sequence)
	for _, c := range commits {
		if last[c.Folder] == 0 && !restart {
			used, err := db.LastSequence(c.Folder)
			if err != nil {
				return err
			}
			last[c.Folder] = used
		}
		last[c.Folder]++
		c.Acked = 0
		c.Portable = true
		body, err := command.Encode(c.CommitCmd)
		if err != nil {
			return err
		}
		b.Enqueue(local.Item{Lane: c.Folder, Sequence: last[c.Folder], Body: body.Marshal()})
	}
	// Any commit in these folders may be an appended save, which must stay queued until history has it.
	savedTo, err := db.SavedTo()
	if err != nil {
		return err
	}
	for f := range last {
		_, synced, err := db.Folder(f)
		if err != nil {
			return err
		}
		if !synced { // No scan would find the change again.
			savedTo = append(savedTo, f)
		}
	}
	for _, f := range savedTo {
		b.SetAppended(f, last[f])
	}
	return nil
}

// withDoubts adds the doubts that a folder has had since the revision shared to its unsent commits. They come first, so
// that no login or link ever shows the files of a directory that was replaced on the fork. They also come last, so
// that going back to one of these commits counts as going back across the replacement.
func withDoubts(folder *meta.FolderView, shared id.Revision, unsent []proposal) ([]proposal, error) {
	if len(unsent) == 0 {
		return nil, nil
	}
	doubts, err := folder.Doubts(shared)
	if err != nil {
		return nil, err
	}
	tree := folder.Entries()
	savedAt := func(t time.Time) (out []proposal) {
		for _, cmd := range doubts.Redo(tree, folder.ID(), entry.TimeOf(t)) {
			out = append(out, proposal{CommitCmd: cmd})
		}
		return out
	}
	now := time.Now()
	later := now.Add(time.Millisecond) // The cluster would skip an exact repeat.
	return slices.Concat(savedAt(now), unsent, savedAt(later)), tree.Err()
}

// forkedCommits returns the commits in a folder after the revision shared whose authors are wanted, in order.
func (p *queuePlanner) forkedCommits(folder *meta.FolderView, shared id.Revision, wanted authorFilter) (out []proposal, err error) {
	head, err := folder.Head()
	if err != nil {
		return nil, err
	}
	tree := folder.Entries()
	for r := shared + 1; r <= head.Revision; r++ {
		c, _, err := folder.Commit(r)
		if err != nil {
			return nil, err
		}
		isWanted, err := wanted(c.Node)
		if err != nil {
			return nil, err
		}
		if !isWanted {
			continue
		}
		redone := proposal{saved: c.Saved, forked: true}
		if c.Carrier.IsZero() { // Otherwise the number is the carrier's.
			redone.sequence = c.Sequence
		}
		if c.Node != p.self {
			redone.broughtFor = c.Node
		}
		for _, cmd := range meta.Redo(tree, c) {
			redone.CommitCmd = cmd
			out = append(out, redone)
		}
	}
	return out, tree.Err()
}

// lastShared returns the newest revision of a folder that the cluster has too, by bisection.
func lastShared(folder *meta.FolderView, remote clusterHistory) (id.Revision, error) {
	head, err := folder.Head()
	if err != nil {
		return 0, err
	}
	shared := id.Revision(0)
	missing := head.Revision + 1
	for r := head.Revision; r > shared; r = shared + (missing-shared)/2 {
		c, _, err := folder.Commit(r)
		if err != nil {
			return 0, err
		}
		lacking, err := remote.lacks(join.Commit{Folder: head.Folder, Revision: r, Hash: c.Hash})
		if err != nil {
			return 0, err
		}
		if lacking {
			missing = r
		} else {
			shared = r
		}
	}
	return shared, nil
}
