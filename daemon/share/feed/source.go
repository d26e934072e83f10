package feed

import (
	"fmt"

	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// source reads, from one view of the state, the part of a folder's history that one share may see. Methods without an
// error result record their failures with tree.Fail, and closing tree reports them.
type source struct {
	view   *meta.View
	folder *meta.FolderView
	share  meta.Share
	head   id.Revision
	tree   *history.Tree
	// purges caches FolderView.Purges. It is nil until it is needed.
	purges []meta.Purge
}

func openSource(v *meta.View, s meta.Share, head id.Revision) *source {
	return &source{view: v, folder: v.In(s.Folder), share: s, head: head, tree: history.Open(v.Rows(), s.Folder, head)}
}

// isBeforeGrant reports whether c is older than the revision at which the share was granted, which means that the
// guest still needs the initial snapshot. It is always false for a folder that had no revision when it was shared.
func (s *source) isBeforeGrant(c protocol.Cursor) bool { return c.Revision < uint64(s.share.First) }

// checkCursor returns nil if the feed can continue from c. It refuses every nonzero cursor from before the share was
// granted, whether or not its hash is right, so that a guest cannot probe the history that is hidden from it.
func (s *source) checkCursor(c protocol.Cursor) error {
	diverged := &protocol.Refusal{Code: protocol.Diverged}
	switch {
	case c == protocol.Cursor{}:
		return nil
	case s.isBeforeGrant(c):
		return diverged
	case c.Revision > uint64(s.head):
		return ErrBehind
	}
	commit, ok, err := s.folder.Commit(id.Revision(c.Revision))
	if err != nil {
		return err
	}
	if !ok || commit.Base() != baseOf(c) {
		return diverged
	}
	return nil
}

// retained implements history.Paths.Retained.
func (s *source) retained(r id.Revision) (before, after id.Revision) {
	_, before, after, err := s.folder.Retained(r)
	s.tree.Fail(err)
	return before, after
}

// following returns the revision to send after c: the next one that has not been pruned, and that is no older than the
// grant. It also passes over the revisions whose tree is not valid without their withdrawn versions. c must not be at
// the head.
func (s *source) following(c protocol.Cursor) (meta.Commit, error) {
	first := max(id.Revision(c.Revision)+1, s.share.First)
	_, r := s.retained(first)
	for first <= min(r, s.tree.LastWithdrawal()) {
		until, err := s.folder.SkipWithdrawnMoves(first, r)
		if err != nil {
			return meta.Commit{}, err
		}
		first = r + 1
		_, r = s.retained(until)
	}
	commit, ok, err := s.folder.Commit(r)
	if err == nil && !ok {
		err = fmt.Errorf("read the feed: revision %s is missing", r)
	}
	return commit, err
}

// purgesAfter returns the folder's purges, apart from the first n.
func (s *source) purgesAfter(n uint64) ([]meta.Purge, error) {
	if s.purges == nil {
		f, _, err := s.view.Folder(s.share.Folder)
		if err != nil || f.Purges <= n {
			return nil, err
		}
		s.purges, err = s.folder.Purges()
		if err != nil {
			return nil, err
		}
	}
	return s.purges[min(n, uint64(len(s.purges))):], nil
}

// readLive adds the next page of the initial snapshot to batch: up to limit of the entries that exist at revision r.
// It returns how many it added. It leaves out save times and conflict origins, because they would reveal history from
// before the grant.
func (s *source) readLive(r *revision, batch *protocol.Batch, limit int) int {
	tree := history.Open(s.view.RowsForShares(), s.share.Folder, id.Revision(r.cursor.Revision))
	for len(r.dirs) > 0 && len(batch.Versions) < limit {
		dir := &r.dirs[len(r.dirs)-1]
		var x entry.Version
		for child := range tree.ChildrenAfter(dir.id, dir.after) {
			x = tree.Head(child)
			break
		}
		if !x.IsLive() {
			r.dirs = r.dirs[:len(r.dirs)-1]
			continue
		}
		dir.after = x.Name
		batch.Versions = append(batch.Versions, protocol.Version{Entry: x.ID, Version: x.Version, State: entry.Live, Value: valueOf(x.Entry)})
		if x.Kind == entry.Dir {
			r.dirs = append(r.dirs, dirPosition{id: x.ID})
		}
	}
	batch.More = len(r.dirs) > 0
	s.tree.Fail(tree.Close())
	return len(batch.Versions)
}

// readChanges adds the next page of revision r to batch: the visible versions that r created, and those of the pruned
// revisions just before r. It examines at most limit versions, and returns how many it examined.
func (s *source) readChanges(r *revision, batch *protocol.Batch, limit int) (examined int) {
	last := id.Revision(r.cursor.Revision)
	for p := range s.tree.Positions(r.next, history.Position{Revision: last + 1}) {
		if examined == limit {
			r.next = p
			batch.More = true
			break
		}
		examined++
		x := s.tree.At(p.ID, last)
		// The guest may have received a withdrawn entry before, so it needs the deletion, but nothing else.
		isHidden := s.tree.IsWithdrawn(&x) && !isRemoved(x)
		if x.Revision == p.Revision && s.isVisible(x) && !isHidden {
			batch.Versions = append(batch.Versions, s.versionOf(x, last))
		}
	}
	return examined
}

// versionOf converts x, a version that the guest may see, into its wire form. at is the revision in which x is sent.
func (s *source) versionOf(x history.Record, at id.Revision) protocol.Version {
	v := protocol.Version{Entry: x.ID, Version: x.Version.Version, State: x.State, Saved: x.Saved}
	if s.tree.IsWithdrawn(&x) {
		return v
	}
	if isRemoved(x) && !s.wasLiveBefore(x) {
		// x deletes an entry that was already hidden, such as the losing side of a conflict. Send no value, because
		// the name and content may date from before the grant.
		return v
	}
	if x.State == entry.Hidden {
		// Send a hidden version as deleted if another entry has its name. One batch can have both only if pruned
		// revisions were merged into it.
		if _, taken := s.tree.ChildAt(x.Location, at); taken {
			v.State = entry.Deleted
		}
	}
	v.Value = valueOf(x.Entry)
	v.Redirect = x.Redirect
	v.CopyOf = x.CopyOf
	v.Purged = x.Purged
	return v
}

func isRemoved(x history.Record) bool { return x.State == entry.Deleted || x.State == entry.Forgotten }

// wasLiveBefore reports whether x's entry existed at x's location in the revision just before x. It also works if that
// revision has been pruned.
func (s *source) wasLiveBefore(x history.Record) bool {
	holder, _ := s.tree.ChildAt(x.Location, x.Revision-1)
	return holder == x.ID
}

// isVisible reports whether the guest may know of a stored version.
func (s *source) isVisible(x history.Record) bool {
	if x.IsSetAside() { // It was never part of what is shared.
		return false
	}
	first := s.share.First
	if x.Revision <= first {
		atGrant := history.Paths{Tree: s.tree, Retained: s.retained}.Locate(x.ID, first)
		return x.IsLive() && atGrant.Revision == x.Revision
	}
	// A deletion is normally visible only if the version before it was. If that version has been pruned (x.Gap is
	// nonzero), the guest may have received it, and so must be told of the deletion.
	if !isRemoved(x) || x.Gap != 0 {
		return true
	}
	previous := s.tree.At(x.ID, x.Revision-1)
	return previous.IsLive() || previous.Revision > first
}

// isShown reports whether the guest is sent the value of an entry's newest version.
func (s *source) isShown(i entry.ID) bool {
	x := s.tree.At(i, s.head)
	return s.isVisible(x) && !s.tree.IsWithdrawn(&x)
}

// conflicts returns the open conflicts between visible entries.
func (s *source) conflicts() ([]protocol.Conflict, error) {
	records, err := s.folder.OpenConflictRecords()
	if err != nil {
		return nil, err
	}
	var open []protocol.Conflict
	for _, x := range records {
		if !s.isShown(x.ID) || !s.isShown(x.CopyID) {
			continue
		}
		conflict := protocol.Conflict{Entry: x.ID, Copy: x.CopyID, Kind: x.Kind.String()}
		if base := s.tree.At(x.ID, x.Base); s.isVisible(base) {
			conflict.Base = base.Version.Version
		}
		open = append(open, conflict)
		if len(open) == command.MaxMirrorConflicts {
			break
		}
	}
	return open, nil
}

func valueOf(e entry.Entry) protocol.Value {
	return protocol.Value{
		Kind: e.Kind, Parent: e.Parent, Name: e.Name, Size: e.Size, Hash: e.Hash, Tree: e.Manifest, Target: e.Target,
		Executable: e.Kind == entry.File && e.Mode&0o100 != 0, ModTime: e.ModTime,
	}
}
