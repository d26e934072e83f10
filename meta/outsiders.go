package meta

import (
	"slices"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// IsOutsider reports whether s is for a guest, a login or a link, as opposed to a person or a paired device.
// Whoever uploads through a person's link is an outsider too.
func (s Share) IsOutsider() bool {
	return slices.Contains([]command.ShareKind{command.ShareWithGuest, command.ShareLogin, command.ShareLink}, s.Kind)
}

// OutsiderContent is the set of file contents that outsiders have saved in one folder. It goes by content and not by
// entry, so an outsider's file stays in the set whoever renames, copies or restores it, and leaves it when it is edited.
//
// The zero value is empty. It is not safe for concurrent use.
type OutsiderContent struct {
	hashes map[id.Digest]bool
	// read is the newest revision that Update has examined.
	read command.Base
}

// Has reports whether the content with the given hash was in the set at the last Update.
func (o *OutsiderContent) Has(hash id.Digest) bool { return o.hashes[hash] }

// Update reads the versions of folder f that are new since the last call. It reads none unless an outsider has
// saved something there. After an error the set may be incomplete, and the next call tries again.
func (o *OutsiderContent) Update(v *View, f id.Folder) error {
	before, found, err := v.Shares().beforeOutsiders(f)
	if err != nil || !found {
		return err
	}
	folder := v.In(f)
	head, err := folder.Head()
	if err != nil {
		return err
	}
	last, _, err := folder.Commit(o.read.Revision)
	if err != nil {
		return err
	}
	if o.hashes == nil || last.Base() != o.read { // A recovery can replace the revisions that were read.
		*o = OutsiderContent{hashes: map[id.Digest]bool{}}
	}
	s := outsiderScan{folder: folder, shares: v.Shares(), tree: folder.tree(), byOutsider: map[id.Revision]bool{}}
	for position := range s.tree.Between(max(before, o.read.Revision)+1, head.Revision) {
		if x := s.tree.Get(position); s.bringsContent(x) {
			o.hashes[x.Hash] = true
		}
	}
	if err := s.tree.Close(); err != nil {
		return err
	}
	o.read = head.Base()
	return nil
}

// beforeOutsiders returns a revision of f that precedes all saves by outsiders. found is false if there are none.
func (v ShareView) beforeOutsiders(f id.Folder) (before id.Revision, found bool, err error) {
	shares, err := v.All()
	var firsts []id.Revision
	for _, s := range shares {
		if s.Folder == f && s.IsOutsider() && s.Used > 0 {
			firsts = append(firsts, s.First)
		}
	}
	if len(firsts) == 0 {
		return 0, false, err
	}
	return slices.Min(firsts), true, err
}

// outsiderScan examines the versions of one folder. It records errors in tree.
type outsiderScan struct {
	folder *FolderView
	shares ShareView
	tree   *history.Tree
	// byOutsider caches the results of isByOutsider.
	byOutsider map[id.Revision]bool
}

// bringsContent reports whether x gives a file content that an outsider has saved.
func (s outsiderScan) bringsContent(x history.Record) bool {
	if x.Kind != entry.File || !isReadable(x) {
		return false
	}
	// If the versions before x are pruned, x may be a member's rename of one of them. Only the author of the
	// oldest is still known, and for an upload that is the one that counts.
	mayFollowOutsider := x.Gap != 0 && s.isByOutsider(x.Gap)
	if !mayFollowOutsider && !s.isByOutsider(x.Revision) {
		return false
	}
	previous := s.tree.At(x.ID, x.Revision-1)
	// A deletion keeps the last hash, but the version that brought it may be pruned.
	return !previous.IsLive() || previous.Hash != x.Hash
}

func (s outsiderScan) isByOutsider(r id.Revision) bool {
	if is, known := s.byOutsider[r]; known {
		return is
	}
	commit, _, err := s.folder.Commit(r)
	if err != nil {
		s.tree.Fail(err)
		return false
	}
	share, found, err := s.shares.OfAuthor(commit.Node)
	s.tree.Fail(err)
	s.byOutsider[r] = found && share.IsOutsider()
	return s.byOutsider[r]
}
