package meta

import (
	"github.com/lockstep-sync/lockstep/meta/command"
)

// maxRepeatSearch is how many of the newest revisions FindCommit reads. A repeat that comes later still has no effect.
const maxRepeatSearch = 20_000

// CommitID returns the ID of the share's save that has key as its GuestCommitCmd.Save, or zero if key is.
func (s Share) CommitID(key command.Key) command.CommitID {
	if key.IsZero() {
		return command.CommitID{}
	}
	return scopeToShare(s.ID, saveDomain, key)
}

// FindCommit reports whether the commit with an ID has been applied, which is never so for the zero ID. That costs one
// lookup if it has not. The header is zero if the commit has changed nothing, or is no longer among the newest.
func (v *FolderView) FindCommit(c command.CommitID) (_ Commit, applied bool, err error) {
	if c.IsZero() {
		return Commit{}, false, nil
	}
	if applied, err = v.HasCommit(c); err != nil || !applied {
		return Commit{}, false, err
	}
	head, err := v.head()
	if err != nil {
		return Commit{}, true, err
	}
	for r := head; r > 0 && head-r < maxRepeatSearch; r-- {
		header, _, err := v.d.commit(v.folder, r)
		if err != nil || header.ID == c {
			return header, true, err
		}
	}
	return Commit{}, true, nil
}
