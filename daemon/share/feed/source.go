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

// source is what one share shows of one view. Errors of methods that return none go to tree.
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

// isBeforeGrant reports whether the first revision is still to be sent. A folder that was shared before it
// had any revision needs none.
func (s *source) isBeforeGrant(c protocol.Cursor) bool { return c.Revision < uint64(s.share.First) }

// checkCursor gives the same answer for all cursors from before the grant, so that they cannot be probed.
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

// following returns the retained revision to send after a cursor that is not at the head.
func (s *source) following(c protocol.Cursor) (meta.Commit, error) {
	_, r := s.retained(max(id.Revision(c.Revision)+1, s.share.First))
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

// readLive adds up to limit of the entries that are live at a revision to batch, and returns their number. It
// leaves out whatever tells how they came about.
func (s *source) readLive(r *revision, batch *protocol.Batch, limit int) int {
	tree := history.Open(s.view.Rows(), s.share.Folder, id.Revision(r.cursor.Revision))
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

// readChanges adds the versions of a revision, and of the pruned ones before it, to batch. It examines up to
// limit versions, and returns their number.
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
		if x.Revision == p.Revision && s.isVisible(x) {
			batch.Versions = append(batch.Versions, s.versionOf(x, last))
		}
	}
	return examined
}

// versionOf converts a visible version that is part of the revision at.
func (s *source) versionOf(x history.Record, at id.Revision) protocol.Version {
	v := protocol.Version{Entry: x.ID, Version: x.Version.Version, State: x.State, Saved: x.Saved}
	if isRemoved(x) && !s.wasLiveBefore(x) {
		return v // Its value is that of a hidden copy, which may be older than the grant.
	}
	if x.State == entry.Hidden {
		if _, taken := s.tree.ChildAt(x.Location, at); taken { // Only merged revisions can have both.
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

// wasLiveBefore reports whether x's entry had its name in the revision before, even if that is pruned.
func (s *source) wasLiveBefore(x history.Record) bool {
	holder, _ := s.tree.ChildAt(x.Location, x.Revision-1)
	return holder == x.ID
}

// isVisible reports whether the guest may know of a stored version.
func (s *source) isVisible(x history.Record) bool {
	first := s.share.First
	if x.Revision <= first {
		atGrant := history.Paths{Tree: s.tree, Retained: s.retained}.Locate(x.ID, first)
		return x.IsLive() && atGrant.Revision == x.Revision
	}
	if !isRemoved(x) || x.Gap != 0 { // If its predecessor is pruned, the guest may have it.
		return true
	}
	previous := s.tree.At(x.ID, x.Revision-1)
	return previous.IsLive() || previous.Revision > first
}

// conflicts returns the open conflicts between visible entries.
func (s *source) conflicts() ([]protocol.Conflict, error) {
	records, err := s.folder.OpenConflictRecords()
	if err != nil {
		return nil, err
	}
	var open []protocol.Conflict
	for _, x := range records {
		if !s.isVisible(s.tree.At(x.ID, s.head)) || !s.isVisible(s.tree.At(x.CopyID, s.head)) {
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
