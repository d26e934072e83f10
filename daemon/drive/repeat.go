package drive

import (
	"context"
	"errors"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/history/revisions"
	"github.com/lockstep-sync/lockstep/meta"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// A request's key decides the ID of its commit, and a folder accepts each ID once. So nothing else is stored about a
// request, and a repeat is answered from the revision that the first one has made.

// errRepeat stops the planning of a request whose commit is in history or in the queue.
var errRepeat = errors.New("the request has been carried out already")

// checkNotRepeat returns errRepeat if v has the request's commit.
func (via route) checkNotRepeat(v *meta.View) error {
	if via.commitID.IsZero() {
		return nil
	}
	applied, err := v.In(via.folder).HasCommit(via.commitID)
	if applied {
		return errRepeat
	}
	return err
}

// resultVersion returns the ID for the version that answers a request, by which a repeat tells it from the other side
// of a conflict. It is zero without a key.
func resultVersion(c command.CommitID) entry.VersionID { return entry.VersionID(c) }

// nameResult gives the version that the plan makes as its result another ID, unless that is zero.
func (p *changePlan) nameResult(version entry.VersionID) {
	if version == (entry.VersionID{}) {
		return
	}
	for i := range p.changes {
		if p.changes[i].Version == p.result.Version {
			p.changes[i].Version = version
			p.result.Version = version
			return
		}
	}
}

// orFirstAnswer returns the outcome of a change, unless an earlier request with its key has been committed. That may
// have happened at any time during the change, and made it fail or do nothing.
func (via route) orFirstAnswer(ctx context.Context, saved api.DriveEntry, failure error) (api.DriveEntry, error) {
	if via.commitID.IsZero() || errors.Is(failure, context.Canceled) {
		return saved, failure
	}
	var first api.DriveEntry
	err := via.readTree(func(v *meta.View, tree *history.Tree) (err error) {
		first, err = FirstAnswer(v.In(via.folder), tree, via.commitID)
		return err
	})
	switch {
	case err != nil:
		return api.DriveEntry{}, err
	case first.ID == "" && failure == nil && saved.Revision != 0: // The change has left its result as it was.
		return saved, nil
	case first.Revision != 0:
		return first, via.settled(ctx)
	case errors.Is(failure, errRepeat):
		return api.DriveEntry{}, reason.Because(reason.AlreadyDone(), reason.AlreadyDone())
	}
	return saved, failure
}

// FirstAnswer returns the result of the change that has made a commit. Its Revision is 0 if FolderView.FindCommit
// finds none. tree is the folder's head.
func FirstAnswer(folder *meta.FolderView, tree *history.Tree, c command.CommitID) (first api.DriveEntry, _ error) {
	commit, _, err := folder.FindCommit(c)
	if err != nil || commit.Revision == 0 {
		return first, err
	}
	for position := range tree.Between(commit.Revision, commit.Revision) {
		x := tree.Get(position)
		if x.Version.Version != resultVersion(c) {
			continue
		}
		if x.State == entry.Redirected {
			x = tree.At(x.Redirect, commit.Revision)
		}
		first = EntryOf(x.Version)
		break
	}
	first.Revision = revisions.PublicNumber(folder, commit.Revision)
	return first, nil
}
