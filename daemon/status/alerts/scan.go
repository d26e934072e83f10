package alerts

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// scan reads the revisions and admissions that are new since the last call. It must not run concurrently
// with itself.
func (s *Service) scan(ctx context.Context) error {
	v := s.opts.Machine.View()
	defer v.Close()
	if started, err := s.start(v); err != nil || !started {
		return err
	}
	folders, err := v.Folders()
	if err != nil {
		return err
	}
	failures := []error{s.reportAdmissions(v)}
	for _, f := range folders {
		if err := s.scanFolder(ctx, v, f); err != nil {
			failures = append(failures, fmt.Errorf("look for mass rewrites in %q: %w", f.Name, err))
		}
	}
	return errors.Join(failures...)
}

func (s *Service) scanFolder(ctx context.Context, v *meta.View, f meta.Folder) error {
	folder := v.In(f.ID)
	head, err := cursorAtHead(folder)
	if err != nil {
		return err
	}
	c := s.cursor(f)
	if c.Hash == head.Hash {
		return nil
	}
	last, _, err := folder.Commit(c.Revision)
	if err != nil {
		return err
	}
	switch {
	case head.Revision < c.Revision && !head.Time.After(c.Time):
		return nil // The log is being replayed.
	case last.Hash != c.Hash:
		s.setCursor(f.ID, head) // The history was replaced.
		s.forgetPersonal(f.ID)
		return nil
	}

	if err := s.reportRemovedAuthors(v, f, c.Revision); err != nil {
		return err
	}
	c = c.clone()
	tree := folder.Entries()
	authorOf := authors(folder, tree)
	moves := &moveJudge{view: v, folder: f, tree: tree, destinations: map[id.Folder]*history.Tree{}}
	sawRestore := false
	for c.Revision < head.Revision {
		if err := ctx.Err(); err != nil {
			return err
		}
		commit, found, err := folder.Commit(c.Revision + 1)
		if err != nil {
			return err
		}
		if !found {
			return fmt.Errorf("revision %d is missing", c.Revision+1)
		}
		b := c.advance(tree, commit, authorOf, moves)
		if err := tree.Err(); err != nil {
			return err
		}
		if b.ByGuest, err = v.Shares().IsGuest(commit.Node); err != nil {
			return err
		}
		s.noteCommit(f.ID, commit)
		if b.needsAlert(commit.Node == s.opts.Self) {
			if err := s.reportRewrite(v, f, commit, b); err != nil {
				return err
			}
			b.Reported = true
		}
		if f.Person() != "" {
			if err := s.tellPerson(folder, commit, b); err != nil {
				return err
			}
		}
		c.Bursts[commit.Node] = b
		if commit.Origin.Restores() {
			sawRestore = true
			endRolledBack(tree, commit, c.Bursts)
		}
	}
	if f.Person() != "" {
		s.dropExpiredPersonal(f.ID)
	}
	if err := s.updateHarm(folder, f.ID, head.Revision, c.Bursts, sawRestore); err != nil {
		return err
	}
	c.Files = head.Files // Counting is not exact where revisions were pruned.
	s.setCursor(f.ID, c)
	return tree.Err()
}

// authors returns a function that looks up who made a revision. It records errors in tree.
func authors(folder *meta.FolderView, tree *history.Tree) func(id.Revision) id.Node {
	var last meta.Commit
	return func(r id.Revision) id.Node {
		if last.Revision != r {
			var err error
			last, _, err = folder.Commit(r)
			tree.Fail(err)
		}
		return last.Node
	}
}

// cursor returns a folder's cursor. It also updates the folder's name in its alerts, so that the commands which they
// suggest keep working after a rename.
func (s *Service) cursor(f meta.Folder) cursor {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, a := range s.state.Alerts {
		if a.Folder == f.ID {
			s.state.Alerts[i].Cause.Folder = safeName(f.Name)
		}
	}
	return s.state.Cursors[f.ID]
}

func (s *Service) setCursor(f id.Folder, c cursor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.Cursors[f] = c
	s.dirty = true
}

