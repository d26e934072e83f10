package meta

import (
	"time"

	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/meta/command"
	"github.com/lockstep-sync/lockstep/meta/entry"
	"github.com/lockstep-sync/lockstep/meta/history"
)

// LinkGrace is how long an expired link can still be extended. After that it counts as revoked.
const LinkGrace = 3 * 24 * time.Hour

// ReasonRootGone refuses a link whose entry or revision does not exist, or no longer does.
const ReasonRootGone = "what the link is for does not exist any more"

// hasLapsed reports whether s is a link that expired more than LinkGrace ago, or a device that was not
// paired in time.
func (s Share) hasLapsed(now time.Time) bool {
	if s.isPairedByCode() {
		return s.Guest.IsZero() && !now.Before(s.Deadline())
	}
	return s.Kind == command.ShareLink && !s.Expires.IsZero() && !now.Before(s.Expires.Add(LinkGrace))
}

// checkKind returns the reason to refuse a ShareAdd for the fields that depend on its kind, or "".
func (w shareWriter) checkKind(c command.ShareCmd, head id.Revision) (string, error) {
	isNarrowed := c.Root != entry.Root || c.Revision != 0
	isLoginAtHead := c.Kind == command.ShareLogin && c.Revision == 0
	switch {
	case c.Kind > command.ShareLink:
		return "unknown kind of share", nil
	case isNarrowed && c.Kind != command.ShareLink && !isLoginAtHead:
		return "only a link can name an entry or a revision", nil
	case c.UploadOnly && c.Kind == command.ShareWithGuest:
		return "only a login or a link can be limited to uploads", nil
	case c.Kind == command.ShareWithGuest:
		return "", nil
	case c.UploadOnly && c.Revision != 0:
		return "a revision cannot take uploads", nil
	case c.Guest.IsZero():
		return "a login or a link needs a key", nil
	}
	taken, err := w.txn.members().KnowsKey(c.Guest)
	if err != nil || taken {
		return ReasonKeyTaken, err
	}
	return w.checkRoot(c, head)
}

// checkRoot is like checkKind, for the entry and the revision of a link or login.
func (w shareWriter) checkRoot(c command.ShareCmd, head id.Revision) (string, error) {
	pruned, err := reader{w.txn}.isPruned(c.Folder, c.Revision)
	if err != nil || pruned || c.Revision > head {
		return ReasonRootGone, err
	}
	if c.Root == entry.Root {
		return "", nil
	}
	if err := w.txn.flush(); err != nil { // A Tree reads only the store.
		return "", err
	}
	if c.Revision != 0 {
		head = c.Revision
	}
	tree := history.Open(w.txn.db, c.Folder, head)
	root := tree.Head(c.Root)
	if err := tree.Close(); err != nil {
		return "", err
	}
	switch {
	case !root.IsLive():
		return ReasonRootGone, nil
	case c.Kind == command.ShareLogin && root.Kind != entry.Dir:
		return "a login needs a directory", nil
	case root.Kind == entry.Symlink:
		return "a link cannot be for a symlink", nil
	case c.UploadOnly && root.Kind != entry.Dir:
		return "only a directory can take uploads", nil
	}
	return "", nil
}

func (d reader) isPruned(f id.Folder, r id.Revision) (bool, error) {
	if r == 0 {
		return false, nil
	}
	pruned, _, err := d.pruned(f)
	_, found := pruned.find(r)
	return found, err
}

// maxClimb ends the way up from a directory. Changes that the conflict rules have not seen yet can form a cycle.
const maxClimb = 1 << 16

// Contains reports whether the directory dir is the share's Root, or is below it. head returns an entry's
// current version.
func (s Share) Contains(dir entry.ID, head func(entry.ID) entry.Version) bool {
	for climbed := 0; s.Root != entry.Root && dir != s.Root; climbed++ {
		if dir == entry.Root || climbed == maxClimb {
			return false
		}
		dir = head(dir).Parent
	}
	return true
}

// headsAfter returns a function like base.Head, for the folder with the given versions added.
func headsAfter(base *history.Tree, versions []entry.Version) func(entry.ID) entry.Version {
	changed := make(map[entry.ID]*entry.Version, len(versions))
	for i := range versions {
		changed[versions[i].ID] = &versions[i]
	}
	return func(i entry.ID) entry.Version {
		if v := changed[i]; v != nil {
			return *v
		}
		return base.Head(i)
	}
}