// noteCommit sets OthersCommitted on each alert about a mass rewrite of folder f by a machine other than the author of
// c. Rolling back that rewrite would now undo c too, and the advice must warn of that.
func (s *Service) noteCommit(f id.Folder, c meta.Commit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, a := range s.state.Alerts {
		if a.isRewriteOf(f) && a.Author != c.Node && a.base() < c.Revision {
			s.state.Alerts[i].OthersCommitted = true
		}
	}
}

// reportRewrite adds or updates the alert for burst b, whose newest commit is last. If the burst was reported before
// and its alert is gone, the user has dismissed the alert, so it is not raised again.
func (s *Service) reportRewrite(v *meta.View, f meta.Folder, last meta.Commit, b burst) error {
	author := last.Node
	if isPrivate, err := s.isPrivateAuthor(v, f, author); err != nil || isPrivate {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// Find the alert for this burst. Those for the same author's earlier bursts have a base before b.Base.
	i := slices.IndexFunc(s.state.Alerts, func(a alert) bool { return a.isRewriteOf(f.ID) && a.Author == author && a.base() >= b.Base })
	folder := v.In(last.Folder)
	if i >= 0 {
		return s.state.Alerts[i].update(folder, last, b)
	}
	if b.Reported {
		return nil
	}
	names, err := v.NodeNames()
	if err != nil {
		return err
	}
	removal, removed, err := v.Members().Removal(author)
	if err != nil {
		return err
	}
	if removed {
		// The author may have been removed before this machine caught up. Still show its name.
		names[author] = removal.Name
	}
	worst := b.worst()
	others, err := othersCommitted(folder, last, worst.Base)
	if err != nil {
		return err
	}
	s.add(alert{Folder: f.ID, Author: author, LastRevision: last.Revision, OthersCommitted: others, Cause: reason.Reason{
		Code: b.code(), Folder: safeName(f.Name), Nodes: nameOf(author, names), Time: b.Start,
		Count: worst.count(b.isUnguarded()), Total: worst.Files, Revision: uint64(worst.Base),
	}})
	return nil
}

// update brings the alert up to date with its burst b, whose newest commit is last. It changes the revision that the
// alert recommends rolling back to only if the new one brings back more files.
func (a *alert) update(folder *meta.FolderView, last meta.Commit, b burst) error {
	a.LastRevision = last.Revision
	a.Harm.Undone = false
	worst := b.worst()
	count := worst.count(b.isUnguarded())
	if worst.Base != a.base() {
		if count <= a.Cause.Count {
			return nil
		}
		others, err := othersCommitted(folder, last, worst.Base)
		if err != nil {
			return err
		}
		a.OthersCommitted = others
		a.Cause.Code = b.code()
		a.Cause.Total = worst.Files
		a.Cause.Revision = uint64(worst.Base)
	}
	a.Cause.Count = count
	return nil
}

// othersCommitted reports whether any revision after base, up to last, was made by a machine other than the author of
// last.
func othersCommitted(folder *meta.FolderView, last meta.Commit, base id.Revision) (bool, error) {
	others := false
	err := folder.Commits(last.Revision, base+1, func(c meta.Commit) error {
		others = others || c.Node != last.Node
		return nil
	})
	return others, err
}

// reportRemovedAuthors raises an alert for each late save after the given revision. A late save is one that a member
// committed on behalf of another machine, after that machine had been removed or its key had been replaced.
func (s *Service) reportRemovedAuthors(v *meta.View, f meta.Folder, after id.Revision) error {
	folder := v.In(f.ID)
	late, err := folder.LateRevisions(after)
	if err != nil {
		return err
	}
	for _, revision := range late {
		commit, _, err := folder.Commit(revision)
		if err != nil {
			return err
		}
		code, name, err := formerAuthor(v, commit.Node)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.add(alert{Folder: f.ID, Cause: reason.Reason{
			Code: code, Folder: safeName(f.Name), Time: commit.Time, Count: 1, Revision: uint64(revision),
			Nodes: nameOf(commit.Node, map[id.Node]string{commit.Node: name}),
		}})
		s.mu.Unlock()
	}
	return nil
}

// formerAuthor returns the reason code for a save that was committed after its author's key had lost its membership,
// and the name of the key's machine if that is known. The code distinguishes a machine that merely has a new identity
// from one that the user has removed.
func formerAuthor(v *meta.View, key id.Node) (reason.Code, string, error) {
	_, isMember, err := v.Members().Get(key) // A removed key can be admitted again.
	if err != nil {
		return "", "", err
	}
	names, err := v.NodeNames()
	if err != nil {
		return "", "", err
	}
	if name, ok := names[key]; ok && !isMember {
		return reason.FormerIdentity.Code(), name, nil
	}
	removal, _, err := v.Members().Removal(key)
	if err != nil {
		return "", "", err
	}
	// A recovery from a backup removes every old member, although the user distrusts none of them. The first machine to
	// join again then brings the saves of the others, which must not be reported as saves by removed machines.
	leftOut, err := v.Members().LeftOutByBackup(key)
	if leftOut {
		return reason.FormerIdentity.Code(), removal.Name, err
	}
	return reason.RemovedAuthor.Code(), removal.Name, err
}

// endRolledBack is called for a commit that is a rollback or an undo. It removes each burst for which the commit has
// restored more than half of the harmed files, so that further harm starts a new burst.
func endRolledBack(tree *history.Tree, rollback meta.Commit, bursts map[id.Node]burst) {
	// Like any commit, the rollback has started a burst for its author, whose base still has the harmed files. Drop
	// that burst, so that a later attack is compared with the restored files.
	if bursts[rollback.Node].harmless() {
		delete(bursts, rollback.Node)
	}
	for author, b := range bursts {
		worst := b.worst()
		if b.harmless() || worst.Base >= rollback.Revision {
			continue
		}
		if 2*restoredBy(tree, rollback.Revision, worst.Base) > worst.count(b.isUnguarded()) {
			delete(bursts, author)
		}
	}
}

// updateHarm recomputes, as of revision head, whether each reported mass rewrite of folder f has been undone. That
// includes those that were reported to the person whose own folder f is.
//
// sawRestore is true if the new revisions include a rollback or an undo. Only those can bring back the harm of a
// rewrite that was undone, so such rewrites are skipped otherwise.
func (s *Service) updateHarm(folder *meta.FolderView, f id.Folder, head id.Revision, bursts map[id.Node]burst, sawRestore bool) error {
	// reassess returns the harm that remains of a's rewrite. If that has just been undone, it removes the rewrite's
	// burst, so that a further attack gets an alert of its own.
	reassess := func(a alert) (harm, error) {
		if a.Harm.Undone && !sawRestore {
			return a.Harm, nil
		}
		remaining, err := a.harmAt(folder, head)
		if err != nil {
			return harm{}, err
		}
		// A later burst must stay. Otherwise its author could reset the count at will, by harming and restoring one file
		// of the old rewrite.
		isBurstOfAlert := bursts[a.Author].Base <= a.base()
		isJustUndone := remaining.Undone && !a.Harm.Undone
		if isJustUndone && isBurstOfAlert {
			delete(bursts, a.Author)
		}
		return remaining, nil
	}

	s.mu.Lock()
	alerts := slices.Clone(s.state.Alerts)
	personal := slices.Clone(s.state.Personal[f])
	s.mu.Unlock()
	for _, a := range alerts {
		if !a.isRewriteOf(f) {
			continue
		}
		remaining, err := reassess(a)
		if err != nil {
			return err
		}
		s.setHarm(a.ID, remaining)
		if remaining.Undone != a.Harm.Undone {
			s.opts.Changed()
		}
	}
	for i, a := range personal {
		remaining, err := reassess(a.alert)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.state.Personal[f][i].Harm = remaining // Only scan adds or removes these alerts, so i is still right.
		s.mu.Unlock()
	}
	return nil
}

func (s *Service) setHarm(number uint64, h harm) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, a := range s.state.Alerts {
		if a.ID == number {
			s.state.Alerts[i].Harm = h
		}
	}
}

func (a alert) isRewriteOf(f id.Folder) bool {
	switch a.Cause.Code {
	case reason.FilesRewritten.Code(), reason.GuestDeletedFiles.Code(), reason.MountDeletedFiles.Code():
		return a.Folder == f
	}
	return false
}

// base returns the revision that the alert's advice refers to: the one before a mass rewrite, or the one that a deleted
// tag pointed to.
func (a alert) base() id.Revision { return id.Revision(a.Cause.Revision) }
